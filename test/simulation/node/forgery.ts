/**
 * What a member can sign that lies: a segment of a stream, on one that it made up, with itself as all of its shards.
 */
import {
  BlockKind,
  claimBytes,
  encodeDescriptor,
  encodeSeal,
  fillFrame,
  FrameBuilder,
  HashTree,
  hashToId,
  idToHash,
  SealReason
} from '../../../src/chain/index.js'
import { signerOf } from './keys.js'
import type { DescribedSegment, Descriptor, SegmentId, Shard, StreamId } from '../../../src/chain/index.js'
import type { OpenRequest } from '../../../src/protocols/open/service.js'

/** beyond whatever the stream has */
const NUMBER = 1_000
const HEIGHT = 1_000_000

export interface Forgery {
  readonly request: OpenRequest
  /** the previous segment, as the request claims it */
  readonly before: DescribedSegment
}

/** @param like - a descriptor of the stream, for its settings @param to - another node that must open it */
export async function forgeSegment (stream: StreamId, like: Descriptor, liar: Shard, to: Shard): Promise<Forgery> {
  const made = { ...like, streamId: stream, firstEpoch: 1, master: 0 }
  const madeUp: Descriptor = { ...made, number: NUMBER, predecessor: stream, baseHeight: HEIGHT, shards: [liar] }
  const segment = hashToId(idToHash(stream).map(byte => byte ^ 1)) as SegmentId
  const next: Descriptor = {
    ...made,
    number: NUMBER + 1,
    predecessor: segment,
    baseHeight: HEIGHT + 1,
    shards: [liar, to]
  }
  const builder = new FrameBuilder({ kind: BlockKind.seal })
  builder.add(encodeSeal({ reason: SealReason.full, successorBytes: encodeDescriptor(next) }))
  const frame = builder.finish()
  fillFrame(frame, { height: HEIGHT, timestamp: like.baseTimestamp, prevHash: idToHash(segment) })

  const claim = {
    stream,
    segment,
    epoch: 1,
    end: frame.end,
    hash: Uint8Array.from(frame.lastHash),
    root: new HashTree().root()
  }
  const signature = await signerOf(liar.peerId).sign(claimBytes(claim, liar.incarnation))
  const certificate = { ...claim, signatures: [{ peerId: liar.peerId, incarnation: liar.incarnation, signature }] }
  const descriptorBytes = encodeDescriptor(madeUp)

  return {
    request: {
      segment: hashToId(frame.lastHash),
      openProof: { sealFrame: Uint8Array.from(frame.bytes), certificate, producersFrames: [] }
    },
    before: { stream, segment, descriptor: madeUp, descriptorBytes }
  }
}
