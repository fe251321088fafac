/**
 * Keys and values in a stream, without snapshots of all of them. Each block contains changes, and the height from which
 * the stream has to be read to get the whole state. While the part after it is much larger than the state, each block
 * also repeats some of the values that were written longest ago: twice as many bytes as are new. So that part stays
 * below 3.5 times the largest state plus a few blocks, whatever is written, and retention can rely on that.
 *
 * A write may span several blocks, so a caller orders its changes such that each prefix of them is a valid state.
 */
import { ClosedError, invariant, TailMismatchError } from '../base/errors.js'
import { KeyedBlock } from './pb/keyed-log.pb.js'
import { TransferAwareClock } from '../base/slow-transfers.js'
import { withTimeout } from '../base/deadline.js'
import type { Clock } from '../base/clock.js'
import type { Height } from '../chain/index.js'

const BLOCK_BYTES = 256 * 1024
/** least bytes of old values that a block repeats, if they fit */
const REPEATED_BYTES = 64 * 1024
const SLACK_BYTES = 1024 * 1024
/** limit for writing or reading one block, in ms */
const BLOCK_TIMEOUT_MS = 10_000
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

/** Keeps some of the values that a log doesn't hold in memory. Several logs may share one. */
export interface ValueCache {
  get(entry: object): Uint8Array | undefined
  set(entry: object, value: Uint8Array): unknown
  delete(entry: object): unknown
}

export interface KeyedLogOptions {
  /** most bytes of changes in one block, unless a single value is larger @default 256 KiB */
  readonly blockBytes?: number
  /** the part of the stream to read may have this many bytes more than twice the state @default 1 MiB */
  readonly slackBytes?: number
  /** the values of these keys are read from the stream unless the cache has them @default all are in memory */
  readonly large?: { readonly has: (key: string) => boolean, readonly cache: ValueCache }
  /** the state is empty if the last block is below this height @default 0 */
  readonly since?: Height
}

interface Entry {
  /** undefined for a large value, once it is committed */
  value: Uint8Array | undefined
  readonly valueBytes: number
  /** the entry's block is the first data block at this height or after it */
  readonly at: Height
}

export type Change = readonly [key: string, value: Uint8Array | undefined]

export class KeyedLog {
  readonly #stream: LogStream
  readonly #clock: Clock
  readonly #options: KeyedLogOptions
  /** in the order in which they were last written */
  readonly #entries = new Map<string, Entry>()
  /** blocks from the first one that is still needed on */
  readonly #blocks: Array<{ readonly at: Height, readonly bytes: number }> = []
  #blocksBytes = 0
  #liveBytes = 0
  /** bytes of old values that are still to be repeated for the new ones */
  #owedBytes = 0
  #writtenBytes = 0
  #tail = 'empty'
  #from: Height = 0
  #next: Height = 0
  #waiting: Change[] = []
  #written: Promise<unknown> | undefined
  #failure: Error | undefined

  private constructor (stream: LogStream, clock: Clock, options: KeyedLogOptions) {
    this.#stream = stream
    this.#clock = clock
    this.#options = options
  }

  /** Reads the state. */
  static async load (
    stream: LogStream,
    clock: Clock,
    signal: AbortSignal,
    options: KeyedLogOptions = {}
  ): Promise<KeyedLog> {
    const log = new KeyedLog(stream, clock, options)
    const { since = 0 } = options
    const { token = 'empty', height = -1 } = await stream.tail({ signal })
    log.#tail = token
    log.#next = Math.max(since, height + 1)
    log.#from = log.#next
    if (height < since) {
      return log
    }
    for await (const { data } of stream.stream({ from: height, until: height + 1, signal })) {
      log.#from = KeyedBlock.decode(data).from
    }
    for await (const { height: at, data } of stream.stream({ from: log.#from, until: height + 1, signal })) {
      for (const { key, value } of KeyedBlock.decode(data).entries) {
        // a view of a small value would keep the large ones of its block in memory
        const isLarge = options.large?.has(key)
        const entry = log.#apply(key, isLarge === false && value != null ? new Uint8Array(value) : value, at)
        if (entry != null && isLarge === true) {
          entry.value = undefined
        }
      }
      log.#addBlock(at, data.length)
    }

    return log
  }

  /** bytes of all keys and values */
  get liveBytes (): number {
    return this.#liveBytes
  }

  /** bytes of the blocks that were written since the load */
  get writtenBytes (): number {
    return this.#writtenBytes
  }

  /** the committed blocks below this height are no longer needed */
  get from (): Height {
    return this.#from
  }

  /** why nothing more can be written: another node has written to the stream, or this one can't */
  get failure (): Error | undefined {
    return this.#failure
  }

  /** Yields the keys with their values, except for large ones. */
  *entries (): Generator<readonly [key: string, value: Uint8Array], void, undefined> {
    for (const [key, { value }] of this.#entries) {
      if (this.#options.large?.has(key) !== true) {
        yield [key, value!]
      }
    }
  }

  /** Yields the keys of large values, with the values' sizes. */
  *largeEntries (): Generator<readonly [key: string, bytes: number], void, undefined> {
    for (const [key, { valueBytes }] of this.#entries) {
      if (this.#options.large?.has(key) === true) {
        yield [key, valueBytes]
      }
    }
  }

  /** Returns the value of a key whose write is committed; undefined if it has none. */
  async get (key: string): Promise<Uint8Array | undefined> {
    const entry = this.#entries.get(key)

    return entry == null ? undefined : this.#inMemory(entry) ?? await this.#readInTime(key, entry)
  }

  /** Returns true if another writer has written to the stream, whose last data block is below `end`. */
  isBehind (end: Height | undefined): boolean {
    return this.#written == null && end != null && end > this.#next
  }

  /** Returns true if no other node has written to the stream. */
  async isCurrent (signal: AbortSignal): Promise<boolean> {
    return await this.#inTurn(async () =>
      await this.#stream.tail({ signal }).then(({ token = 'empty' }) => token === this.#tail, () => false)
    ).catch(() => false)
  }

  /**
   * Writes changes. Resolves when they and all earlier ones are committed; changes that arrive meanwhile are written
   * together.
   *
   * @throws {ClosedError} if another node has written to the stream, or this one can't: the state has to be loaded
   * again
   */
  async write (changes: readonly Change[]): Promise<void> {
    for (const change of changes) {
      this.#waiting.push(change)
    }
    await this.#inTurn(async () => {
      await this.#flush()
    })
  }

  /**
   * Resolves when all earlier changes are committed, and no other node has written a block below `end`.
   *
   * @throws {ClosedError} as `write` does
   */
  async checkUpTo (end: Height | undefined): Promise<void> {
    await this.write([])
    if (end != null && end > this.#next) {
      this.#failure ??= new ClosedError('Another node has written to the stream')
      throw this.#failure
    }
  }

  /**
   * Repeats all values that were written below a height, until `from` has reached it.
   *
   * @param height - at most the stream's end
   * @throws {ClosedError} as `write` does
   */
  async moveTo (height: Height): Promise<void> {
    while (this.#from < height) {
      // one block in each turn, so that other writes continue
      await this.#inTurn(async () => {
        this.#next = Math.max(this.#next, height)
        await this.#writeBlock([], 0, height)
      })
    }
  }

  /** Ends the log, and releases its values in the cache. */
  close (): void {
    this.#failure ??= new ClosedError('The log is closed')
    const { large } = this.#options
    if (large != null) {
      for (const entry of this.#entries.values()) {
        large.cache.delete(entry)
      }
    }
  }

  /** Runs one task at a time. */
  async #inTurn<T> (task: () => Promise<T>): Promise<T> {
    const running = (this.#written ?? Promise.resolve()).then(async () => {
      if (this.#failure != null) {
        throw this.#failure
      }
      return await task()
    })
    this.#written = running
    try {
      return await running
    } finally {
      if (this.#written === running) {
        this.#written = undefined
      }
    }
  }

  async #flush (): Promise<void> {
    const changes = this.#waiting
    this.#waiting = []
    for (let done = 0; done < changes.length || this.#owedBytes > this.#blockBytes;) {
      done += await this.#writeBlock(changes, done)
    }
  }

  get #blockBytes (): number {
    return this.#options.blockBytes ?? BLOCK_BYTES
  }

  /**
   * Writes as many of the changes after `done` as a block holds, and returns their number.
   *
   * @param repeatBelow - values below this height are repeated in any case
   */
  async #writeBlock (waiting: readonly Change[], done: number, repeatBelow: Height = 0): Promise<number> {
    const changes = new Map<string, Uint8Array | undefined>()
    let bytes = 0
    let count = 0
    for (; done + count < waiting.length; count++) {
      const [key, value] = waiting[done + count]!
      const added = sizeOf(key, value?.length)
      if (count > 0 && bytes + added > this.#blockBytes) {
        break
      }
      changes.set(key, value)
      this.#apply(key, value, this.#next)
      bytes += added
    }
    this.#owedBytes += 2 * bytes
    try {
      for (const [key, entry] of this.#toRepeat(bytes, repeatBelow)) {
        const value = this.#inMemory(entry) ?? await this.#readInTime(key, entry)
        changes.set(key, value)
        this.#apply(key, value, this.#next)
      }
      await this.#append(changes)
    } catch (err) {
      // whether the block was written isn't known in all cases
      this.#failure ??= new ClosedError(
        err instanceof TailMismatchError
          ? 'Another node has written to the stream'
          : 'The stream could not be written to',
        { cause: err }
      )
      throw this.#failure
    }

    return count
  }

  /** Chooses the old values that a block with so many bytes of changes repeats. */
  #toRepeat (bytes: number, below: Height): Array<readonly [string, Entry]> {
    const { slackBytes = SLACK_BYTES } = this.#options
    const isLong = this.#blocksBytes > 2 * this.#liveBytes + slackBytes
    const chosen: Array<readonly [string, Entry]> = []
    let repeated = 0
    for (const [key, entry] of this.#entries) {
      const isForced = entry.at < below
      if (!isForced && (entry.at === this.#next || !isLong)) {
        break
      }
      const size = sizeOf(key, entry.valueBytes)
      const isEnough = !isForced && repeated >= REPEATED_BYTES && this.#owedBytes === 0
      if (isEnough || (bytes + repeated > 0 && bytes + repeated + size > this.#blockBytes)) {
        return chosen
      }
      chosen.push([key, entry])
      repeated += size
      this.#owedBytes = Math.max(0, this.#owedBytes - size)
    }
    this.#owedBytes = 0

    return chosen
  }

  async #append (changes: ReadonlyMap<string, Uint8Array | undefined>): Promise<void> {
    const [oldest] = this.#entries.values()
    const from = oldest?.at ?? this.#next
    const block = KeyedBlock.encode({ from, entries: Array.from(changes, ([key, value]) => ({ key, value })) })
    this.#addBlock(this.#next, block.length)
    while (this.#blocks[0]!.at < from) {
      this.#blocksBytes -= this.#blocks.shift()!.bytes
    }
    const { token, height } = await this.#inTime(async signal =>
      await this.#stream.append(block, { expectTail: this.#tail, signal })
    )
    this.#tail = token
    this.#next = height + 1
    this.#from = from
    this.#writtenBytes += block.length
    const { large } = this.#options
    if (large == null || this.#failure != null) {
      return
    }
    for (const [key, value] of changes) {
      if (value != null && large.has(key)) {
        const entry = this.#entries.get(key)!
        large.cache.set(entry, value)
        entry.value = undefined
      }
    }
  }

  async #inTime<T> (work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return await withTimeout(new TransferAwareClock(this.#clock), BLOCK_TIMEOUT_MS, undefined, work)
  }

  async #readInTime (key: string, entry: Entry): Promise<Uint8Array> {
    return await this.#inTime(async signal => await this.#read(key, entry, signal))
  }

  #inMemory (entry: Entry): Uint8Array | undefined {
    return entry.value ?? this.#options.large?.cache.get(entry)
  }

  /** Reads a large value from the stream, and caches the others of its block, which are usually needed next. */
  async #read (key: string, { at }: Entry, signal: AbortSignal): Promise<Uint8Array> {
    const { large } = this.#options
    let found: Uint8Array | undefined
    // control blocks may come first
    let from = at
    for (let count = 1; found == null; count *= 2) {
      invariant(from < this.#next, () => `the block at height ${at} lacks the value of ${key}`)
      for await (const { data } of this.#stream.stream({ from, until: Math.min(from + count, this.#next), signal })) {
        for (const { key: other, value } of KeyedBlock.decode(data).entries) {
          const entry = this.#entries.get(other)
          found = other === key ? value : found
          if (value != null && entry?.at === at && entry.value == null) {
            large!.cache.set(entry, new Uint8Array(value))
          }
        }
        break
      }
      from += count
    }

    return found
  }

  #apply (key: string, value: Uint8Array | undefined, at: Height): Entry | undefined {
    const before = this.#entries.get(key)
    if (before != null) {
      this.#liveBytes -= sizeOf(key, before.valueBytes)
      this.#entries.delete(key)
      this.#options.large?.cache.delete(before)
    }
    if (value == null) {
      return undefined
    }
    const entry = { value, valueBytes: value.length, at }
    this.#liveBytes += sizeOf(key, value.length)
    this.#entries.set(key, entry)

    return entry
  }

  #addBlock (at: Height, bytes: number): void {
    this.#blocks.push({ at, bytes })
    this.#blocksBytes += bytes
  }
}

function sizeOf (key: string, valueBytes = 0): number {
  return key.length + valueBytes + ENTRY_BYTES
}
