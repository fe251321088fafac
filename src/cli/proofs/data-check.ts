/** Checks that blocks contain the data of files, whichever options `append` had for splitting them. */
import { readFile, stat } from 'node:fs/promises'
import { bytesEqual, equalUnsigned, LARGE_BLOCK_BYTES_MAX } from '../../chain/index.js'
import { BlockInput } from '../input/input.js'
import type { VerifiedRecord } from '../../chain/index.js'
import type { InputOptions, Source } from '../input/input.js'

const WAYS = [
  { binary: false, crlf: false, encoded: false, isRaw: true },
  { binary: false, crlf: false, encoded: false },
  { binary: false, crlf: true, encoded: false },
  { binary: true, crlf: false, encoded: false },
  { binary: true, crlf: false, encoded: true }
] as const

export class DataCheck {
  readonly #ways: readonly Way[]
  readonly #paths: readonly string[]
  #first: VerifiedRecord | undefined
  #count = 0

  /** @param toBlock - converts a line to a block as `append` did */
  constructor (
    sources: readonly Source[],
    paths: readonly string[],
    skip: number,
    toBlock: (line: Uint8Array) => Uint8Array,
    interrupt: AbortSignal
  ) {
    this.#paths = paths
    this.#ways = WAYS.flatMap(({ encoded, ...way }) => [false, true].map(ofFirstWriter => {
      return new Way(
        new BlockInput(sources, { ...way, skip, recordBytesMax: LARGE_BLOCK_BYTES_MAX, interrupt }),
        way,
        ofFirstWriter,
        encoded ? data => data : toBlock
      )
    }))
  }

  async add (block: VerifiedRecord, isRecord: boolean): Promise<void> {
    this.#first ??= block
    this.#count++
    for (const way of this.#ways) {
      // others may have written in between
      if (!way.ofFirstWriter || bytesEqual(block.producer, this.#first.producer)) {
        await way.take(block, isRecord)
      }
    }
  }

  /** Returns a description of the first difference; undefined if there is none. Call it once, also after an error. */
  async finish (): Promise<string | undefined> {
    for (const way of this.#ways) {
      await way.finish()
    }
    if (this.#ways.some(way => way.misfit == null) || await this.#isOneBlock()) {
      return undefined
    }

    return this.#ways.reduce((best, way) => way.matched > best.matched ? way : best).misfit
  }

  /** Returns the number of other writers' records that a finished and successful check has skipped. */
  countSkipped (): number {
    const skipped = this.#ways.filter(way => way.misfit == null).map(way => this.#count - way.matched)

    return skipped.length === 0 ? 0 : Math.min(...skipped)
  }

  /** A library may append a whole file as a record's value. */
  async #isOneBlock (): Promise<boolean> {
    const [path, ...others] = this.#paths
    const data = this.#first?.bytes()

    return path != null && others.length === 0 && this.#count === 1 && data != null &&
      (await stat(path)).size === data.length && bytesEqual(await readFile(path), data)
  }
}

/** One way to split files, and the number of blocks that match it. */
class Way {
  readonly ofFirstWriter: boolean
  matched = 0
  misfit: string | undefined
  readonly #input: BlockInput
  readonly #what: string
  readonly #toBlock: (data: Uint8Array) => Uint8Array
  readonly #source: AsyncGenerator<Uint8Array[], void, undefined>
  #blocks: readonly Uint8Array[] = []
  #at = 0

  constructor (
    input: BlockInput,
    { binary }: Pick<InputOptions, 'binary'>,
    ofFirstWriter: boolean,
    toBlock: (data: Uint8Array) => Uint8Array
  ) {
    this.#input = input
    this.#what = binary ? 'record' : 'line'
    this.#source = input.blocks()
    this.ofFirstWriter = ofFirstWriter
    this.#toBlock = toBlock
  }

  async take ({ height, data }: VerifiedRecord, isRecord: boolean): Promise<void> {
    if (this.misfit != null) {
      return
    }
    const expected = await this.#next()
    if (expected == null) {
      this.misfit ??= `the data ends before the record at height ${height}`
    } else if (!(isRecord ? equalUnsigned : bytesEqual)(this.#toBlock(expected), data)) {
      this.misfit = `the record at height ${height} differs from ${this.#place()}`
    } else {
      this.matched++
    }
    if (this.misfit != null) {
      await this.#source.return()
    }
  }

  async finish (): Promise<void> {
    if (this.misfit == null && await this.#next() != null) {
      this.misfit = `the records end before ${this.#place()}`
    }
    await this.#source.return()
  }

  async #next (): Promise<Uint8Array | undefined> {
    try {
      while (this.#at === this.#blocks.length) {
        const { done, value } = await this.#source.next()
        if (done === true) {
          return undefined
        }
        this.#blocks = value
        this.#at = 0
      }
    } catch (err) {
      // split in another way, or no longer readable
      this.misfit = (err as Error).message
      return undefined
    }

    return this.#blocks[this.#at++]
  }

  #place (): string {
    const { source, number } = this.#input.placeOf(this.matched + 1)!

    return `${this.#what} ${number} of ${source}`
  }
}
