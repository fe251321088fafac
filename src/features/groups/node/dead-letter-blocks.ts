/**
 * Completes dead letters with what the coordinator has to read from their blocks: the block's token, and the key that
 * encrypts the reason of the failure.
 */
import { BusyError, TrimmedError } from '../../../base/errors.js'
import { fromHex, hashToId } from '../../../chain/index.js'
import { splitAtGaps } from '../rules/nearby.js'
import { decryptReason, encryptReason, REASON_NONCE_BYTES, reasonKeyOf } from './reason-cipher.js'
import { TransferAwareClock } from '../../../base/slow-transfers.js'
import { withDeadline } from '../../../base/deadline.js'
import type { Frame, Height, SegmentId } from '../../../chain/index.js'
import type { GroupState } from '../rules/group-state.js'
import type { GroupCommand, KeyedDeadLetter } from '../rules/types.js'
import type { FailedSourceBlock, SourceFeedOptions } from './source-feed.js'

/** limit for reading the blocks of dead letters, in ms */
const READ_TIMEOUT_MS = 5_000
/**
 * How long the encryption keys of dead letters' reasons are cached, in ms. A key is derived from its block, so a reason
 * can still be listed for this long after the block was trimmed.
 */
const CACHED_MS = 60_000

/** what is listed instead of a reason that can't be decrypted */
export const REASON_GONE = 'unknown: the record was erased or trimmed, or could not be read'

/** The part of a client's `Stream` that is used. */
interface StreamOfFrames {
  batches(
    options: { readonly from: Height, readonly until: Height, readonly horizon: Height, readonly signal: AbortSignal }
  ): AsyncIterable<{ readonly segment: SegmentId, readonly frames: readonly Frame[] }>
}

export class DeadLetterBlocks {
  readonly #options: SourceFeedOptions
  readonly #state: GroupState
  /**
   * Caches the blocks by height, so that a client that keeps listing the dead letters doesn't cause a read each time.
   */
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
    const blocks = this.#read(commands.filter(command => command.type === 'deadLettered'))
    const timestamp = clock.nowMicros()

    return await Promise.all(commands.map(async command => {
      if (command.type !== 'deadLettered') {
        return command
      }
      const { height, reason = '' } = command
      const block = await blocks.get(height)?.catch((err: unknown) => {
        logger(
          'group %s: could not read record %d, which becomes a dead letter without a token: %e',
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
    const blocks = this.#read(letters.filter(({ encryptedReason }) => encryptedReason != null))

    return await Promise.all(letters.map(async ({ height, encryptedReason }) => {
      const block = encryptedReason && await blocks.get(height)
      return (block && decryptReason(encryptedReason, block.reasonKey)) ?? REASON_GONE
    }))
  }

  /** Forgets the cached blocks, with the encryption keys of their reasons. Call this when data is erased. */
  forget (): void {
    this.#cache = new Map()
    this.#cachedUntilMs = this.#options.clock.nowMs() + CACHED_MS
  }

  /** Starts to read those blocks that aren't cached. Returns the result for each height. */
  #read (letters: ReadonlyArray<{ readonly height: Height }>): Map<Height, Promise<FailedSourceBlock | undefined>> {
    const { source, clock, stream } = this.#options
    if (clock.nowMs() >= this.#cachedUntilMs) {
      this.forget()
    }
    const cache = this.#cache
    const late = (): Error => new BusyError(`Reading the dead letters of group ${stream} takes long`)
    const missing = letters.filter(({ height }) => !cache.has(height)).sort((a, b) => a.height - b.height)
    for (const nearby of splitAtGaps(missing)) {
      const heights = [...new Set(nearby.map(({ height }) => height))]
      const reading = withDeadline(
        new TransferAwareClock(clock),
        READ_TIMEOUT_MS,
        { late },
        async signal => await source(this.#state.settings.source).failedBlocks(heights, signal)
      )
      reading.catch(() => {
        heights.forEach(height => cache.delete(height))
      })
      for (const height of heights) {
        cache.set(height, reading.then(blocks => blocks.get(height)))
      }
    }

    return new Map(cache)
  }
}

/**
 * Reads the blocks of dead letters, and returns each block's token and the key that encrypts its failure's reason.
 * Leaves out the blocks that were erased, compacted or trimmed.
 */
export async function failedBlocksOf (
  source: StreamOfFrames,
  heights: readonly Height[],
  signal: AbortSignal
): Promise<Map<Height, FailedSourceBlock>> {
  const blocks = new Map<Height, FailedSourceBlock>()
  const wanted = new Set(heights)
  const range = { from: Math.min(...heights), until: Math.max(...heights) + 1 }
  try {
    for await (const { segment, frames } of source.batches({ ...range, horizon: Number.MAX_SAFE_INTEGER, signal })) {
      for (const frame of frames) {
        for (const cursor = frame.cursor(); cursor.next();) {
          if (wanted.has(cursor.height) && !cursor.isErased) {
            const token = `${segment}.${hashToId(frame.hashOf(cursor.index))}`
            blocks.set(cursor.height, { token, reasonKey: reasonKeyOf(cursor) })
          }
        }
      }
    }
  } catch (err) {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
    const kept = heights.filter(height => height >= err.height && height > range.from)
    if (kept.length > 0) {
      return await failedBlocksOf(source, kept, signal)
    }
  }

  return blocks
}
