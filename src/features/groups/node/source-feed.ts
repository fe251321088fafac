/** Reads the stream whose blocks a group delivers, as far as the group needs blocks. */
import { onAbort } from '../../../base/abort.js'
import { CatenaryError, StreamNotFoundError, TrimmedError } from '../../../base/errors.js'
import { idToHash, toHex } from '../../../chain/index.js'
import { neededKeys, needsSource } from '../rules/step.js'
import { nextTurn } from '../../../base/clock.js'
import type { Clock } from '../../../base/clock.js'
import type { Logger } from '../../../base/log.js'
import type { Height, Recovery, StreamId } from '../../../chain/index.js'
import type { GroupState } from '../rules/group-state.js'
import type { Run } from '../../../chain/heights.js'
import type { GroupEvent, SourceBlocks, SourcePosition } from '../rules/types.js'

/** pause before a failed read of the source is repeated, in ms */
const SOURCE_PAUSE_MS = 1_000

export interface SourcePart {
  readonly blocks: readonly SourceBlocks[]
  /** the next blocks are already available */
  readonly hasMore: boolean
  /** Is set if the stream got more partitions directly after these blocks (a fence): the new number of partitions. */
  readonly fence?: number
}

/** The result of searching a range of the source for the blocks with certain keys. */
export interface FoundBlocks {
  readonly runs: readonly Run[]
  /** key hash of each block */
  readonly keys: Int32Array
  /** the height up to which the source was searched */
  readonly to: Height
}

/** The values that a dead letter gets from its block in the source. */
export interface FailedSourceBlock {
  readonly token: string
  /** the key that encrypts the dead letter's reason, from `reasonKeyOf` */
  readonly reasonKey: Uint8Array
}

/** A recovery has cut the source at or before the group's position. */
export class SourceCutError extends Error {
  constructor (readonly recovery: Pick<Recovery, 'cut' | 'resumeAt' | 'next'>) {
    super(`the source was cut at height ${recovery.cut}`)
  }
}

/** The stream whose blocks the group delivers. */
export interface GroupSource {
  /**
   * Yields the source's blocks from a position on, until the source has ended.
   *
   * @throws {InvalidArgumentError} if the block below the position doesn't have the hash that the position states
   * @throws {SourceCutError} if the position is beyond the cut of a recovery
   */
  follow(from: SourcePosition, order: 'any' | 'key' | 'strict', signal: AbortSignal): AsyncIterable<SourcePart>
  /**
   * Searches a range of the source for blocks with these keys, in ascending order. It may stop before the end of the
   * range if it has found many blocks.
   */
  search(range: Run, keys: ReadonlySet<number>, signal: AbortSignal): Promise<FoundBlocks>
  /** Reads data blocks that are close together, given their ascending heights. Leaves out erased and trimmed blocks. */
  failedBlocks(heights: readonly Height[], signal: AbortSignal): Promise<ReadonlyMap<Height, FailedSourceBlock>>
}

export interface SourceFeedOptions {
  /** the group's own stream, for logs */
  readonly stream: StreamId
  readonly source: (stream: StreamId) => GroupSource
  /**
   * Resolves once the groups of all other partitions are done with the blocks that were written while the stream had
   * fewer than `partitions` partitions. Calls `onWait` with the name of each partition that it waits for.
   */
  readonly barrier?: (
    source: StreamId,
    partitions: number,
    onWait: (partition: string) => void,
    signal: AbortSignal
  ) => Promise<void>
  readonly clock: Clock
  readonly logger: Logger
}

/** The group's coordinator, which applies what the feed has read. */
export interface FeedOwner {
  readonly state: GroupState
  /** ends all reads */
  readonly signal: AbortSignal
  /** Applies an event, unless the coordinator has ended. */
  happen(event: GroupEvent): void
}

export class SourceFeed {
  readonly #options: SourceFeedOptions
  readonly #owner: FeedOwner
  #following: AbortController | undefined
  #hungry: (() => void) | undefined
  #isRecalling = false
  #barrier: string | undefined

  constructor (options: SourceFeedOptions, owner: FeedOwner) {
    this.#options = options
    this.#owner = owner
  }

  /** false after the read has failed with an error that a retry won't fix */
  get isFollowing (): boolean {
    return this.#following != null
  }

  /**
   * Says why the feed is waiting, as text for users, or is undefined if it isn't. After partitions were added, an
   * ordered group waits until it has finished the older blocks of the other partitions. The text names the
   * partition that isn't finished yet.
   */
  get barrier (): string | undefined {
    return this.#barrier
  }

  /** Continues to read if the group needs blocks now. Call this after each event. */
  check (): void {
    const { state } = this.#owner
    if (needsSource(state)) {
      this.#hungry?.()
    }
    if (!this.#isRecalling && neededKeys(state) != null) {
      this.#isRecalling = true
      void this.#recall().finally(() => {
        this.#isRecalling = false
      })
    }
  }

  stop (): void {
    this.#following?.abort()
  }

  /** Reads the source as far as blocks are needed, from the group's position on. */
  follow (): void {
    this.#following?.abort()
    const following = new AbortController()
    this.#following = following
    this.#barrier = undefined
    this.#feed(following.signal).then(() => {
      if (!following.signal.aborted) {
        this.#owner.happen({ type: 'end' })
      }
    }, (err: unknown) => {
      if (following.signal.aborted || this.#owner.signal.aborted) {
        return
      }
      if (err instanceof SourceCutError) {
        const { cut, resumeAt: height, next } = err.recovery
        this.#owner.happen({ type: 'cut', cut, to: { height, hash: toHex(idToHash(next)) } })
        this.follow()
      } else if (err instanceof TrimmedError) {
        // A segment's id is the hash of the block before it, so the id of the first kept segment provides the hash for
        // the group's new position.
        this.#owner.happen({ type: 'trim', to: { height: err.height, hash: toHex(idToHash(err.segment)) } })
        this.follow()
      } else if (err instanceof CatenaryError && (err.retryable || err instanceof StreamNotFoundError)) {
        // `StreamNotFoundError` is retried too. The group's source exists, so a node that doesn't find it has only just
        // started.
        this.#options.logger('group %s could not read its source, will retry: %e', this.#options.stream, err)
        this.#options.clock.delay(SOURCE_PAUSE_MS, this.#owner.signal).then(() => {
          if (!following.signal.aborted) {
            this.follow()
          }
        }, () => {/* the coordinator has ended */})
      } else {
        this.#following = undefined // The read only starts again when an admin resumes or moves the group.
        this.#owner.happen({ type: 'pause', reason: (err as Error).message })
      }
    })
  }

  async #feed (signal: AbortSignal): Promise<void> {
    const { settings, knownEnd } = this.#owner.state
    const source = this.#options.source(settings.source)
    for await (const { blocks, hasMore, fence } of source.follow(knownEnd, settings.order, signal)) {
      if (signal.aborted) {
        return
      }
      this.#owner.happen({ type: 'source', blocks, hasMore })
      // A read from this node's own disk never waits, so other work has to be given a turn.
      await nextTurn(this.#options.clock)
      await this.#untilNeeded(signal)
      if (fence != null) {
        await this.#pass(fence, signal)
      }
    }
  }

  async #untilNeeded (signal: AbortSignal): Promise<void> {
    while (!needsSource(this.#owner.state) && !signal.aborted) {
      const hungry = Promise.withResolvers<void>()
      this.#hungry = hungry.resolve
      const stop = onAbort(signal, hungry.resolve)
      await hungry.promise
      stop()
    }
  }

  /**
   * Waits at a fence, the point at which the stream got more partitions, until the groups of the other partitions have
   * reached theirs. That is necessary because a key's earlier blocks may be in another partition.
   */
  async #pass (partitions: number, signal: AbortSignal): Promise<void> {
    await this.#options.barrier?.(this.#owner.state.settings.source, partitions, partition => {
      if (!signal.aborted) {
        this.#barrier =
          `it waits until ${partition} is done with the records from before the stream got ${partitions} partitions`
      }
    }, signal)
    if (!signal.aborted) {
      this.#barrier = undefined
    }
  }

  /** Reads deferred blocks from the source again, as long as some key has nothing but deferred blocks left. */
  async #recall (): Promise<void> {
    const { source, clock, logger, stream } = this.#options
    for (
      let wanted = neededKeys(this.#owner.state);
      wanted != null && !this.#owner.signal.aborted;
      wanted = neededKeys(this.#owner.state)
    ) {
      const signal = this.#following?.signal ?? this.#owner.signal
      try {
        const found = await source(this.#owner.state.settings.source).search(wanted.range, wanted.keys, signal)
        if (!signal.aborted) {
          this.#owner.happen({ type: 'recall', wanted: Int32Array.from(wanted.keys), ...found })
        }
      } catch (err) {
        if (!signal.aborted) {
          logger('group %s could not read deferred records again: %e', stream, err)
          await clock.delay(SOURCE_PAUSE_MS, this.#owner.signal)
        }
      }
      // A read from this node's own disk never waits, so other work has to be given a turn.
      await nextTurn(clock)
    }
  }
}
