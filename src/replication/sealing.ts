/** Sealing: the producers' blocks, then the seal, which names the successor (rules 6, 7 and 9). */
import {
  BlockKind,
  decodeDescriptor,
  decodeProducers,
  decodeSeal,
  encodeDescriptor,
  encodeSeal,
  firstKeptBy,
  FRAME_HEADER_BYTES,
  NODE_ZONE_BYTES_MAX,
  OWN_ID,
  SealReason,
  SHARD_BYTES_MAX,
  SHARDS_MAX,
  totalsAfter
} from '../chain/index.js'
import { invariant } from '../base/errors.js'
import { appendFrame } from './outbox.js'
import { isSealAppended } from './shard-state.js'
import {
  controlFrame,
  dataEndAt,
  missingProducers,
  PRODUCER_ENTRY_BYTES,
  PRODUCERS_FRAME_BYTES,
  producersHashOf
} from '../chain/log/control-frames.js'
import type { Descriptor, FirstKept, Frame, Height, ProducerEntry, Seal, SegmentId, Timestamp } from '../chain/index.js'
import type { ShardState } from './shard-state.js'
import type { SealRequest, SuccessorPlan } from './types.js'

/**
 * how many bytes longer a successor's descriptor may be than this one's: it may have other shards, larger numbers, and
 * ids that segment 0 lacks
 */
const DESCRIPTOR_GROWTH_BYTES = SHARDS_MAX * SHARD_BYTES_MAX + 256
/**
 * most bytes of other recovery keys, and of what a recovery adds to a seal besides the signatures of its receipt. A
 * seal's votes and its new generation are smaller, and a request fits with what the shards leave of their bytes
 */
const RECOVERY_BYTES = 576
/** most bytes of a signature in a receipt */
const SIGNATURE_ENTRY_BYTES = 144

/** Returns the most bytes that producers' blocks and seal take, also if the seal is a recovery's. */
export function sealBytes (
  descriptorBytes: number,
  shards: number,
  producers: number,
  producersPerBlock: number
): number {
  const blocks = Math.ceil(producers / producersPerBlock)

  return producers * PRODUCER_ENTRY_BYTES + blocks * PRODUCERS_FRAME_BYTES + FRAME_HEADER_BYTES + descriptorBytes +
    DESCRIPTOR_GROWTH_BYTES + RECOVERY_BYTES + shards * SIGNATURE_ENTRY_BYTES
}

/**
 * Appends the missing producers' blocks, and the seal. Does nothing if this shard isn't master or the seal is already
 * appended.
 */
export function seal (state: ShardState, request: SealRequest): void {
  if (state.role !== 'master' || isSealAppended(state)) {
    return
  }

  const draft = draftSeal(state, request)
  for (const data of missingProducers(state.log, state.producers, state.settings.limits.producersPerBlock)) {
    appendControl(state, BlockKind.producers, data, request.now)
  }
  const data = encodeSeal({ ...draft, producersHash: producersHashOf(state.log), votes: request.votes })
  appendControl(state, BlockKind.seal, data, request.now)
}

/** Returns the seal that `seal` appends as long as the log and the epoch don't change, for the shards to vote on. */
export function draftSeal (state: ShardState, { reason, successor: plan, request, now }: SealRequest): Seal {
  if (plan == null) {
    return { reason, request }
  }
  const { log, producers, settings } = state
  const missing = missingProducers(log, producers, settings.limits.producersPerBlock)
  const endOfData = dataEndAt(log, log.rows)
  const successorBytes = encodeDescriptor(successorOf(state, plan, {
    timestamp: Math.max(now, log.lastTimestamp),
    endOfData,
    baseHeight: log.end + missing.length + 1,
    bytes: missing.reduce((sum, data) => sum + controlFrame(log, BlockKind.producers, data, now).length, log.bytes),
    reason,
    isRequested: request != null
  }))
  const successor = decodeDescriptor(successorBytes)
  // once the segment is trimmed, its seal alone must show where its data has ended
  const isDataEndStated = successor.firstKept?.id === OWN_ID || successor.baseHeight - endOfData > 2

  return {
    reason,
    successor,
    successorBytes,
    request,
    dataEnd: isDataEndStated ? endOfData : undefined
  }
}

function appendControl (state: ShardState, kind: BlockKind, data: Uint8Array, now: Timestamp): void {
  const { log, settings } = state
  const frame = controlFrame(log, kind, data, now)
  invariant(
    log.bytes + frame.length <= settings.roomBytes,
    () =>
      `no room for a block of kind ${kind}: ${log.bytes} of ${settings.roomBytes} bytes are taken, and it has ${frame.length}`
  )
  appendFrame(state, frame)
}

function successorOf (
  { settings, hard }: ShardState,
  plan: SuccessorPlan,
  { timestamp, endOfData, baseHeight, bytes, reason, isRequested }: {
    readonly timestamp: Timestamp,
    readonly endOfData: Height,
    readonly baseHeight: Height,
    readonly bytes: number,
    readonly reason: SealReason,
    readonly isRequested: boolean
  }
): Descriptor {
  const { descriptor, stream, segment } = settings
  // a trim removes the generation, which is older than all segments, and wins over a new one
  const generation = plan.firstKept == null ? plan.generation : undefined
  const kept = plan.firstKept == null ? descriptor.compacted : undefined
  for (const { zone } of plan.shards) {
    invariant(
      Buffer.byteLength(zone) <= NODE_ZONE_BYTES_MAX,
      () => `zone ${zone} has more than ${NODE_ZONE_BYTES_MAX} bytes`
    )
  }

  return {
    streamId: stream,
    number: descriptor.number + 1,
    predecessor: segment,
    baseHeight,
    baseTimestamp: timestamp,
    ...totalsAfter(descriptor, bytes, reason === SealReason.full),
    firstEpoch: hard.epoch + 1,
    capacity: plan.capacity,
    shards: plan.shards,
    master: plan.master,
    settings: plan.settings ?? descriptor.settings,
    firstKept: generation?.horizon ?? firstKeptAfter(descriptor, segment, plan, { baseHeight, endOfData }),
    compacted: generation == null ? kept : { ...generation.compacted, time: timestamp },
    recoveryKeys: plan.recoveryKeys ?? descriptor.recoveryKeys,
    lastRecovery: descriptor.lastRecovery,
    requestsFrom: isRequested ? descriptor.number + 1 : descriptor.requestsFrom
  }
}

/** Blocks appended after the decision to trim are kept. */
function firstKeptAfter (
  descriptor: Descriptor,
  segment: SegmentId,
  { firstKept }: SuccessorPlan,
  { baseHeight, endOfData }: { readonly baseHeight: Height, readonly endOfData: Height }
): FirstKept | undefined {
  if (firstKept == null || !('allBefore' in firstKept)) {
    return firstKept ?? firstKeptBy(descriptor, segment)
  }
  if (endOfData <= firstKept.allBefore) {
    return { number: descriptor.number + 1, id: OWN_ID, height: baseHeight }
  }

  return descriptor.number === 0 ? undefined : { number: descriptor.number, id: segment, height: descriptor.baseHeight }
}

/** Decodes a seal together with the producers that it hands over, from the last frames of a log. */
export function readSeal (
  sealFrame: Frame,
  producerFrames: readonly Frame[]
): { seal: ReturnType<typeof decodeSeal>, producers: ProducerEntry[] } {
  const [data] = sealFrame.data()
  const producers = producerFrames.flatMap(frame => decodeProducers([...frame.data()][0] as Uint8Array).producers)

  return { seal: decodeSeal(data as Uint8Array), producers }
}
