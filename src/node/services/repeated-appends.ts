/** Finds the positions of blocks that a producer sends again, whatever frames they were first written in. */
import PQueue from 'p-queue'
import { BlockCursor, bytesEqual, framesOf, SaltCollector, toHex, verifyFrame } from '../../chain/index.js'
import {
  BusyError,
  CorruptSegmentError,
  SequenceTakenError,
  StreamUnavailableError,
  TrimmedError,
  UnknownSegmentError
} from '../../base/errors.js'
import { lruCache } from '../../base/lru-cache.js'
import { copyOf } from '../../actors/lifecycle/copy-of.js'
import { PLACES_MAX, STORED_SALTS_BYTES_MAX } from '../../protocols/append/service.js'
import { nextTurn } from '../../base/clock.js'
import { TransferAwareClock } from '../../base/slow-transfers.js'
import { TimeLimit } from '../../base/deadline.js'
import { formatCount } from '../../base/format-count.js'
import type { Frame, Height, SegmentId, Sequence, StreamId } from '../../chain/index.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { ShardPeers } from '../../actors/ports.js'
import type { SealHistory } from '../../actors/sealed/seal-history.js'
import type { ListedSegment, SegmentList } from '../../actors/sealed/segment-list.js'
import type { Readable } from '../../actors/sealed/readable.js'
import type { Clock } from '../../base/clock.js'
import type { AppendAck, AppendPlace, AppendRequest, StoredFrame } from '../../protocols/append/service.js'
import type { CopyEvent } from '../../protocols/copy/service.js'
import type { Repeated } from '../../replication/types.js'

const ELSEWHERE_TIMEOUT_MS = 5_000
/** how long a search runs before it pauses for others, in ms */
const TURN_MS = 1
/** maximum duration of a search, in ms: no producer waits longer for the answer */
const WALK_MS_MAX = 10_000
/** maximum number of searches that wait for a stream: their callers may already be gone */
const WALKS_MAX = 16
/** suggested delay before a rejected search is repeated, in ms */
const BUSY_MS = 250
/** how long the progress of a producer's search is kept, in ms: after that the search starts again */
const MARK_MS = 60_000
/** maximum number of streams with separate queues, and of producers whose progress is kept */
const STREAMS_MAX = 1_024
const PRODUCERS_MAX = 4_096
/**
 * how much of the log is searched for the rest of a repeat after its first block, in bytes: about the size of a few
 * frames
 */
const LOOKED_THROUGH_BYTES = 1024 * 1024

export interface RepeatedAppendsOptions {
  readonly shards: Pick<ShardManager, 'readable'>
  readonly segments: SegmentList
  readonly sealHistory: Pick<SealHistory, 'find'>
  readonly self: string
  readonly peers: Pick<ShardPeers, 'copy' | 'cells' | 'isUp'>
  readonly clock: Clock
}

/** Consecutive frames in one segment, starting with the requested height. */
interface FoundRepeats {
  readonly segment: SegmentId
  readonly frames: Iterable<Frame>
}

/** Progress of a search for a producer's blocks: none up to this sequence is above this height. */
interface Mark {
  readonly height: Height
  readonly sequence: Sequence
  /** true if the frame that begins with this sequence was found */
  readonly isFound: boolean
  readonly atMs: number
}

export class RepeatedAppends {
  readonly #options: RepeatedAppendsOptions
  readonly #marks = lruCache<string, Mark>(PRODUCERS_MAX)
  readonly #walks = lruCache<StreamId, PQueue>(STREAMS_MAX)

  constructor (options: RepeatedAppendsOptions) {
    this.#options = options
  }

  /**
   * Returns the acknowledgement of blocks that were appended before: at least the first ones, and at most those in one
   * segment.
   *
   * @throws {SequenceTakenError} if the earlier blocks contain different data
   * @throws {StreamUnavailableError} if they can't be read here
   */
  async placesOf ({ stream, frame }: AppendRequest, repeated: Repeated): Promise<AppendAck> {
    const height = repeated.exact ? repeated.height : await this.#heightOf(stream, frame.producer, repeated)
    const { segment, frames } = await this.#framesAt(stream, height, LOOKED_THROUGH_BYTES)
    try {
      const [first, ...more] = placesIn(frames, frame, repeated.until)
      if (first == null) {
        throw new SequenceTakenError(repeated.first, height)
      }
      return { segment, ...first, ...more.length === 0 ? {} : { more } }
    } catch (err) {
      throw this.#elsewhereIfDamaged(stream, err)
    }
  }

  /**
   * Returns the frame that has the first of the blocks that were appended before, without comparing them.
   *
   * @throws {SequenceTakenError} if the producer has no such block; {@link StreamUnavailableError}
   */
  async frameOf ({ stream, frame }: AppendRequest, repeated: Repeated): Promise<StoredFrame> {
    try {
      const height = repeated.exact ? repeated.height : await this.#heightOf(stream, frame.producer, repeated)
      const [found] = (await this.#framesAt(stream, height, 1)).frames
      if (found == null || !bytesEqual(found.producer, frame.producer)) {
        throw new SequenceTakenError(repeated.first, height)
      }
      return { height: found.height, sequence: found.sequence, lastSequence: found.lastSequence }
    } catch (err) {
      if (!(err instanceof TrimmedError)) {
        throw err
      }
      return { height: undefined, sequence: repeated.first, lastSequence: repeated.until }
    }
  }

  /**
   * Searches backwards, frame by frame, for the producer's block. One search per stream runs at a time, with pauses for
   * others.
   */
  async #heightOf (stream: StreamId, producer: Uint8Array, repeated: Repeated): Promise<Height> {
    const turns = this.#walks.get(stream) ?? new PQueue({ concurrency: 1 })
    this.#walks.set(stream, turns)
    if (turns.size + turns.pending >= WALKS_MAX) {
      throw new BusyError(
        `${WALKS_MAX} producers of ${stream} are already waiting for the positions of repeated records`,
        BUSY_MS
      )
    }

    return await turns.add(async () => await this.#walkBack(stream, producer, repeated))
  }

  async #walkBack (stream: StreamId, producer: Uint8Array, { height, first }: Repeated): Promise<Height> {
    const { clock } = this.#options
    const startedMs = clock.nowMs()
    const key = `${stream} ${toHex(producer)}`
    const note = (height: Height, sequence: Sequence, isFound: boolean): void => {
      this.#marks.set(key, { height, sequence, isFound, atMs: clock.nowMs() })
    }
    const known = this.#marks.get(key)
    const mark = known != null && startedMs - known.atMs < MARK_MS ? known : undefined
    // a producer that resends much requests one frame after the other. If this shortcut fails, the full search finds
    // the reason
    const next = mark?.isFound === true && mark.sequence <= first
      ? await this.#frameAfter(stream, producer, mark.height, first).catch(() => undefined)
      : undefined
    if (next != null) {
      note(next.height, next.sequence, true)
      return next.height
    }

    // many producers may resend concurrently: a search for one is the start of the search for the next
    const isBelow = mark != null && first <= mark.sequence
    let lowest = isBelow ? mark.sequence : first
    let turnedMs = startedMs
    for (let at = isBelow ? Math.min(height, mark.height) : height; at >= 0;) {
      if (clock.nowMs() - startedMs > WALK_MS_MAX) {
        note(at, lowest, false)
        throw new BusyError(
          `could not find a repeated record in the last ${formatCount(height - at, 'record')} of ${stream} within ${
            WALK_MS_MAX / 1000
          } s`
        )
      }
      if (clock.nowMs() - turnedMs > TURN_MS) {
        await nextTurn(clock)
        turnedMs = clock.nowMs()
      }
      const [frame] = (await this.#framesAt(stream, at, 1)).frames
      if (frame == null) {
        break
      }
      if (bytesEqual(frame.producer, producer)) {
        if (frame.sequence <= first) {
          note(frame.height, frame.sequence, true)
          return frame.height
        }
        lowest = frame.sequence - 1
      }
      at = frame.height - 1
    }

    throw new SequenceTakenError(first, height)
  }

  /** Returns the producer's frame with the sequence, if it follows soon after a height. */
  async #frameAfter (
    stream: StreamId,
    producer: Uint8Array,
    height: Height,
    sequence: Sequence
  ): Promise<Frame | undefined> {
    const { frames } = await this.#framesAt(stream, height, LOOKED_THROUGH_BYTES)
    for (const frame of frames) {
      if (bytesEqual(frame.producer, producer) && frame.sequence <= sequence && sequence <= frame.lastSequence) {
        return frame
      }
    }

    return undefined
  }

  async #framesAt (stream: StreamId, height: Height, bytes: number): Promise<FoundRepeats> {
    const { segments, sealHistory, self } = this.#options
    const listed = await sealHistory.find(stream, { height })
    if (height < (segments.firstKept(stream)?.height ?? 0)) {
      throw segments.trimmed(stream)
    }
    if (listed == null) {
      throw new StreamUnavailableError(stream)
    }

    try {
      const { store, read } = await this.#loaded(listed.segment, height, bytes)
      const pieces = read(height, store.end, bytes)
      if (pieces.length === 0) {
        throw new StreamUnavailableError(stream, [self]) // it stands in a segment that isn't known here
      }
      return { segment: listed.segment, frames: framesIn(pieces) }
    } catch (err) {
      if (err instanceof UnknownSegmentError) {
        const frames = await this.#elsewhere(
          listed,
          height,
          event => event.type === 'frames' ? [...framesOf(event.bytes)].filter(({ end }) => end > height) : undefined
        )
        return { segment: listed.segment, frames }
      }
      throw this.#elsewhereIfDamaged(stream, err)
    }
  }

  /**
   * Converts an error of a damaged file to one that makes the producer retry: the file is copied again, or another node
   * becomes master.
   */
  #elsewhereIfDamaged (stream: StreamId, err: unknown): unknown {
    return err instanceof CorruptSegmentError
      ? new StreamUnavailableError(stream, [this.#options.self], [], { cause: err })
      : err
  }

  /**
   * Reads a sealed segment from another node, if this one has nothing of it: a stream's master may not have been there
   * from its start, and the original shards may have left. The client verifies the result.
   */
  async #elsewhere<T> (listed: ListedSegment, from: Height, pick: (event: CopyEvent) => T | undefined): Promise<T> {
    const { peers, segments, self, clock } = this.#options
    const { stream, segment, shards } = listed
    const members = peers.cells()
    const holders = segments.holdersOf(listed, members)
    const tried = [...new Set([...holders, ...shards, ...members].map(({ peerId }) => peerId))]
      .filter(peerId => peerId !== self && peers.isUp(peerId))
    let cause: unknown
    for (const peerId of tried) {
      const limit = new TimeLimit(new TransferAwareClock(clock, peerId), ELSEWHERE_TIMEOUT_MS, undefined)
      try {
        for await (const event of copyOf(peerId, segment, from, { peers, clock, signal: limit.signal })) {
          const picked = pick(event)
          if (picked != null) {
            return picked
          }
        }
      } catch (err) {
        cause = err
      } finally {
        limit.release()
      }
    }

    throw new StreamUnavailableError(stream, tried, [], { cause })
  }

  async #loaded (segment: SegmentId, height: Height, bytes: number): Promise<Readable> {
    const { shards } = this.#options
    while (true) {
      const readable = await shards.readable(segment)
      const loading = readable.store.load(height, readable.store.end, bytes)
      if (loading == null) {
        return readable
      }
      await loading
    }
  }
}

function* framesIn (pieces: readonly Uint8Array[]): Generator<Frame> {
  for (const piece of pieces) {
    yield* framesOf(piece)
  }
}

/**
 * Returns the positions of the blocks of `frame` up to a sequence, one entry for each run in these frames.
 *
 * @throws {SequenceTakenError} if one of them was written with other data, or left out
 */
function placesIn (frames: Iterable<Frame>, frame: Frame, until: Sequence): AppendPlace[] {
  const places: AppendPlace[] = []
  const wanted = new BlockCursor(frame)
  let saltBytes = 0
  let isMore = wanted.next()

  for (const there of frames) {
    if (!isMore || wanted.sequence > until || places.length === PLACES_MAX || saltBytes >= STORED_SALTS_BYTES_MAX) {
      break
    }
    if (!bytesEqual(there.producer, frame.producer)) {
      continue
    }
    if (!verifyFrame(there)) {
      throw new CorruptSegmentError('of a repeated append', 'the chain is broken', there.height)
    }

    let from = -1
    let to = -1
    let salts = new SaltCollector()
    let hasOtherSalts = false
    const note = (): void => {
      if (from !== -1) {
        places.push({ ...placeOf(there, from, to), ...hasOtherSalts ? { stored: salts.finish() } : {} })
        saltBytes += hasOtherSalts ? salts.bytes : 0
      }
      salts = new SaltCollector()
      hasOtherSalts = false
    }
    for (const cursor = there.cursor(); isMore && wanted.sequence <= until && cursor.next();) {
      if (cursor.sequence < wanted.sequence) {
        continue
      }
      const isSame = cursor.isErased ? cursor.dataBytes === wanted.dataBytes : bytesEqual(cursor.data, wanted.data)
      if (cursor.sequence > wanted.sequence || !isSame) {
        throw new SequenceTakenError(wanted.sequence, cursor.height)
      }
      // only salts that differ are sent, but then all of their run
      const isOtherSalt = !bytesEqual(cursor.salt, wanted.salt)
      if ((hasOtherSalts || isOtherSalt) && saltBytes + salts.bytes >= STORED_SALTS_BYTES_MAX) {
        note()
        return places.slice(0, PLACES_MAX)
      }
      if (cursor.index !== to) {
        note()
        from = cursor.index
      }
      to = cursor.index + 1
      salts.add(cursor)
      hasOtherSalts ||= isOtherSalt
      isMore = wanted.next()
    }
    note()
  }

  return places.slice(0, PLACES_MAX)
}

function placeOf (frame: Frame, from: number, to: number): AppendPlace {
  return {
    height: frame.height + from,
    count: to - from,
    timestamp: frame.timestamp,
    prevHash: from === 0 ? frame.prevHash : frame.hashOf(from - 1),
    lastHash: frame.hashOf(to - 1)
  }
}
