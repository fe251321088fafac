/** Ends a segment whose shards are gone: builds what its master would have appended, signed by a recovery key. */
import {
  BlockKind,
  encodeDescriptor,
  encodeSeal,
  firstKeptBy,
  follows,
  HashTree,
  hashToId,
  idToHash,
  recoveryOf,
  SealReason,
  signRecovery,
  soleFrame,
  totalsAfter,
  verifyFrame
} from '../index.js'
import { BrokenChainError, InvalidArgumentError, InvalidCertificateError } from '../../base/errors.js'
import { LogTable } from './log-table.js'
import { ProducersTable } from './producers-table.js'
import {
  controlFrame,
  missingProducers,
  PRODUCERS_PER_BLOCK,
  producersHashOf,
  producersLimit
} from './control-frames.js'
import type {
  CertifiedSeal,
  DescribedSegment,
  Descriptor,
  Epoch,
  Frame,
  Height,
  ProducerEntry,
  Receipt,
  Recovery,
  Settings,
  Signer,
  Timestamp
} from '../index.js'
import type { RecordedRun } from '../pb/descriptor.pb.js'

/** heights that every gap has in addition, for bursts and for clocks that differ */
const GAP_MIN = 1e9
/** a successor begins at most here, so that its heights remain safe integers */
const BASE_HEIGHT_MAX = 2 ** 52

export interface RemainingLog {
  /** the stream's last segment, proven from its genesis */
  readonly segment: Omit<DescribedSegment, 'descriptorBytes'>
  /** the producers that the previous segment has handed over */
  readonly producers: readonly ProducerEntry[]
  /** the segment's remaining frames, from its first one. A seal at their end has no certificate, and is dropped */
  readonly frames: Iterable<Frame> | AsyncIterable<Frame>
}

/** The segment with which a stream continues after its recovery. */
export interface RecoveryPlan extends Pick<Descriptor, 'shards' | 'master' | 'capacity'> {
  /** the stream's settings starting at that segment @default unchanged */
  readonly settings?: Settings
  /** the keys that may recover that segment @default unchanged */
  readonly recoveryKeys?: readonly string[]
}

export interface RecoveryRequest extends RemainingLog {
  /** the time in the stream's genesis */
  readonly createdAt: Timestamp
  /** the shards' last receipt, whose signatures the caller has verified */
  readonly receipt?: Receipt | undefined
  /** the highest epoch that a remaining shard knows @default the receipt's, or the segment's first */
  readonly epoch?: Epoch | undefined
  readonly successor: RecoveryPlan
  /** only in a catalog: peer id of the new join secret's key */
  readonly joinKey?: string | undefined
  /** only in a catalog: the level to which the recovery raises the cluster @default it stays */
  readonly level?: number | undefined
  /** only in a catalog: the run from which its streams have to be restored */
  readonly run?: RecordedRun | undefined
  /** the stream's last recovery, which the remaining log may precede @default none */
  readonly earlier?: Pick<Recovery, 'resumeAt' | 'timestamp'> | undefined
  /** heights to add to the gap @default 0 */
  readonly skip?: number | undefined
  readonly now: Timestamp
  /** one of the segment's recovery keys */
  readonly signer: Signer
  /** allows a signer that the segment doesn't name, which only verifiers that trust it accept @default false */
  readonly isNewKey?: boolean | undefined
}

export interface RecoveredSegment {
  readonly recovery: Recovery
  /** the frames that follow the cut: the missing producers' blocks, then the seal */
  readonly frames: readonly Frame[]
  /** all producers' frames before the seal, for the successor's open proof */
  readonly producersFrames: readonly Uint8Array[]
  readonly seal: CertifiedSeal
  readonly successor: DescribedSegment
}

/**
 * Verifies the remaining frames of a segment, and returns its signed recovery. The same request always gives the same
 * result. Nothing is signed if it throws.
 *
 * @throws {InvalidArgumentError} if the segment doesn't name the key, the clock is before the last block's time, or the
 *   heights would get too large
 * @throws {BrokenChainError} if the frames aren't a chain from the segment's start
 * @throws {InvalidCertificateError} if the receipt isn't one of these frames
 */
export async function sealByRecovery (request: RecoveryRequest): Promise<RecoveredSegment> {
  const { segment: { stream, segment, descriptor }, receipt, joinKey, level, run, now, signer } = request
  checkSigner(request)
  const remains = await Remains.read(request)
  const { log } = remains
  if (receipt != null && !remains.holds(receipt)) {
    throw new InvalidCertificateError(
      `the receipt below height ${receipt.end} is not of the remaining records, which end at ${log.end}`
    )
  }

  const cut = log.end
  const baseHeight = heightAfterGap(request, log)
  const frames = remains.addProducers(now)
  const epoch = Math.max(request.epoch ?? 0, receipt?.epoch ?? 0, descriptor.firstEpoch)
  const successor = successorOf(request, { baseHeight, gap: baseHeight - (log.end + 1), epoch, bytes: log.bytes })
  const successorBytes = encodeDescriptor(successor)
  const frame = remains.push(controlFrame(
    log,
    BlockKind.seal,
    encodeSeal({
      reason: SealReason.recovered,
      successorBytes,
      producersHash: producersHashOf(log),
      recovery: { signer: signer.peerId, cut, receipt, joinKey, level, run }
    }),
    now
  ))
  const claim = { stream, segment, epoch, end: log.end, hash: log.copyHash(log.rows), root: remains.tree.root() }
  const seal = { frameBytes: frame.bytes, certificate: await signRecovery(claim, signer) }

  return {
    recovery: recoveryOf(seal)!,
    frames: [...frames, frame],
    producersFrames: remains.producersFrames,
    seal,
    successor: { stream, segment: hashToId(frame.lastHash), descriptor: successor, descriptorBytes: successorBytes }
  }
}

/**
 * Returns the frames that follow the cut of a recovery that is signed already, the last one being its seal. Undefined
 * if the log doesn't have exactly the blocks below the cut; what it has beyond the cut is ignored.
 *
 * @throws {BrokenChainError} if the frames aren't a chain from the segment's start
 */
export async function framesAfterCut (log: RemainingLog, seal: CertifiedSeal): Promise<Frame[] | undefined> {
  const { cut, timestamp } = recoveryOf(seal)!
  const remains = await Remains.read(log, cut)
  if (remains.log.end !== cut) {
    return undefined
  }
  const frames = remains.addProducers(timestamp)
  const sealFrame = soleFrame(seal.frameBytes, BlockKind.seal)

  return remains.whyNotNext(sealFrame) == null ? [...frames, sealFrame] : undefined
}

/** The verified frames of a segment that has no certified seal. */
export class Remains {
  readonly log: LogTable
  readonly tree = new HashTree()
  /** the producers' frames at the end of the log */
  producersFrames: Uint8Array[] = []
  readonly #of: RemainingLog

  private constructor (of: RemainingLog) {
    const { segment, descriptor } = of.segment
    this.#of = of
    this.log = new LogTable(descriptor.baseHeight, idToHash(segment), descriptor.baseTimestamp)
  }

  /**
   * Reads the frames that begin below a height.
   *
   * @throws {BrokenChainError} if they aren't a chain from the segment's start
   */
  static async read (of: RemainingLog, below: Height = Infinity): Promise<Remains> {
    const remains = new Remains(of)
    for await (const frame of of.frames) {
      if (frame.height >= below) {
        break
      }
      const reason = remains.whyNotNext(frame)
      if (reason != null || !verifyFrame(frame)) {
        throw new BrokenChainError(reason ?? 'the hashes do not end in lastHash', frame.height)
      }
      if (frame.kind !== BlockKind.seal) {
        remains.push(frame)
      }
    }

    return remains
  }

  /** Returns true if the log has the blocks that a receipt covers. */
  holds ({ segment, end, hash }: Receipt): boolean {
    return segment === this.#of.segment.segment && this.log.rows > 0 && this.log.holds(end, hash)
  }

  whyNotNext (frame: Frame): string | undefined {
    const { log } = this

    return follows(frame, log.end, log.hashTo(log.rows), log.lastTimestamp)
  }

  push (frame: Frame): Frame {
    this.log.push(frame)
    this.tree.append(frame.leaves!)
    if (frame.kind !== BlockKind.seal) {
      this.producersFrames = frame.kind === BlockKind.producers
        ? [...this.producersFrames, Uint8Array.from(frame.bytes)]
        : []
    }

    return frame
  }

  /** Appends the producers' blocks that must precede a seal, as a master would, and returns them. */
  addProducers (now: Timestamp): Frame[] {
    const limit = producersLimit(this.#of.segment.descriptor.capacity, PRODUCERS_PER_BLOCK)
    const producers = new ProducersTable(this.#of.producers, limit)
    producers.follow(this.log)

    return missingProducers(this.log, producers, PRODUCERS_PER_BLOCK).map(data =>
      this.push(controlFrame(this.log, BlockKind.producers, data, now))
    )
  }
}

/** @throws {InvalidArgumentError} if the segment doesn't name the key */
export function checkSigner (
  { segment: { descriptor: { recoveryKeys = [], settings } }, signer, isNewKey }: Pick<
    RecoveryRequest,
    'segment' | 'signer' | 'isNewKey'
  >
): void {
  if (isNewKey !== true && !recoveryKeys.includes(signer.peerId)) {
    throw new InvalidArgumentError(
      `Key ${signer.peerId} can't recover ${settings.name}. Use one of its recovery keys: ${recoveryKeys.join(', ')}`
    )
  }
}

/**
 * Returns the successor's first height, which is above the stream's age in microseconds. So it is above every lost
 * block, and above any earlier recovery from another backup, if fewer than a million blocks were written per second.
 */
function heightAfterGap (request: RecoveryRequest, log: LogTable): Height {
  const { segment: { stream }, createdAt, earlier, now, skip = 0 } = request
  const { end, lastTimestamp } = log
  if (now < lastTimestamp) {
    throw new InvalidArgumentError(
      `Stream ${stream} can't be recovered: its last record is from ${
        new Date(lastTimestamp / 1000).toISOString()
      }, which is in the future. Correct this machine's clock`
    )
  }
  // the gaps of several recoveries add up, and an older backup doesn't show them
  const used = earlier == null ? 0 : earlier.resumeAt + (now - earlier.timestamp)
  const height = Math.max(Math.max(end, lastTimestamp - createdAt) + (now - lastTimestamp) + GAP_MIN, used) + skip
  if (!Number.isSafeInteger(skip) || skip < 0 || height > BASE_HEIGHT_MAX) {
    throw new InvalidArgumentError(
      `Stream ${stream} can't continue at height ${height}: the limit is ${BASE_HEIGHT_MAX}. Check this machine's clock, and the number of heights to skip (${skip})`
    )
  }

  return height
}

function successorOf (
  { segment: { stream, segment, descriptor }, successor: plan, now }: RecoveryRequest,
  { baseHeight, gap, epoch, bytes }: {
    readonly baseHeight: Height,
    readonly gap: number,
    readonly epoch: Epoch,
    readonly bytes: number
  }
): Descriptor {
  const number = descriptor.number + 1

  return {
    streamId: stream,
    number,
    predecessor: segment,
    baseHeight,
    baseTimestamp: now,
    ...totalsAfter(descriptor, bytes, false),
    firstEpoch: epoch + 1,
    capacity: plan.capacity,
    shards: plan.shards,
    master: plan.master,
    settings: plan.settings ?? descriptor.settings,
    firstKept: firstKeptBy(descriptor, segment),
    compacted: descriptor.compacted,
    recoveryKeys: plan.recoveryKeys ?? descriptor.recoveryKeys,
    lastRecovery: { number, gaps: (descriptor.lastRecovery?.gaps ?? 0) + gap }
  }
}
