/** Encodes a node's status. */
import { decodeCertificate, encodeCertificate, idToHash, isNodeName } from '../../chain/index.js'
import { choiceField, idField, integerField } from '../wire/fields.js'
import type { AdminAnswer as PbAnswer, ShardStatus as PbShardStatus } from './admin.pb.js'
import type { NodeStatus, ShardStatus } from './service.js'

/** most streams in a page of a list, and most nodes and shards in a status */
export const LISTED_MAX = 16_384
/** maximum number of erasures in a catalog, and so in a node's list: every node keeps them */
export const ERASURES_MAX = 65_536
export const ADDRESSES_MAX = 16
export const FORKS_MAX = 64
/** as many as a catalog can have */
export const TICKETS_MAX = 1024
const STATES: ReadonlyArray<ShardStatus['state']> = ['opened', 'sealed', 'quarantined', 'copying']
const ROLES: ReadonlyArray<ShardStatus['role']> = ['follower', 'candidate', 'master', 'none']

type PbNodeStatus = NonNullable<PbAnswer['status']>

export function statusToPb (status: NodeStatus): PbNodeStatus {
  return {
    peerId: status.peerId,
    cluster: idToHash(status.cluster),
    addresses: status.addresses.slice(0, ADDRESSES_MAX),
    startedAtMs: BigInt(status.startedAtMs),
    nodes: status.nodes.slice(0, LISTED_MAX).map((
      { peerId, addresses, connected, zone = '', draining, lost, ...node }
    ) => ({
      peerId,
      name: node.name ?? '',
      number: node.number ?? 0,
      replacedBy: node.replacedBy ?? '',
      addresses: addresses.slice(0, ADDRESSES_MAX),
      connected,
      zone,
      draining: draining == null ? undefined : BigInt(draining),
      lost: lost == null ? undefined : BigInt(lost)
    })),
    roomBytes: BigInt(Math.max(0, Math.floor(status.roomBytes))),
    sealed: BigInt(status.sealed),
    catalogEnd: BigInt(status.catalogEnd ?? 0),
    nowMicros: BigInt(status.nowMicros ?? 0),
    servesKafka: status.servesKafka ?? false,
    shards: status.shards.slice(0, LISTED_MAX).map(shard => ({
      streamId: idToHash(shard.stream),
      name: shard.name,
      segmentId: idToHash(shard.segment),
      number: BigInt(shard.number),
      state: shard.state,
      role: shard.role,
      epoch: BigInt(shard.epoch),
      end: BigInt(shard.end),
      durableEnd: BigInt(shard.durableEnd),
      commitEnd: BigInt(shard.commitEnd),
      endUnknown: !shard.endKnown,
      bytes: BigInt(shard.bytes),
      lastTimestamp: BigInt(shard.lastTimestamp),
      reason: shard.reason ?? ''
    })),
    tickets: (status.tickets ?? []).slice(0, TICKETS_MAX).map(({ until, replaces = '', by = '', ...ticket }) => ({
      ...ticket,
      until: BigInt(until),
      replaces,
      by
    })),
    forks: status.forks.slice(0, FORKS_MAX).map(({ name, height, first, second, foundAt }) => ({
      name,
      height: BigInt(height),
      first: encodeCertificate(first),
      second: encodeCertificate(second),
      foundAt: BigInt(foundAt)
    }))
  }
}

export function statusFromPb (pb: PbNodeStatus): NodeStatus {
  return {
    peerId: pb.peerId,
    cluster: idField(pb.cluster, 'cluster'),
    addresses: pb.addresses,
    startedAtMs: integerField(pb.startedAtMs, 'startedAtMs'),
    nodes: pb.nodes.map(({ name, number, replacedBy, zone, draining, lost, ...node }) => ({
      ...node,
      ...(isNodeName(name) ? { name, number } : {}),
      ...(replacedBy === '' ? {} : { replacedBy }),
      ...(zone === '' ? {} : { zone }),
      ...(draining == null ? {} : { draining: integerField(draining, 'draining') }),
      ...(lost == null ? {} : { lost: integerField(lost, 'lost') })
    })),
    roomBytes: integerField(pb.roomBytes, 'roomBytes'),
    sealed: integerField(pb.sealed, 'sealed'),
    ...(pb.catalogEnd === 0n ? {} : { catalogEnd: integerField(pb.catalogEnd, 'catalogEnd') }),
    ...(pb.nowMicros === 0n ? {} : { nowMicros: integerField(pb.nowMicros, 'nowMicros') }),
    ...(pb.servesKafka ? { servesKafka: true } : {}),
    ...(pb.tickets.length === 0
      ? {}
      : {
        tickets: pb.tickets.map(({ until, replaces, by, ...ticket }) => ({
          ...ticket,
          until: integerField(until, 'until'),
          ...(replaces === '' ? {} : { replaces }),
          ...(by === '' ? {} : { by })
        }))
      }),
    shards: pb.shards.map(shardFromPb),
    forks: pb.forks.map(({ name, height, first, second, foundAt }) => ({
      name,
      height: integerField(height, 'height'),
      first: decodeCertificate(first),
      second: decodeCertificate(second),
      foundAt: integerField(foundAt, 'foundAt')
    }))
  }
}

function shardFromPb (pb: PbShardStatus): ShardStatus {
  return {
    stream: idField(pb.streamId, 'stream id'),
    name: pb.name,
    segment: idField(pb.segmentId, 'segment id'),
    number: integerField(pb.number, 'number'),
    state: choiceField(STATES, pb.state, 'state'),
    role: choiceField(ROLES, pb.role, 'role'),
    epoch: integerField(pb.epoch, 'epoch'),
    end: integerField(pb.end, 'end'),
    durableEnd: integerField(pb.durableEnd, 'durableEnd'),
    commitEnd: integerField(pb.commitEnd, 'commitEnd'),
    endKnown: !pb.endUnknown,
    bytes: integerField(pb.bytes, 'bytes'),
    lastTimestamp: integerField(pb.lastTimestamp, 'lastTimestamp'),
    reason: pb.reason === '' ? undefined : pb.reason
  }
}
