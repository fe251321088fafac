/** Adds to dead letters what only their blocks can provide: their tokens, and the keys of their reasons. */
import { BusyError, TrimmedError } from '../../../base/errors.js'
import { fromHex, hashToId } from '../../../chain/index.js'
import { decryptReason, encryptReason, REASON_NONCE_BYTES, reasonKeyOf } from './reason-cipher.js'
import type { Frame, Height, SegmentId } from '../../../chain/index.js'
import type { GroupState } from '../rules/group-state.js'
import type { GroupCommand, KeyedDeadLetter } from '../rules/types.js'
import type { FailedSourceBlock, SourceFeedOptions } from './source-feed.js'

/** limit for reading the blocks of dead letters, in ms */
const READ_TIMEOUT_MS = 5_000
/** how long keys are cached, in ms: a reason can still be listed for this long after its block was trimmed */
const CACHED_MS = 60_000

/** what is listed instead of a reason that can't be decrypted */
export const REASON_GONE = 'unknown: the block was erased or trimmed, or could not be read'

/** The part of a client's `Stream` that is used. */
interface StreamOfFrames {
  batches(
    options: { readonly from: Height, readonly until: Height, readonly horizon: Height, readonly signal: AbortSignal }
  ): AsyncIterable<{ readonly segment: SegmentId, readonly frames: readonly Frame[] }>
}

export class DeadLetterBlocks {
  readonly #options: SourceFeedOptions
  readonly #state: GroupState
  /** so that a client which lists the dead letters again and again doesn't make the node read their blocks each time */
  #cache = new Map<Height, Promise<FailedSourceBlock | undefined>>()
  #cachedUntilMs = 0

  constructor (options: SourceFeedOptions, state: GroupState) {
    this.#options = options
    this.#state = state
  }

  /** Adds the token, the time and the encrypted reason to new dead letters, in the commands and in the state. */
  async complete (commands: readonly GroupCommand[]): Promise<readonly GroupCommand[]> {
    if (!commands.some(({ type }) => type === 'deadLettered')) {
      return commands
    }
    const { clock, logger, stream } = this.#options
    const { deadLetters } = this.#state
    const signal = clock.timeout(READ_TIMEOUT_MS)
    const timestamp = clock.nowMicros()

    return await Promise.all(commands.map(async command => {
      if (command.type !== 'deadLettered') {
        return command
      }
      const { height, reason = '' } = command
      const block = await this.#read(height, signal).catch((err: unknown) => {
        logger(
          'group %s: could not read block %d, which becomes a dead letter without a token: %e',
          stream,
          height,
          err
        )
        return undefined
      })
      const added = {
        timestamp,
        token: block?.token ?? '',
        encryptedReason: block && encryptReason(reason, block.reasonKey, fromHex(clock.randomHex(REASON_NONCE_BYTES)))
      }
      const letter = deadLetters.get(height)
      if (letter != null) {
        deadLetters.set(height, { ...letter, ...added })
      }
      return { ...command, ...added }
    }))
  }

  /** Returns the reasons of committed dead letters. @throws {BusyError} and others, if the source can't be read now */
  async reasonsOf (letters: readonly KeyedDeadLetter[]): Promise<string[]> {
    if (letters.length === 0) {
      return []
    }
    const signal = this.#options.clock.timeout(READ_TIMEOUT_MS)

    return await Promise.all(letters.map(async ({ height, encryptedReason }) => {
      const block = encryptedReason && await this.#read(height, signal)
      return (block && decryptReason(encryptedReason, block.reasonKey)) ?? REASON_GONE
    }))
  }

  /** Forgets all keys. Call this when data is erased. */
  forget (): void {
    this.#cache = new Map()
    this.#cachedUntilMs = this.#options.clock.nowMs() + CACHED_MS
  }

  async #read (height: Height, signal: AbortSignal): Promise<FailedSourceBlock | undefined> {
    const { source, clock } = this.#options
    if (clock.nowMs() >= this.#cachedUntilMs) {
      this.forget()
    }
    const cache = this.#cache
    const reading = cache.get(height) ?? source(this.#state.settings.source).failedBlock(height, signal)
    cache.set(height, reading)
    try {
      return await reading
    } catch (err) {
      cache.delete(height)
      throw signal.aborted ? new BusyError(`Reading the dead letters of group ${this.#options.stream} takes long`) : err
    }
  }
}

/** Reads what a dead letter needs of its block. Returns undefined if the block was erased, compacted or trimmed. */
export async function failedBlockOf (
  source: StreamOfFrames,
  height: Height,
  signal: AbortSignal
): Promise<FailedSourceBlock | undefined> {
  try {
    for await (const { segment, frames } of source.batches({
      from: height,
      until: height + 1,
      horizon: Number.MAX_SAFE_INTEGER,
      signal
    })) {
      const frame = frames.find(frame => frame.height <= height && height < frame.end)
      for (const cursor = frame?.cursor(); cursor?.next() === true;) {
        if (cursor.height === height && !cursor.isErased) {
          return { token: `${segment}.${hashToId(frame!.hashOf(cursor.index))}`, reasonKey: reasonKeyOf(cursor) }
        }
      }
    }
  } catch (err) {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
  }

  return undefined
}
