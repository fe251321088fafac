/** Reads the input of `append`: files in order, or standard input, split into blocks. */
import { fstatSync } from 'node:fs'
import { access, constants, open, stat } from 'node:fs/promises'
import { dirname, extname, resolve } from 'node:path'
import { pipe } from 'it-pipe'
import { onAbort } from '../../base/abort.js'
import { systemClock } from '../../base/clock.js'
import { toLines, toRecords } from '../../api/surface.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { ArrayAsLines } from '../../base/json/array-as-lines.js'
import { inUtf8 } from '../../base/saved-text.js'
import type { Readable } from 'node:stream'
import type { Terminal } from '../output/terminal.js'

const CHUNK_BYTES = 256 * 1024
const NEWLINE = 0x0a
/** a log file that was changed within this time, in ms, is probably still being written */
const GROWING_MS = 60_000

/** A file or standard input, before it is read. */
export interface Source {
  readonly name: string
  /** undefined if the size is unknown, as for a pipe */
  readonly bytes: number | undefined
  /** true if the same command can read it again, unlike a pipe */
  readonly isRepeatable: boolean
  /** true for a file named `.log` that has just been changed: its last line may be half written */
  readonly isGrowingLog?: boolean
  /** identifies the file, whatever its name is */
  readonly identity: string | undefined
  open(): Promise<Readable>
}

export interface InputOptions {
  /** records preceded by their lengths, instead of lines */
  readonly binary: boolean
  /** remove the carriage return at the end of each line */
  readonly crlf: boolean
  /** take the elements of a source that is a JSON array for its lines @default false */
  readonly isJson?: boolean
  /** leave lines in UTF-16 as they are, and keep a byte order mark @default false */
  readonly isRaw?: boolean
  /** number of lines or records to skip at the start of the whole input */
  readonly skip: number
  /** maximum size of a block */
  readonly recordBytesMax: number
  readonly interrupt: AbortSignal
  /** if given, the unfinished last line of a growing log is left out, and reported by this function */
  readonly onUnfinished?: (source: Source) => void
}

/** A line or record of the input. */
export interface InputPlace {
  readonly source: string
  readonly unit: 'line' | 'record'
  /** its number in its source, from 1 */
  readonly number: number
}

/** The input ended early because of Ctrl-C or SIGTERM. */
export class InterruptedError extends Error {
  override readonly name = 'InterruptedError'
}

/** Checks all files before the first one is appended. @throws {InvalidArgumentError} naming one that can't be read */
export async function findSources (
  files: readonly string[],
  terminal: Pick<Terminal, 'stdin' | 'cwd'>
): Promise<Source[]> {
  return files.length === 0
    ? [{
      name: 'standard input',
      bytes: undefined,
      isRepeatable: isFile(terminal.stdin),
      identity: undefined,
      open: async () => terminal.stdin
    }]
    : await Promise.all(files.map(async file => await findFile(file, resolve(terminal.cwd, file))))
}

/** Returns true if standard input was redirected from a file. */
function isFile (stdin: Readable): boolean {
  return 'fd' in stdin && typeof stdin.fd === 'number' && fstatSync(stdin.fd).isFile()
}

async function findFile (name: string, path: string): Promise<Source> {
  const refused = (why: string, cause?: unknown): InvalidArgumentError =>
    new InvalidArgumentError(`could not read ${name}: ${why}`, { cause })
  try {
    const found = await stat(path)
    if (found.isDirectory()) {
      throw refused('it is a directory')
    }
    await access(path, constants.R_OK)

    return {
      name,
      bytes: found.isFile() ? found.size : undefined,
      isRepeatable: found.isFile(),
      identity: identityOf(found),
      isGrowingLog: found.isFile() && extname(path) === '.log' &&
        systemClock.nowMicros() / 1000 - found.mtimeMs < GROWING_MS,
      open: async () => {
        try {
          return (await open(path)).createReadStream({ highWaterMark: CHUNK_BYTES })
        } catch (err) {
          throw refused((err as Error).message, err)
        }
      }
    }
  } catch (err) {
    throw err instanceof InvalidArgumentError ? err : refused((err as Error).message, err)
  }
}

/**
 * Checks that a file can be written after the append: it must not be a directory, or one of the files that are read.
 *
 * @throws {InvalidArgumentError} with the reason
 */
export async function checkTarget (name: string, path: string, sources: readonly Source[]): Promise<void> {
  const refused = (why: string, cause?: unknown): InvalidArgumentError =>
    new InvalidArgumentError(`could not write ${name}: ${why}`, { cause })
  try {
    const found = await stat(path).catch((err: NodeJS.ErrnoException) => {
      if (err.code === 'ENOENT') {
        return undefined
      }
      throw err
    })
    if (found?.isDirectory() === true) {
      throw refused('it is a directory')
    }
    if (found != null && sources.some(({ identity }) => identity === identityOf(found))) {
      throw refused('it is also the input')
    }
    await access(found == null ? dirname(path) : path, constants.W_OK)
  } catch (err) {
    throw err instanceof InvalidArgumentError ? err : refused((err as Error).message, err)
  }
}

function identityOf ({ dev, ino }: { readonly dev: number, readonly ino: number }): string {
  return `${dev} ${ino}`
}

/** Yields the blocks of all sources in order, and knows where each came from. */
export class BlockInput {
  /** number of blocks yielded */
  taken = 0
  /** bytes of data in all blocks that were yielded */
  takenBytes = 0
  /** number of empty lines among them */
  emptyLines = 0
  /** all blocks were yielded */
  isComplete = false
  /** the last line was skipped because it is incomplete */
  leftUnfinished = false
  readonly #sources: readonly Source[]
  readonly #options: InputOptions
  /** the sources read so far, each with its number of lines or records */
  readonly #begun: Array<{ readonly source: string, readonly array: ArrayAsLines | undefined, count: number }> = []

  constructor (sources: readonly Source[], options: InputOptions) {
    this.#sources = sources
    this.#options = options
  }

  /** true if the same command can read the input again */
  get isRepeatable (): boolean {
    return this.#sources.every(({ isRepeatable }) => isRepeatable)
  }

  /** size of all sources; undefined if it is unknown */
  get bytes (): number | undefined {
    return this.#sources.reduce<number | undefined>(
      (sum, { bytes }) => sum == null || bytes == null ? undefined : sum + bytes,
      0
    )
  }

  /**
   * Yields the available blocks together. An incomplete line or record at the end isn't included.
   *
   * @throws {InterruptedError} {@link InvalidArgumentError} {@link TooLargeError} {@link ProtocolError} after all
   * blocks before that
   */
  async *blocks (): AsyncGenerator<Uint8Array[], void, undefined> {
    const { binary, crlf, isJson = false, recordBytesMax } = this.#options
    let skip = this.#options.skip

    for (const source of this.#sources) {
      const array = isJson ? new ArrayAsLines() : undefined
      const begun = { source: source.name, array, count: 0 }
      const onSkipped = (count: number): void => {
        begun.count += count
        skip -= count
      }
      this.#begun.push(begun)
      const cut = binary
        ? toRecords(recordBytesMax, { skip, onSkipped })
        : toLines(recordBytesMax, { skip, crlf, onSkipped })
      const chunks = this.#finishedPartOf(source)
      for await (const blocks of pipe(array?.convert(chunks, source.name) ?? chunks, cut)) {
        begun.count += blocks.length
        this.taken += blocks.length
        this.takenBytes += blocks.reduce((sum, { length }) => sum + length, 0)
        this.emptyLines += binary ? 0 : blocks.reduce((sum, { length }) => sum + Number(length === 0), 0)
        yield blocks
      }
    }
    if (skip > 0) {
      const what = binary ? 'records' : 'lines'
      throw new InvalidArgumentError(
        `can't skip ${this.#options.skip} ${what}: the input has only ${this.#options.skip - skip}`
      )
    }
    this.isComplete = true
  }

  /** Returns the position of the block number `count`, from 1; undefined if there is none. */
  placeOf (count: number): InputPlace | undefined {
    let number = this.#options.skip + count
    for (const { source, array, count: inSource } of this.#begun) {
      if (number <= inSource) {
        const unit = this.#options.binary || array?.isArray === true ? 'record' : 'line'
        return number === 0 ? undefined : { source, unit, number }
      }
      number -= inSource
    }

    return undefined
  }

  async *#finishedPartOf (source: Source): AsyncGenerator<Uint8Array, void, undefined> {
    const { binary, recordBytesMax, onUnfinished } = this.#options
    if (binary || onUnfinished == null || source.isGrowingLog !== true) {
      yield* this.#chunksOf(source)
      return
    }
    let rest: Uint8Array = new Uint8Array(0)
    for await (const chunk of this.#chunksOf(source)) {
      const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
      const end = bytes.lastIndexOf(NEWLINE) + 1
      // a line that is too long is passed on, to be rejected
      const passed = bytes.length - end > recordBytesMax ? bytes.length : end
      rest = bytes.subarray(passed)
      if (passed > 0) {
        yield bytes.subarray(0, passed)
      }
    }
    if (rest.length > 0) {
      onUnfinished(source)
    }
  }

  async *#chunksOf (source: Source): AsyncGenerator<Uint8Array, void, undefined> {
    const { interrupt, binary, isRaw = binary } = this.#options
    if (interrupt.aborted) {
      throw new InterruptedError('interrupted before the end of the input')
    }
    const readable = await source.open()
    const stop = onAbort(interrupt, () => {
      readable.destroy()
    })
    let bytes = 0
    let isWithinLine = false
    async function* counted (): AsyncIterable<Uint8Array> {
      for await (const chunk of readable as AsyncIterable<Uint8Array>) {
        bytes += chunk.length
        yield chunk
      }
    }
    const chunks = isRaw ? counted() : inUtf8(counted())

    try {
      for await (const chunk of chunks) {
        isWithinLine = !binary && chunk.at(-1) !== NEWLINE
        yield chunk
      }
    } catch (err) {
      // a file still has the part that wasn't read
      this.leftUnfinished = isWithinLine && !(interrupt.aborted && source.bytes != null)
      throw interrupt.aborted
        ? new InterruptedError('interrupted before the end of the input', { cause: err })
        : new InvalidArgumentError(`could not read ${source.name}: ${(err as Error).message}`, { cause: err })
    } finally {
      stop()
    }

    if (source.bytes != null && bytes < source.bytes) {
      this.leftUnfinished = isWithinLine
      throw new InvalidArgumentError(
        `${source.name} was truncated while it was read, after ${bytes} of ${source.bytes} bytes`
      )
    }
  }
}
