/**
 * Keys and values in a stream, without snapshots of all of them. Each block contains changes, and the height from which
 * the stream has to be read to get the whole state. While the part after it is much larger than the state, each block
 * also repeats some of the values that were written longest ago: twice as many bytes as are new. So that part stays
 * below 3.5 times the largest state plus a few blocks, whatever is written, and retention can rely on that.
 */
import { ClosedError, TailMismatchError } from '../../base/errors.js'
import { KeyedBlock } from './pb/kafka-group.pb.js'
import type { Clock } from '../../base/clock.js'
import type { Height } from '../../chain/index.js'

/** most bytes of changes in one block, unless a single value is larger */
const BLOCK_BYTES_MAX = 256 * 1024
/** least bytes of old values that a block repeats, if they fit */
const REPEATED_BYTES = 64 * 1024
/** the part of the stream to read may have this many bytes more than twice the state */
const SLACK_BYTES = 1024 * 1024
const APPEND_TIMEOUT_MS = 10_000
/** of an entry besides its key and value */
const ENTRY_BYTES = 16

/** The stream behind a log: the part of a client's `Stream` that is used. */
export interface LogStream {
  append(
    data: Uint8Array,
    options: { readonly expectTail: string, readonly signal: AbortSignal }
  ): Promise<{ readonly token: string, readonly height: Height }>
  tail(options: { readonly signal: AbortSignal }): Promise<{ readonly token?: string, readonly height?: Height }>
  stream(
    options: { readonly from: Height, readonly until: Height, readonly signal: AbortSignal }
  ): AsyncIterable<{ readonly height: Height, readonly data: Uint8Array }>
}

interface Entry {
  readonly value: Uint8Array
  /** the entry's block is at this height or after it */
  readonly at: Height
}

export type Change = readonly [key: string, value: Uint8Array | undefined]

export class KeyedLog {
  readonly #stream: LogStream
  readonly #clock: Pick<Clock, 'timeout'>
  /** in the order in which they were last written */
  readonly #entries = new Map<string, Entry>()
  /** blocks from the first one that is still needed on */
  readonly #blocks: Array<{ readonly at: Height, readonly bytes: number }> = []
  #blocksBytes = 0
  #liveBytes = 0
  /** bytes of old values that are still to be repeated for the new ones */
  #owedBytes = 0
  #tail = 'empty'
  #next: Height = 0
  #waiting: Change[] = []
  #written: Promise<void> | undefined
  #failure: Error | undefined

  private constructor (stream: LogStream, clock: Pick<Clock, 'timeout'>) {
    this.#stream = stream
    this.#clock = clock
  }

  /** Reads the state. */
  static async load (stream: LogStream, clock: Pick<Clock, 'timeout'>, signal: AbortSignal): Promise<KeyedLog> {
    const log = new KeyedLog(stream, clock)
    const { token, height } = await stream.tail({ signal })
    if (token == null || height == null) {
      return log
    }
    let from = height
    for await (const { data } of stream.stream({ from: height, until: height + 1, signal })) {
      from = KeyedBlock.decode(data).from
    }
    for await (const { height: at, data } of stream.stream({ from, until: height + 1, signal })) {
      log.#apply(KeyedBlock.decode(data).entries.map(({ key, value }) => [key, value]), at)
      log.#addBlock(at, data.length)
    }
    log.#tail = token
    log.#next = height + 1

    return log
  }

  /** bytes of all keys and values */
  get liveBytes (): number {
    return this.#liveBytes
  }

  /** why nothing more can be written: another node has written to the stream, or this one can't */
  get failure (): Error | undefined {
    return this.#failure
  }

  *entries (): Generator<readonly [key: string, value: Uint8Array], void, undefined> {
    for (const [key, { value }] of this.#entries) {
      yield [key, value]
    }
  }

  /** Returns true if another writer has written to the stream, whose last data block is below `end`. */
  isBehind (end: Height | undefined): boolean {
    return this.#written == null && end != null && end > this.#next
  }

  /** Returns true if no other node has written to the stream. */
  async isCurrent (signal: AbortSignal): Promise<boolean> {
    await this.#written?.catch(() => {})
    const { token = 'empty' } = await this.#stream.tail({ signal })

    return this.#failure == null && token === this.#tail
  }

  /**
   * Writes changes. Resolves when they are committed; changes that arrive meanwhile are written together.
   *
   * @throws {ClosedError} if another node has written to the stream, or this one can't: the state has to be loaded
   * again
   */
  async write (changes: readonly Change[]): Promise<void> {
    if (this.#failure != null) {
      throw this.#failure
    }
    this.#waiting.push(...changes)
    // one block at a time: the next one contains all that arrives meanwhile
    const writing = (this.#written ?? Promise.resolve()).then(async () => {
      await this.#flush()
    })
    this.#written = writing
    try {
      await writing
    } finally {
      if (this.#written === writing) {
        this.#written = undefined
      }
    }
  }

  async #flush (): Promise<void> {
    const changes = this.#waiting
    this.#waiting = []
    for (let done = 0; done < changes.length || this.#owedBytes > BLOCK_BYTES_MAX;) {
      const { block, count } = this.#nextBlock(changes, done)
      try {
        const { token, height } = await this.#stream.append(block, {
          expectTail: this.#tail,
          signal: this.#clock.timeout(APPEND_TIMEOUT_MS)
        })
        this.#tail = token
        this.#next = height + 1
        done += count
      } catch (err) {
        // whether the block was written isn't known in all cases
        this.#failure = new ClosedError(
          err instanceof TailMismatchError
            ? 'Another node has written to the stream'
            : 'The stream could not be written to',
          { cause: err }
        )
        throw this.#failure
      }
    }
  }

  /** Applies as many changes as a block holds, and returns it. */
  #nextBlock (waiting: readonly Change[], from: number): { readonly block: Uint8Array, readonly count: number } {
    const changes = new Map<string, Uint8Array | undefined>()
    let bytes = 0
    let count = 0
    for (const [key, value] of waiting.slice(from)) {
      const added = sizeOf(key, value)
      if (count > 0 && bytes + added > BLOCK_BYTES_MAX) {
        break
      }
      changes.set(key, value)
      bytes += added
      count++
    }
    this.#apply([...changes], this.#next)

    this.#owedBytes += 2 * bytes
    let repeated = 0
    for (const [key, { value, at }] of this.#entries) {
      if (at === this.#next || this.#blocksBytes <= 2 * this.#liveBytes + SLACK_BYTES) {
        this.#owedBytes = 0
        break
      }
      const size = sizeOf(key, value)
      const isEnough = repeated >= REPEATED_BYTES && this.#owedBytes === 0
      if (isEnough || (changes.size > 0 && bytes + repeated + size > BLOCK_BYTES_MAX)) {
        break
      }
      changes.set(key, value)
      this.#apply([[key, value]], this.#next)
      repeated += size
      this.#owedBytes = Math.max(0, this.#owedBytes - size)
    }
    this.#owedBytes = this.#entries.size === 0 ? 0 : this.#owedBytes
    const [oldest] = this.#entries.values()
    const needed = oldest?.at ?? this.#next
    const block = KeyedBlock.encode({
      from: needed,
      entries: Array.from(changes, ([key, value]) => ({ key, value }))
    })
    this.#addBlock(this.#next, block.length)
    while (this.#blocks[0]!.at < needed) {
      this.#blocksBytes -= this.#blocks.shift()!.bytes
    }

    return { block, count }
  }

  #apply (changes: readonly Change[], at: Height): void {
    for (const [key, value] of changes) {
      const before = this.#entries.get(key)
      if (before != null) {
        this.#liveBytes -= sizeOf(key, before.value)
        this.#entries.delete(key)
      }
      if (value != null) {
        this.#liveBytes += sizeOf(key, value)
        this.#entries.set(key, { value, at })
      }
    }
  }

  #addBlock (at: Height, bytes: number): void {
    this.#blocks.push({ at, bytes })
    this.#blocksBytes += bytes
  }
}

function sizeOf (key: string, value: Uint8Array | undefined): number {
  return key.length + (value?.length ?? 0) + ENTRY_BYTES
}
