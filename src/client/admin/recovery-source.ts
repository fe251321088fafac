/** Where a recovery finds the remains of a stream: the cluster's members, and backups. No source is trusted. */
import { UnknownSegmentError } from '../../base/errors.js'
import { framesOf } from '../../chain/index.js'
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
import type { InspectedStream } from '../../protocols/recover/service.js'
import type { ClientContext } from '../client-context.js'

/** What one source has of one stream. */
export interface RecoverySource {
  /** identifies it in errors */
  readonly name: string
  /** opens the newest segment that it has blocks of, or the next one if that is sealed; undefined if it has none */
  readonly newest: OpenProof | undefined
  /** Returns the seals of consecutive segments from a number on, as far as it has them. */
  seals(from: number, limit: number, signal: AbortSignal): Promise<readonly CertifiedSeal[]>
  /** Returns undefined if it has nothing of the segment. */
  segment(segment: SegmentId, signal: AbortSignal): Promise<SourceSegment | undefined>
}

/** A source's copy of a segment. */
export interface SourceSegment {
  readonly openProof: OpenProof
  /** that of its seal, if the copy is complete */
  readonly certificate?: Certificate | undefined
  /** the last receipt of its shards, if it isn't sealed */
  readonly receipt?: Receipt | undefined
  /** the height after its last block */
  readonly end: Height
  /** only for a member's shard */
  readonly shard?: { readonly epoch: Epoch, readonly logEpoch: Epoch, readonly hasFailed: boolean }
  /** Yields the frames from the one that begins at this height. The caller may keep them. */
  frames(from: Height, signal: AbortSignal): AsyncIterable<Frame>
}

export class MemberSource implements RecoverySource {
  readonly name: string
  readonly newest: OpenProof | undefined
  readonly #context: Pick<ClientContext, 'connector' | 'router'>
  readonly #stream: StreamId

  constructor (
    context: Pick<ClientContext, 'connector' | 'router'>,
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
    const { connector, router } = this.#context
    const request = { stream: this.#stream, from, limit }

    return await router.ask(this.peer, async (peer, signal) => await connector.seals(peer, request, signal), signal)
  }

  async segment (segment: SegmentId, signal: AbortSignal): Promise<SourceSegment | undefined> {
    const { connector, router } = this.#context
    const read = async (from: Height | undefined, signal: AbortSignal) =>
      await router.ask(
        this.peer,
        async (peer, signal) => await connector.readShard(peer, { segment, from }, signal),
        signal
      )
    const log = await read(undefined, signal).catch((err: unknown) => {
      if (!(err instanceof UnknownSegmentError)) {
        throw err
      }
    })
    if (log == null) {
      return undefined
    }
    const { state, openProof, certificate, epoch, logEpoch, end } = log

    return {
      openProof,
      certificate,
      end,
      shard: { epoch, logEpoch, hasFailed: state === 'failed' },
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
