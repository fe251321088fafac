/** The first descriptor of a stream, whose hash is the stream's id. */
import { InvalidDescriptorError } from '../base/errors.js'
import { concat, fromHex, fromText, toHex } from './bytes.js'
import { decoded, integer } from './decoding.js'
import { decodeDescriptor, encodeDescriptor } from './descriptor.js'
import { hashToId, idToHash, isPeerId } from './ids.js'
import { isNodeName } from './node-name.js'
import { Genesis as PbGenesis } from './pb/descriptor.pb.js'
import { PEERS_MAX } from './settings.js'
import { sha256 } from './sha256.js'
import type { Descriptor } from './descriptor.js'
import type { StreamId } from './ids.js'
import type { Timestamp } from './numbers.js'
import type { Founding as PbFounding } from './pb/descriptor.pb.js'

/** bytes of a genesis' nonce */
export const NONCE_BYTES = 16

const GENESIS_DOMAIN = fromText('catenary/genesis/1')

/** The permissions in a new cluster before its catalog changes them. */
export interface Founding {
  /** peer ids with all permissions */
  readonly operators: readonly string[]
  /** true if everyone has all permissions except `operate` */
  readonly open: boolean
  /** peer id of a key whose owner may admit nodes @default none */
  readonly joinKey?: string
  /** names of the nodes, in the order of the catalog's writers @default node-1, node-2 and so on */
  readonly names?: readonly string[]
}

export interface Genesis {
  readonly descriptor: Descriptor
  readonly descriptorBytes: Uint8Array
  /** peer id of the client that created the stream */
  readonly creator: string
  /** hex; a retry of the same call uses the same nonce */
  readonly nonce: string
  readonly createdAt: Timestamp
  /** only in the genesis of a cluster's catalog; older ones lack it */
  readonly founding?: Founding
  /**
   * the stream that this one continues with the blocks that were recovered, after most shards of its last segment were
   * lost permanently
   */
  readonly ancestor?: StreamId
}

/** Returns the id of the stream that begins with this genesis, which is also the id of its segment 0. */
export function streamIdOf (genesisBytes: Uint8Array): StreamId {
  return hashToId(sha256(concat([GENESIS_DOMAIN, genesisBytes])))
}

/** @throws {InvalidDescriptorError} naming the invalid field */
export function encodeGenesis (genesis: Omit<Genesis, 'descriptorBytes'>): Uint8Array {
  checkGenesis(genesis)

  return PbGenesis.encode({
    descriptor: encodeDescriptor(genesis.descriptor),
    creator: genesis.creator,
    nonce: fromHex(genesis.nonce),
    createdAt: BigInt(genesis.createdAt),
    founding: genesis.founding == null
      ? undefined
      : {
        operators: [...genesis.founding.operators],
        open: genesis.founding.open,
        joinKey: genesis.founding.joinKey ?? '',
        names: [...genesis.founding.names ?? []]
      },
    ancestor: genesis.ancestor == null ? new Uint8Array(0) : idToHash(genesis.ancestor)
  })
}

/** @throws {InvalidDescriptorError} */
export function decodeGenesis (bytes: Uint8Array): Genesis {
  const pb = decoded(() => PbGenesis.decode(bytes))
  const genesis = {
    descriptor: decodeDescriptor(pb.descriptor),
    descriptorBytes: pb.descriptor,
    creator: pb.creator,
    nonce: toHex(pb.nonce),
    createdAt: integer(pb.createdAt, 'created at'),
    ...(pb.founding == null ? {} : { founding: foundingOf(pb.founding) }),
    ...(pb.ancestor.length === 0 ? {} : { ancestor: decoded(() => hashToId(pb.ancestor)) })
  }
  checkGenesis(genesis)

  return genesis
}

function foundingOf ({ operators, open, joinKey, names }: PbFounding): Founding {
  return { operators, open, ...(joinKey === '' ? {} : { joinKey }), ...(names.length === 0 ? {} : { names }) }
}

function checkGenesis ({ descriptor, creator, nonce, createdAt, founding }: Omit<Genesis, 'descriptorBytes'>): void {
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
