/**
 * The sources from which a recovery or a restore reads a stream: members, data directories, backups and archives. No
 * source is trusted.
 */
import { retry } from '../../base/retry.js'
import { CatenaryError, TrimmedError, UnknownSegmentError } from '../../base/errors.js'
import { framesOf } from '../../chain/index.js'
import { CREATE_TIMEOUT_MS } from '../routing/router.js'
import type {
  Certificate,
  CertifiedSeal,
  Epoch,
  Frame,
  Height,
  Receipt,
  SegmentId,
  StreamId
} from '../../chain/index.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { InspectedStream, ShardLog } from '../../protocols/recover/service.js'
import type { ClientContext } from '../client-context.js'

const RETRY = { firstMs: 50, maxMs: 500 }
/** how long failed requests to a member are retried, in ms: the member may be opening or sealing the segment */
const RETRY_FOR_MS = 3_000

type Context = Pick<ClientContext, 'connector' | 'router' | 'options'>

/** What one source, such as a node or a backup, has of one stream. */
export interface StreamSource<Segment extends SegmentCopy = SourceSegment> {
  /**
   * Returns the seals of up to `limit` consecutive segments, beginning with the segment number `from`, as far as the
   * source has them.
   */
  seals(from: number, limit: number, signal: AbortSignal): Promise<readonly CertifiedSeal[]>
  /** Returns the source's copy of a segment; undefined if it has nothing of the segment. */
  segment(segment: SegmentId, signal: AbortSignal): Promise<Segment | undefined>
  /** set if the source has the segment that follows its last seal, but can't read that segment */
  readonly damage?: Error | undefined
}

/** A source that knows its newest segment, so that a recovered stream can continue from it. */
export interface RecoverySource extends StreamSource {
  /** identifies the source in error messages */
  readonly name: string
  /**
   * the open proof (which a node needs to open a segment) of the newest segment that the source has blocks of. If that
   * segment is sealed, it is the open proof of the next segment. It is undefined if the source has no segment
   */
  readonly newest: OpenProof | undefined
}

/** A source's copy of a segment. */
export interface SegmentCopy {
  /** the certificate of the segment's seal, if the copy is complete */
  readonly certificate?: Certificate | undefined
  /** the last receipt that the segment's shards have signed, if the segment isn't sealed */
  readonly receipt?: Receipt | undefined
  /** the height after the copy's last block */
  readonly end: Height
  /** Yields the frames from the one that begins at this height. The caller may keep them. */
  frames(from: Height, signal: AbortSignal): AsyncIterable<Frame>
}

/** A copy of a segment, with the proof that a node needs to open the segment and store the copy. */
export interface SourceSegment extends SegmentCopy {
  readonly openProof: OpenProof
  /** the state of the shard, if the copy is a shard on a member of the cluster */
  readonly shard?: Pick<ShardLog, 'committed' | 'signed'> & {
    readonly epoch: Epoch,
    readonly logEpoch: Epoch,
    readonly hasFailed: boolean
  }
}

/** Sends a request that only this member can answer, and retries it for a few seconds or for `patienceMs`. */
export async function askMember<T> (
  { router, options: { clock } }: Context,
  peer: PeerAddresses,
  request: (peer: PeerAddresses, signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
  patienceMs = 0
): Promise<T> {
  return await retry(async () => await router.ask(peer, request, signal, CREATE_TIMEOUT_MS), {
    ...RETRY,
    clock,
    signal,
    forMs: Math.max(RETRY_FOR_MS, patienceMs),
    isFinal: err => err instanceof UnknownSegmentError || (err instanceof CatenaryError && !err.retryable)
  })
}

export class MemberSource implements RecoverySource {
  readonly name: string
  readonly newest: OpenProof | undefined
  readonly #context: Context
  readonly #stream: StreamId

  constructor (
    context: Context,
    stream: StreamId,
    readonly peer: PeerAddresses,
    readonly inspected: InspectedStream
  ) {
    this.name = peer.peerId
    this.newest = inspected.newest
    this.#context = context
    this.#stream = stream
  }

  async seals (from: number, limit: number, signal: AbortSignal): Promise<readonly CertifiedSeal[]> {
    const { connector } = this.#context
    const request = { stream: this.#stream, from, limit }

    return await askMember(
      this.#context,
      this.peer,
      async (peer, signal) => await connector.seals(peer, request, signal),
      signal
    )
  }

  async segment (segment: SegmentId, signal: AbortSignal): Promise<SourceSegment | undefined> {
    const { connector } = this.#context
    const read = async (from: Height | undefined, signal: AbortSignal) =>
      await askMember(
        this.#context,
        this.peer,
        async (peer, signal) => await connector.readShard(peer, { segment, from }, signal),
        signal
      )
    const log = await read(undefined, signal).catch((err: unknown) => {
      // A node answers with a `TrimmedError` until it has deleted a trimmed segment, and then no longer knows it.
      if (!(err instanceof UnknownSegmentError || err instanceof TrimmedError)) {
        throw err
      }
    })
    if (log == null) {
      return undefined
    }
    const { state, openProof, certificate, epoch, logEpoch, end, committed, signed } = log

    return {
      openProof,
      certificate,
      end,
      shard: { epoch, logEpoch, committed, signed, hasFailed: state === 'failed' },
      async *frames (from, signal) {
        for (let next = from; next < end;) {
          const { frames } = await read(next, signal)
          if (frames.length === 0) {
            throw new UnknownSegmentError(segment)
          }
          for (const frame of framesOf(frames)) {
            yield frame
            next = Math.max(next + 1, frame.end)
          }
        }
      }
    }
  }
}
