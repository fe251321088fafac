/** The seal: the data of a segment's last block. */
import { InvalidDescriptorError } from '../../base/errors.js'
import { bytesEqual } from '../bytes.js'
import { decoded } from './decoding.js'
import { decodeDescriptor } from './descriptor.js'
import { isPeerId } from '../ids.js'
import { Seal as PbSeal } from '../pb/descriptor.pb.js'
import { needsLevel, strictly } from '../../base/level.js'
import type { Descriptor } from './descriptor.js'
import type { Frame } from '../frames/frame.js'
import type { Height } from '../numbers.js'
import type { SealRecovery, Signature } from '../pb/descriptor.pb.js'

export type { SealRecovery }

export enum SealReason {
  full = 1,
  moved = 2,
  settings = 3,
  locked = 4,
  trimmed = 5,
  erased = 6,
  recovered = 7,
  partitions = 8,
  memory = 9,
  /** so that the segment can be compacted, or a generation begins with the next one */
  compacting = 10,
  compacted = 11,
  /** so that its blocks can be uploaded to the archive */
  archiving = 12
}

/** The last reason of each level that adds any. A new reason gets the next number. */
const LAST_REASONS: ReadonlyArray<{ level: number, last: SealReason }> = [{ level: 1, last: SealReason.archiving }]

export interface Seal {
  readonly reason: SealReason
  /** undefined: the stream ends here permanently */
  readonly successor?: Descriptor
  readonly successorBytes?: Uint8Array
  /** hash of the last block of kind producers, undefined if there is none */
  readonly producersHash?: Uint8Array
  /** present if, and only if, the reason is `recovered` */
  readonly recovery?: SealRecovery
  /** present if the seal changes the stream */
  readonly votes?: readonly Signature[]
  /** an admin's signed request for the change */
  readonly request?: Uint8Array
  /** only control blocks are at this height or above; set if the seal trims its segment, or follows several of them */
  readonly dataEnd?: Height
}

/** Uses the successor's committed bytes unchanged. */
export function encodeSeal (seal: Omit<Seal, 'successor'>): Uint8Array {
  return PbSeal.encode(seal)
}

/** Decodes the only block of a seal's frame. @throws {InvalidDescriptorError} */
export function decodeSealFrame (frame: Frame): Seal {
  return decodeSeal([...frame.data()][0]!)
}

/** Returns a height from which on the segment with this seal has only control blocks. */
export function dataEndOfSeal (frame: Frame): Height {
  const { dataEnd, producersHash, recovery } = decodeSealFrame(frame)
  const followsProducers = producersHash != null && bytesEqual(producersHash, frame.prevHash)

  return recovery?.cut ?? dataEnd ?? frame.height - Number(followsProducers)
}

/** @throws {InvalidDescriptorError} {@link UpgradeNeededError} if it has an unknown field or reason */
export function decodeSeal (bytes: Uint8Array): Seal {
  const pb = decoded(() => PbSeal.decode(bytes))
  if (pb.reason < SealReason.full) {
    throw new InvalidDescriptorError('a seal has no reason')
  }
  const level = LAST_REASONS.find(({ last }) => pb.reason <= last)?.level ?? Infinity
  strictly(() => needsLevel(`the seal reason ${SealReason[pb.reason] ?? pb.reason}`, level))
  if ((pb.reason === SealReason.locked) !== (pb.successorBytes == null)) {
    throw new InvalidDescriptorError('a seal has no successor if, and only if, it locks the stream')
  }
  if ((pb.reason === SealReason.recovered) !== (pb.recovery != null)) {
    throw new InvalidDescriptorError('a seal describes a recovery if, and only if, that is its reason')
  }
  const wrong = [pb.recovery?.signer, pb.recovery?.joinKey].find(key => key != null && !isPeerId(key))
  if (wrong != null) {
    throw new InvalidDescriptorError(`the recovery's key ${wrong} is not an Ed25519 peer id`)
  }

  return { ...pb, successor: pb.successorBytes && decodeDescriptor(pb.successorBytes) }
}
