/** The calls of `directory/1`: return what a node knows about a stream. */
import { concat, decodeCertificate, encodeCertificate, fromHex, idToHash, SHARDS_MAX } from '../../chain/index.js'
import { ProtocolError } from '../../base/errors.js'
import { defineCall, defineCalls, messageOf } from '../wire/calls.js'
import { hashesField, hexField, idField, integerField, NOTHING } from '../wire/fields.js'
import { LookupAnswer as PbAnswer, LookupRequest as PbRequest } from './directory.pb.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'
import type { CertifiedSeal, StreamId } from '../../chain/index.js'
import type {
  CertifiedHeight,
  CertifyRequest,
  LookupAnswer,
  LookupKey,
  LookupRequest,
  NamedStream,
  SealsRequest,
  SegmentInfo
} from './service.js'
import type { SegmentInfo as PbSegmentInfo } from './directory.pb.js'

/** most segments in an answer */
export const LOOKUP_SEGMENTS_MAX = 1024
/** most seals in an answer */
export const SEALS_MAX = 256
/** most peers whose addresses are in an answer, and most addresses of each */
const PEERS_MAX = 256
const ADDRESSES_MAX = 16

/** Returns what a node believes about a stream. @throws {StreamNotFoundError} */
const lookup = defineCall<PbRequest, PbAnswer, LookupRequest, LookupAnswer>({
  right: 'find',
  // permission is checked once the stream is identified
  need: ({ key }) => ({
    right: 'find',
    what: `stream ${Object.values(key)[0] as string}`,
    ...('stream' in key ? { stream: key.stream } : {})
  }),
  asks: ({ sealsFrom, certify, confirmName }) => sealsFrom == null && certify == null && !confirmName,
  encodeRequest: ({ key, fromNumber, limit }) => ({
    name: 'name' in key ? key.name : '',
    streamId: 'stream' in key ? idToHash(key.stream) : NOTHING,
    segmentId: 'segment' in key ? idToHash(key.segment) : NOTHING,
    fromNumber: fromNumber == null ? undefined : BigInt(fromNumber),
    limit
  }),
  decodeRequest: message => ({
    key: decodeKey(message),
    fromNumber: message.fromNumber == null ? undefined : integerField(message.fromNumber, 'fromNumber'),
    limit: Math.min(message.limit, LOOKUP_SEGMENTS_MAX)
  }),
  answers: ({ tail }) => tail != null,
  encodeAnswer: answer => ({
    streamId: idToHash(answer.stream),
    clusterId: answer.cluster == null ? NOTHING : idToHash(answer.cluster),
    name: answer.name,
    genesis: answer.genesisBytes,
    segments: answer.segments.slice(0, LOOKUP_SEGMENTS_MAX).map(segmentToPb),
    tail: segmentToPb(answer.tail),
    descriptor: answer.descriptorBytes ?? NOTHING,
    lists: answer.lists == null
      ? undefined
      : { writers: [...answer.lists.writers], readers: [...answer.lists.readers], admins: [...answer.lists.admins] },
    master: answer.master?.peerId ?? '',
    epoch: BigInt(answer.epoch),
    locked: answer.locked,
    membersAsOf: BigInt(answer.membersAsOf ?? 0),
    peers: [...answer.master == null ? [] : [answer.master], ...answer.peers].slice(0, PEERS_MAX).map((
      { peerId, addresses }
    ) => ({
      peerId,
      addresses: addresses.slice(0, ADDRESSES_MAX)
    }))
  }),
  decodeAnswer: message => {
    const peers = [...new Map(message.peers.map(peer => [peer.peerId, peer])).values()]

    return {
      stream: idField(message.streamId, 'stream id'),
      ...(message.clusterId.length === 0 ? {} : { cluster: idField(message.clusterId, 'cluster id') }),
      name: message.name,
      genesisBytes: message.genesis,
      segments: message.segments.map(segmentFromPb),
      tail: segmentFromPb(message.tail!),
      descriptorBytes: message.descriptor.length === 0 ? undefined : message.descriptor,
      ...(message.lists == null ? {} : { lists: message.lists }),
      master: message.master === ''
        ? undefined
        : peers.find(({ peerId }) => peerId === message.master) ?? { peerId: message.master, addresses: [] },
      epoch: integerField(message.epoch, 'epoch'),
      locked: message.locked,
      ...(message.membersAsOf === 0n ? {} : { membersAsOf: integerField(message.membersAsOf, 'membersAsOf') }),
      peers
    }
  }
})

/**
 * Returns the seals of a stream's segments with their certificates, in order and including trimmed segments, as far as
 * the node has them. They contain no data. Every client needs those of the catalog, to know which nodes confirm names.
 */
const seals = defineCall<PbRequest, PbAnswer, SealsRequest, CertifiedSeal[]>({
  right: 'find',
  need: ({ stream }) => ({ right: 'find', stream }),
  asks: ({ sealsFrom }) => sealsFrom != null,
  encodeRequest: ({ stream, from, limit }) => ({ streamId: idToHash(stream), sealsFrom: BigInt(from), limit }),
  decodeRequest: ({ streamId, sealsFrom, limit }) => ({
    stream: idField(streamId, 'stream id'),
    from: integerField(sealsFrom!, 'sealsFrom'),
    limit: Math.min(limit, SEALS_MAX)
  }),
  answers: ({ tail, receipt, namedId }) => tail == null && receipt.length === 0 && namedId.length === 0,
  encodeAnswer: seals => ({
    seals: seals.slice(0, SEALS_MAX).map(({ frameBytes, certificate }) => ({
      frame: frameBytes,
      certificate: encodeCertificate(certificate)
    }))
  }),
  decodeAnswer: ({ seals }) =>
    seals.map(({ frame, certificate }) => ({ frameBytes: frame, certificate: decodeCertificate(certificate) }))
})

/**
 * Returns a receipt that covers a block, with the path from the next leaf of the segment's tree to the receipt's root.
 * For an open segment, the master has the shards sign one, at most once per second.
 *
 * @throws {NotMasterError} {@link StreamUnavailableError} if the node doesn't have the segment
 * @throws {BlockNotFoundError}
 */
const certify = defineCall<PbRequest, PbAnswer, CertifyRequest, CertifiedHeight>({
  right: 'read',
  need: ({ stream }) => ({ right: 'read', stream }),
  asks: ({ certify }) => certify != null,
  encodeRequest: ({ stream, segment, height }) => ({
    streamId: idToHash(stream),
    segmentId: idToHash(segment),
    certify: BigInt(height)
  }),
  decodeRequest: ({ streamId, segmentId, certify }) => ({
    stream: idField(streamId, 'stream id'),
    segment: idField(segmentId, 'segment id'),
    height: integerField(certify!, 'certify')
  }),
  answers: ({ receipt }) => receipt.length > 0,
  encodeAnswer: ({ receipt, path }) => ({ receipt: encodeCertificate(receipt), path: concat(path) }),
  decodeAnswer: ({ receipt, path }) => ({ receipt: decodeCertificate(receipt), path: hashesField(path, 'path') })
})

/** Returns the id that a name has in the node's catalog. @throws {StreamNotFoundError} */
const confirmName = defineCall<PbRequest, PbAnswer, NamedStream, StreamId>({
  right: 'find',
  // permission is checked once the stream is identified
  need: ({ name }) => ({ right: 'find', what: `stream ${name}` }),
  asks: ({ confirmName }) => confirmName,
  encodeRequest: ({ name, stream }) => ({ name, streamId: idToHash(stream), confirmName: true }),
  decodeRequest: ({ name, streamId }) => ({ name, stream: idField(streamId, 'stream id') }),
  answers: ({ namedId }) => namedId.length > 0,
  encodeAnswer: stream => ({ namedId: idToHash(stream) }),
  decodeAnswer: ({ namedId }) => idField(namedId, 'stream id')
})

export const DIRECTORY = defineCalls(
  '/catenary/directory/1',
  {
    between: 'anyone',
    requestBytesMax: 1024,
    answerBytesMax: 2 * 1024 * 1024,
    maxConcurrent: 64,
    request: messageOf('A lookup', PbRequest, {
      name: '',
      streamId: NOTHING,
      segmentId: NOTHING,
      limit: 0,
      confirmName: false
    }),
    answer: messageOf('A lookup answer', PbAnswer, {
      streamId: NOTHING,
      name: '',
      genesis: NOTHING,
      segments: [],
      master: '',
      epoch: 0n,
      locked: false,
      peers: [],
      descriptor: NOTHING,
      seals: [],
      membersAsOf: 0n,
      receipt: NOTHING,
      path: NOTHING,
      clusterId: NOTHING,
      namedId: NOTHING,
      failure: NOTHING
    }, {
      lists: { writers: PEERS_MAX, readers: PEERS_MAX, admins: PEERS_MAX },
      segments: LOOKUP_SEGMENTS_MAX,
      segments$: { shards: SHARDS_MAX },
      tail: { shards: SHARDS_MAX },
      peers: PEERS_MAX,
      peers$: { addresses: ADDRESSES_MAX },
      seals: SEALS_MAX
    })
  },
  { lookup, seals, certify, confirmName }
)

export type DirectoryService = ServiceOf<typeof DIRECTORY>
export type DirectoryDialer = DialerOf<typeof DIRECTORY>

function decodeKey ({ name, streamId, segmentId }: PbRequest): LookupKey {
  if (segmentId.length > 0) {
    return { segment: idField(segmentId, 'segment id') }
  }
  if (streamId.length > 0) {
    return { stream: idField(streamId, 'stream id') }
  }
  if (name === '') {
    throw new ProtocolError('A lookup of nothing')
  }

  return { name }
}

function segmentToPb (segment: SegmentInfo): PbSegmentInfo {
  return {
    segmentId: idToHash(segment.segment),
    number: BigInt(segment.number),
    baseHeight: BigInt(segment.baseHeight),
    baseTimestamp: BigInt(segment.baseTimestamp),
    shards: segment.shards.map(({ peerId, incarnation, zone }) => ({
      peerId,
      incarnation: fromHex(incarnation),
      zone
    })),
    sealed: segment.sealed,
    bytes: segment.bytes == null ? undefined : BigInt(segment.bytes)
  }
}

function segmentFromPb (pb: PbSegmentInfo): SegmentInfo {
  return {
    segment: idField(pb.segmentId, 'segment id'),
    number: integerField(pb.number, 'number'),
    baseHeight: integerField(pb.baseHeight, 'base height'),
    baseTimestamp: integerField(pb.baseTimestamp, 'base timestamp'),
    shards: pb.shards.map(({ peerId, incarnation, zone }) => ({
      peerId,
      incarnation: hexField(incarnation, 'incarnation'),
      zone
    })),
    sealed: pb.sealed,
    ...(pb.bytes == null ? {} : { bytes: integerField(pb.bytes, 'bytes') })
  }
}
