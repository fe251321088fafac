/** Copies a sealed segment from another node: requests it, verifies its beginning, and limits the rate. */
import { Cancellation } from '../../base/abort.js'
import { withDeadline } from '../../base/deadline.js'
import { BrokenChainError, DeadlineError, InvalidDescriptorError } from '../../base/errors.js'
import { bytesEqual, unpackedBytesOf } from '../../chain/index.js'
import { verifyOpenProof } from './open-proof.js'
import { checkCertificate } from '../shard/checked-message.js'
import { slowestTransferMs, TransferAwareClock } from '../../base/slow-transfers.js'
import type { RateLimiter } from '../../base/rate-limiter.js'
import type { Clock } from '../../base/clock.js'
import type { Height, SegmentId, StreamId } from '../../chain/index.js'
import type { CopyEvent } from '../../protocols/copy/service.js'
import type { SegmentHeader } from '../../storage/segment-store.js'
import type { ShardPeers } from '../ports.js'
import type { OpenProofContext } from './open-proof.js'

/** how long a copy may wait for the other node, besides the time of its bytes at the minimum rate, in ms */
const COPY_TIMEOUT_MS = 10 * 60_000
/** silence after which a copy is aborted, in ms: the other machine may have failed without closing the connection */
const COPY_SILENCE_MS = 10_000

export interface CopySource {
  readonly peers: Pick<ShardPeers, 'copy'>
  readonly clock: Clock
  readonly signal: AbortSignal
}

/**
 * Requests a sealed segment from another node, in the format of `ShardPeers.copy`.
 *
 * @throws {DeadlineError} if the node falls silent, or stays below the minimum rate
 */
export async function* copyOf (
  peer: string,
  segment: SegmentId,
  from: Height,
  { peers, clock, signal }: CopySource
): AsyncGenerator<CopyEvent, void, undefined> {
  const limit = new Cancellation(signal)
  const events = peers.copy(peer, segment, from, limit.signal)[Symbol.asyncIterator]()
  const late = (): Error => new DeadlineError(`${peer} sent nothing of segment ${segment} for ${COPY_SILENCE_MS} ms`)
  let leftMs = COPY_TIMEOUT_MS

  try {
    while (true) {
      const askedMs = clock.nowMs()
      const waiting = new TransferAwareClock(clock, peer)
      const { value, done } = await withDeadline(waiting, COPY_SILENCE_MS, { late }, async () => await events.next())
      if (done === true) {
        return
      }
      leftMs += slowestTransferMs(value.type === 'frames' ? value.bytes.length : 0) - (clock.nowMs() - askedMs)
      if (leftMs < 0) {
        throw new DeadlineError(`${peer} sends segment ${segment} too slowly`)
      }
      yield value
    }
  } finally {
    limit.abort(new DeadlineError(`the copy of segment ${segment} is over`))
    limit.release()
    await events.return?.()
  }
}

/**
 * The beginning of a copy: the segment's descriptor, proven by the previous seal, and the certificate of its own seal.
 */
export type CopiedHead = Extract<CopyEvent, { type: 'segment' }> & { readonly header: SegmentHeader }

/**
 * Verifies a copy's first event, including both certificates. Nothing of it may be saved before: the open proof of a
 * segment counts as this node's own knowledge of the previous one.
 *
 * @throws {UnknownSegmentError} if the previous segment is unknown; {@link BrokenChainError} {@link
 * InvalidDescriptorError} `InvalidCertificateError` naming the invalid part
 */
export async function copiedHead (
  peer: string,
  { stream, segment }: { stream: StreamId, segment: SegmentId },
  first: IteratorResult<CopyEvent>,
  context: OpenProofContext
): Promise<CopiedHead> {
  if (first.done === true || first.value.type !== 'segment') {
    throw new BrokenChainError(`${peer} does not say what segment ${segment} is`, 0)
  }

  const { openProof, descriptorBytes, certificate } = first.value
  const header = await verifyOpenProof({ segment, openProof }, context)
  if (header.stream !== stream || !bytesEqual(header.descriptorBytes, descriptorBytes)) {
    throw new InvalidDescriptorError(`${peer} has another descriptor of segment ${segment} than its open proof`)
  }
  await checkCertificate(certificate, {
    stream,
    segment,
    descriptor: header.descriptor,
    certificateVerifier: context.certificateVerifier
  })

  return { ...first.value, header }
}

export interface Pace {
  /** limits the bytes per second of all copies together */
  readonly limiter: RateLimiter
  readonly clock: Clock
  readonly signal: AbortSignal
}

/** Yields the same events, at the allowed rate. */
export async function* paced (
  events: AsyncIterable<CopyEvent>,
  { limiter, clock, signal }: Pace
): AsyncIterable<CopyEvent> {
  for await (const event of events) {
    yield event
    if (event.type === 'frames' && limiter.use('', unpackedBytesOf(event.bytes)) < 0) {
      await clock.delay(limiter.backInMs(''), signal)
    }
  }
}
