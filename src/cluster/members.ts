/** The text format of a cluster's members, with validation of every field. */
import { multiaddr } from '@multiformats/multiaddr'
import { toString as bytesToString } from 'uint8arrays/to-string'
import {
  decodeGenesis,
  isIncarnation,
  isPeerId,
  NODE_ZONE_BYTES_MAX,
  PEERS_MAX,
  readCheckpoint,
  streamIdOf
} from '../chain/index.js'
import { InvalidArgumentError } from '../base/errors.js'
import { ADDRESS_LENGTH_MAX, ADDRESSES_MAX } from './state/members-state.js'
import { CELLS_MAX } from '../base/members.js'
import type { Member } from '../base/members.js'
import type { Checkpoint, Genesis, Height, StreamId } from '../chain/index.js'

/** maximum size of a cluster file: enough for hundreds of nodes */
export const FILE_BYTES_MAX = 1024 * 1024
/** code of `/p2p` in a multiaddr */
const P2P_CODE = 421

/** A node in the cluster file. Nodes without a zone share one. */
export type ClusterNode = Member

export interface ClusterFile {
  /** id of the cluster, which is that of its catalog */
  readonly cluster: StreamId
  /** the catalog's genesis, whose hash is the id */
  readonly genesisBytes: Uint8Array
  readonly genesis: Genesis
  readonly nodes: readonly ClusterNode[]
  /**
   * the file was written by a node that joined: the other nodes' addresses may be old, and the genesis' copies may have
   * left
   */
  readonly isJoined?: true
  /** height of the catalog entry that admitted the node: the file has the members of that height or a later one */
  readonly asOf?: Height
  /**
   * A segment of the catalog, from the ticket or the restore: removed nodes could present a different history. The node
   * accepts only those recoveries of the catalog that precede it.
   */
  readonly checkpoint?: Checkpoint
  /** peer id of the key of the join secret that a restore has set; it replaces the one in the genesis */
  readonly joinKey?: string
  /** peer ids of keys whose recoveries the node accepts although the chain doesn't name them, as in a drill */
  readonly trustKeys?: readonly string[]
}

/**
 * Returns the addresses to listen on, without the peer id. A host name may resolve to an address that isn't the
 * machine's own, so the node then listens on all interfaces.
 */
export function listenAddresses ({ addresses }: ClusterNode): string[] {
  return addresses.map(address => {
    const [host, transport] = multiaddr(address).getComponents()
    return host != null && host.name.startsWith('dns')
      ? `/${host.name === 'dns6' ? 'ip6/::' : 'ip4/0.0.0.0'}/${transport?.name}/${transport?.value}`
      : multiaddr(address).decapsulateCode(P2P_CODE).toString()
  })
}

/** Returns the addresses to announce: those in the cluster file if the node listens on all interfaces. */
export function announcedAddresses ({ addresses }: ClusterNode, listen: readonly string[]): readonly string[] {
  return listen.some(isEverywhere) ? addresses.filter(address => !isEverywhere(address)) : []
}

function isEverywhere (address: string): boolean {
  return /^\/(ip4\/0\.0\.0\.0|ip6\/(::|0:0:0:0:0:0:0:0))\//.test(address)
}

/** Formats a cluster file. */
export function formatCluster (file: ClusterFile): string {
  const { cluster, genesisBytes, nodes, isJoined: joined, asOf, checkpoint, joinKey, trustKeys } = file

  return `${
    JSON.stringify(
      {
        cluster,
        genesis: bytesToString(genesisBytes, 'base64pad'),
        joined,
        asOf,
        checkpoint,
        joinKey,
        trustKeys,
        nodes
      },
      undefined,
      2
    )
  }\n`
}

/** @throws {InvalidArgumentError} naming the invalid field */
export function parseCluster (text: string): ClusterFile {
  const { cluster, genesis: encoded, nodes: listed, joined, asOf, checkpoint, joinKey, trustKeys } = fieldsOf(
    json(text),
    'the file'
  )
  const genesisBytes = Buffer.from(textOf(encoded, 'genesis', FILE_BYTES_MAX), 'base64')
  if (streamIdOf(genesisBytes) !== cluster) {
    throw new InvalidArgumentError(`cluster: ${String(cluster)} is not the hash of genesis`)
  }

  const genesis = genesisOf(genesisBytes)
  if (!Array.isArray(listed) || listed.length < 1 || listed.length > PEERS_MAX) {
    throw new InvalidArgumentError(`nodes: not a list of 1 to ${PEERS_MAX}`)
  }

  if (asOf != null && !(Number.isSafeInteger(asOf) && (asOf as number) >= 0)) {
    throw new InvalidArgumentError(`asOf: invalid height ${JSON.stringify(asOf)}`)
  }

  const nodes = listed.map((node: unknown, index) => checkNode(node, `nodes[${index}]`, joined === true))
  if (new Set(nodes.map(node => node.peerId)).size !== nodes.length) {
    throw new InvalidArgumentError('nodes: a peer id is listed twice')
  }
  for (const { peerId, incarnation } of genesis.descriptor.shards) {
    if (joined !== true && !nodes.some(node => node.peerId === peerId && node.incarnation === incarnation)) {
      throw new InvalidArgumentError(`nodes: ${peerId} (${incarnation}), one of the first nodes, is not among them`)
    }
  }

  return {
    cluster: cluster as StreamId,
    genesisBytes,
    genesis,
    nodes,
    ...(joined === true ? { isJoined: joined } : {}),
    ...(asOf == null ? {} : { asOf: asOf as Height }),
    ...(checkpoint == null ? {} : { checkpoint: readCheckpoint(checkpoint, 'checkpoint') }),
    ...(joinKey == null ? {} : { joinKey: checkedPeerId(joinKey, 'joinKey') }),
    ...(trustKeys == null ? {} : { trustKeys: [trustKeys].flat().map(key => checkedPeerId(key, 'trustKeys')) })
  }
}

function checkedPeerId (value: unknown, where: string): string {
  const peerId = textOf(value, where)
  if (!isPeerId(peerId)) {
    throw new InvalidArgumentError(`${where}: ${JSON.stringify(peerId)} is not an Ed25519 peer id`)
  }

  return peerId
}

/**
 * @param isHint - the data directory's incarnation may be missing
 * @throws {InvalidArgumentError} naming the invalid field
 */
export function checkNode (node: unknown, where: string, isHint = false): ClusterNode {
  const fields = fieldsOf(node, where)
  const peerId = checkedPeerId(fields['peerId'], `${where}.peerId`)
  const incarnation = textOf(fields['incarnation'], `${where}.incarnation`)
  const zone = fields['zone'] == null ? '' : zoneOf(fields['zone'], `${where}.zone`)
  const { addresses } = fields
  if (!isIncarnation(incarnation) && !(isHint && incarnation === '')) {
    throw new InvalidArgumentError(`${where}.incarnation: ${JSON.stringify(incarnation)} is not 32 hex digits`)
  }
  if (!Array.isArray(addresses) || addresses.length < 1 || addresses.length > ADDRESSES_MAX) {
    throw new InvalidArgumentError(`${where}.addresses: not a list of 1 to ${ADDRESSES_MAX}`)
  }

  return {
    peerId,
    incarnation,
    zone,
    addresses: addresses.map((address: unknown, at) => withPeerId(address, peerId, `${where}.addresses[${at}]`)),
    ...checkedPlace(fields, where)
  }
}

function checkedPlace ({ host, cell }: Record<string, unknown>, where: string): Pick<Member, 'host' | 'cell'> {
  if (host == null && cell == null) {
    return {}
  }
  if (typeof cell !== 'number' || !Number.isInteger(cell) || cell < 1 || cell >= CELLS_MAX) {
    throw new InvalidArgumentError(`${where}.cell: not a number from 1 to ${CELLS_MAX - 1}`)
  }

  return { host: checkedPeerId(host, `${where}.host`), cell }
}

/** Validates a TCP address, and adds the peer id if it is missing. @throws {InvalidArgumentError} */
export function withPeerId (value: unknown, peerId: string, where: string): string {
  const text = textOf(value, where)
  let parts: Array<{ name: string, value?: string }>
  try {
    parts = multiaddr(text).getComponents()
  } catch (err) {
    throw new InvalidArgumentError(`${where}: ${JSON.stringify(text)} is not a multiaddr`, { cause: err })
  }

  const named = parts.find(part => part.name === 'p2p')
  if (!parts.some(part => part.name === 'tcp') || (named != null && named.value !== peerId)) {
    throw new InvalidArgumentError(`${where}: ${text} is not a TCP address of ${peerId}`)
  }

  return named == null ? `${text}/p2p/${peerId}` : text
}

function fieldsOf (value: unknown, where: string): Record<string, unknown> {
  if (typeof value !== 'object' || value == null || Array.isArray(value)) {
    throw new InvalidArgumentError(`${where}: not an object`)
  }

  return value as Record<string, unknown>
}

function textOf (value: unknown, where: string, lengthMax = ADDRESS_LENGTH_MAX): string {
  if (typeof value !== 'string' || value.length > lengthMax) {
    throw new InvalidArgumentError(`${where}: not a text of at most ${lengthMax} characters`)
  }

  return value
}

function zoneOf (value: unknown, where: string): string {
  const zone = textOf(value, where)
  const bytes = Buffer.byteLength(zone)
  if (bytes > NODE_ZONE_BYTES_MAX) {
    throw new InvalidArgumentError(`${where}: ${bytes} bytes are over the limit of ${NODE_ZONE_BYTES_MAX}`)
  }

  return zone
}

function json (text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (err) {
    throw new InvalidArgumentError(`not JSON: ${(err as Error).message}`, { cause: err })
  }
}

function genesisOf (bytes: Uint8Array): Genesis {
  try {
    return decodeGenesis(bytes)
  } catch (err) {
    throw new InvalidArgumentError(`genesis: ${(err as Error).message}`, { cause: err })
  }
}
