/** The first descriptor of a stream, whose hash is the stream's id. */
import { InvalidDescriptorError } from '../../base/errors.js'
import { concat, fromText } from '../bytes.js'
import { decoded } from './decoding.js'
import { decodeDescriptor, encodeDescriptor } from './descriptor.js'
import { hashToId, isPeerId } from '../ids.js'
import { isNodeName } from '../node-name.js'
import { Genesis as PbGenesis } from '../pb/descriptor.pb.js'
import { PEERS_MAX } from './settings.js'
import { sha256 } from '../platform/sha256.js'
import { kindOf } from '../stream-kinds.js'
import type { Descriptor } from './descriptor.js'
import type { StreamId } from '../ids.js'

export type { Founding } from '../pb/descriptor.pb.js'

/** bytes of a genesis' nonce */
export const NONCE_BYTES = 16

const GENESIS_DOMAIN = fromText('catenary/genesis/1')

/** The first descriptor of a stream, whose hash is the stream's id. */
export interface Genesis extends PbGenesis {
  readonly descriptor: Descriptor
}

/** Returns the id of the stream that begins with this genesis, which is also the id of its segment 0. */
export function streamIdOf (genesisBytes: Uint8Array): StreamId {
  return hashToId(sha256(concat([GENESIS_DOMAIN, genesisBytes])))
}

/** @throws {InvalidDescriptorError} naming the invalid field */
export function encodeGenesis (genesis: Omit<Genesis, 'descriptorBytes'>): Uint8Array {
  checkGenesis(genesis)

  return PbGenesis.encode({ ...genesis, descriptorBytes: encodeDescriptor(genesis.descriptor) })
}

/** @throws {InvalidDescriptorError} */
export function decodeGenesis (bytes: Uint8Array): Genesis {
  const pb = decoded(() => PbGenesis.decode(bytes))
  const genesis = { descriptor: decodeDescriptor(pb.descriptorBytes), ...pb }
  checkGenesis(genesis)

  return genesis
}

function checkGenesis (genesis: Omit<Genesis, 'descriptorBytes'>): void {
  const { descriptor, creator, nonce, createdAt, founding, partitionOf } = genesis
  if ((partitionOf != null) !== (descriptor.settings.partition ?? 0) > 0) {
    throw new InvalidDescriptorError(
      'the id of partition 0 belongs to the genesis of every later partition, and no other'
    )
  }
  if ((genesis.companionOf != null) !== (kindOf(descriptor.settings.name).holds === 'survivors')) {
    throw new InvalidDescriptorError(
      'the id of a compacted stream belongs to the genesis of its companion, and no other'
    )
  }
  if (descriptor.number !== 0) {
    throw new InvalidDescriptorError(`a genesis describes segment 0, not ${descriptor.number}`)
  }
  if (!isPeerId(creator)) {
    throw new InvalidDescriptorError(`creator ${creator} is not an Ed25519 peer id`)
  }
  if (!/^[0-9a-f]*$/.test(nonce) || nonce.length !== 2 * NONCE_BYTES) {
    throw new InvalidDescriptorError(`nonce ${nonce} has not ${NONCE_BYTES} bytes`)
  }
  if (!Number.isSafeInteger(createdAt) || createdAt < 0) {
    throw new InvalidDescriptorError(`created at ${createdAt} is not a safe integer`)
  }
  if (founding?.joinKey != null && !isPeerId(founding.joinKey)) {
    throw new InvalidDescriptorError(`the join key ${founding.joinKey} is not an Ed25519 peer id`)
  }
  const { names } = founding ?? {}
  if (
    names != null &&
    (names.length !== descriptor.settings.writers.length || new Set(names.filter(isNodeName)).size !== names.length)
  ) {
    throw new InvalidDescriptorError('the founders must each have a valid name of their own')
  }
  const wrong = founding?.operators.find(peer => !isPeerId(peer))
  if (founding != null && (wrong != null || founding.operators.length < 1 || founding.operators.length > PEERS_MAX)) {
    throw new InvalidDescriptorError(
      `the operators are not 1 to ${PEERS_MAX} peer ids${wrong == null ? '' : `: ${wrong} isn't one`}`
    )
  }
}
