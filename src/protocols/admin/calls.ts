/** The calls of `admin/1`: create, list, change and lock streams, and query the status of nodes. */
import {
  fromHex,
  idToHash,
  PEERS_MAX,
  SHARDS_MAX,
  STATED_MAX
} from '../../chain/index.js'
import { defineCall, defineCalls, messageOf } from '../wire/calls.js'
import { ERASURES_PAGE, listErasures, stateErased } from './erasure-calls.js'
import { choiceField, hexField, idField, integerField, NOTHING } from '../wire/fields.js'
import { AdminAnswer as PbAnswer, AdminRequest as PbRequest } from './admin.pb.js'
import { ADDRESSES_MAX, FORKS_MAX, LISTED_MAX, statusFromPb, statusToPb, TICKETS_MAX } from './status-codec.js'
import type { Height, Settings, StreamId, Timestamp } from '../../chain/index.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'
import type { PeerAddresses } from '../directory/service.js'
import type {
  Retention as PbRetention,
  ScrubProgress as PbScrubProgress,
  StreamSummary as PbStreamSummary
} from './admin.pb.js'
import type {
  AccessEntry,
  AskAccess,
  AskHeld,
  AskObstacles,
  CatalogSnapshotRequest,
  ChangeStreamRequest,
  CreateStreamRequest,
  HeldSegment,
  ListPage,
  NodeStatus,
  CatalogSnapshotPart,
  RemovedStream,
  ScrubProgress,
  ScrubRequest,
  StopObstacle,
  StreamCreated,
  StreamSummary,
  TrimStreamRequest,
  AttestRequest
} from './service.js'

/** most segments in a page of what a node holds */
export const HELD_PAGE = 4096
/** most segments in an answer: an operator gains nothing from more */
const OBSTACLES_MAX = 100
const STOP_REASONS: ReadonlyArray<StopObstacle['reason']> = ['no-majority', 'last-copy', 'reserved', 'no-answer']

/**
 * Creates a stream. Returns its genesis once a majority of its shards is open. @throws {StreamExistsError} {@link
 * NoRoomError}
 */
const createStream = defineCall<PbRequest, PbAnswer, CreateStreamRequest, StreamCreated>({
  right: 'create',
  need: ({ settings: { name }, ancestor }) =>
    ancestor == null ? { right: 'create', name } : { right: 'lock', stream: ancestor },
  asks: ({ createStream }) => createStream != null,
  encodeRequest: ({ settings, nonce, ancestor }) => ({
    createStream: {
      name: settings.name,
      replication: settings.replication,
      segmentBytes: BigInt(settings.segmentBytes),
      frameBytesMax: settings.frameBytesMax,
      durability: settings.durability,
      content: settings.content === 'records' ? 'records' : '',
      erasable: settings.erasable === true,
      writers: [...settings.writers],
      readers: [...settings.readers],
      admins: [...settings.admins],
      nonce: fromHex(nonce),
      retention: settings.retention == null ? undefined : encodeRetention(settings.retention),
      ancestor: ancestor == null ? NOTHING : idToHash(ancestor)
    }
  }),
  // the node that creates the stream checks the ranges of the settings
  decodeRequest: ({ createStream }) => {
    const { nonce, segmentBytes, durability, content, erasable, retention, ancestor, ...settings } = createStream!
    return {
      nonce: hexField(nonce, 'nonce'),
      ...(ancestor.length === 0 ? {} : { ancestor: idField(ancestor, 'ancestor') }),
      settings: {
        ...settings,
        segmentBytes: integerField(segmentBytes, 'segment bytes'),
        durability: durability as Settings['durability'],
        ...(content === '' ? {} : { content: content as Settings['content'] }),
        ...(erasable ? { erasable } : {}),
        ...(retention == null ? {} : { retention: decodeRetention(retention) })
      }
    }
  },
  answers: ({ created }) => created != null,
  encodeAnswer: ({ stream, genesisBytes }) => ({ created: { streamId: idToHash(stream), genesis: genesisBytes } }),
  decodeAnswer: ({ created }) => ({ stream: idField(created!.streamId, 'stream id'), genesisBytes: created!.genesis })
})

/**
 * Lists the streams that the catalog names, as far as the node has read it: one page at a time, ordered by id, from the
 * first one or after a given one.
 */
const listStreams = defineCall<PbRequest, PbAnswer, ListPage, StreamSummary[]>({
  right: 'describe',
  asks: ({ listStreams }) => listStreams,
  encodeRequest: ({ after }) => ({ listStreams: true, after: afterToPb(after) }),
  decodeRequest: ({ after }) => afterFromPb(after),
  answers: ({ streams }) => streams != null,
  encodeAnswer: streams => ({ streams: { streams: streams.slice(0, LISTED_MAX).map(summaryToPb) } }),
  decodeAnswer: ({ streams }) => streams!.streams.map(summaryFromPb)
})

/** Lists the removed streams that the caller can still restore, in pages like `listStreams`. */
const listRemoved = defineCall<PbRequest, PbAnswer, ListPage, RemovedStream[]>({
  right: 'describe',
  asks: ({ listRemoved }) => listRemoved,
  encodeRequest: ({ after }) => ({ listRemoved: true, after: afterToPb(after) }),
  decodeRequest: ({ after }) => afterFromPb(after),
  answers: ({ removed }) => removed != null,
  encodeAnswer: streams => ({
    removed: {
      streams: streams.slice(0, LISTED_MAX).map(stream => ({ ...summaryToPb(stream), purgeAt: BigInt(stream.purgeAt) }))
    }
  }),
  decodeAnswer: ({ removed }) =>
    removed!.streams.map(stream => ({
      ...summaryFromPb(stream),
      purgeAt: integerField(stream.purgeAt ?? 0n, 'purge at')
    }))
})

/**
 * Seals the stream permanently. Returns once the seal is certified. Only the master accepts it. @throws
 * {NotMasterError}
 */
const lockStream = defineCall<PbRequest, PbAnswer, StreamId, void>({
  right: 'lock',
  need: stream => ({ right: 'lock', stream }),
  asks: ({ lockStream }) => lockStream.length > 0,
  encodeRequest: stream => ({ lockStream: idToHash(stream) }),
  decodeRequest: ({ lockStream }) => idField(lockStream, 'stream id'),
  answers: ({ locked }) => locked,
  encodeAnswer: () => ({ locked: true }),
  decodeAnswer: () => undefined
})

/**
 * Changes a stream's settings. Returns the encoded descriptor of the first segment with these settings, once the seal
 * before it is certified, or immediately if they already apply. Only the master accepts it. @throws {NotMasterError}
 * {@link InvalidDescriptorError}
 */
const changeStream = defineCall<PbRequest, PbAnswer, ChangeStreamRequest, Uint8Array>({
  right: 'alter',
  // retention determines what is deleted permanently
  need: ({ stream, change }) => ({ right: change.retention == null ? 'alter' : 'trim', stream }),
  asks: ({ changeStream }) => changeStream != null,
  encodeRequest: ({ stream, change }) => ({
    changeStream: {
      streamId: idToHash(stream),
      replication: change.replication,
      segmentBytes: change.segmentBytes == null ? undefined : BigInt(change.segmentBytes),
      frameBytesMax: change.frameBytesMax,
      durability: change.durability,
      erasable: change.erasable,
      writers: peersToPb(change.writers),
      readers: peersToPb(change.readers),
      admins: peersToPb(change.admins),
      retention: change.retention == null ? undefined : encodeRetention(change.retention)
    }
  }),
  // the node that changes the stream checks the ranges of the settings
  decodeRequest: ({ changeStream }) => {
    const { streamId, segmentBytes, durability, writers, readers, admins, retention, ...rest } = changeStream!
    return {
      stream: idField(streamId, 'stream id'),
      change: withoutAbsent({
        ...rest,
        segmentBytes: segmentBytes == null ? undefined : integerField(segmentBytes, 'segment bytes'),
        durability: durability as Settings['durability'] | undefined,
        writers: writers?.peers,
        readers: readers?.peers,
        admins: admins?.peers,
        retention: retention == null ? undefined : decodeRetention(retention)
      })
    }
  },
  answers: ({ changed }) => changed.length > 0,
  encodeAnswer: changed => ({ changed }),
  decodeAnswer: ({ changed }) => changed
})

/**
 * Deletes a stream's oldest segments. Returns a descriptor like `changeStream`, which contains the stream's new start.
 * Only the master accepts it. @throws {NotMasterError}
 */
const trimStream = defineCall<PbRequest, PbAnswer, TrimStreamRequest, Uint8Array>({
  right: 'trim',
  need: ({ stream }) => ({ right: 'trim', stream }),
  asks: ({ trimStream }) => trimStream != null,
  encodeRequest: ({ stream, before }) => ({ trimStream: { streamId: idToHash(stream), before: BigInt(before) } }),
  decodeRequest: ({ trimStream }) => ({
    stream: idField(trimStream!.streamId, 'stream id'),
    before: integerField(trimStream!.before, 'before')
  }),
  answers: ({ changed }) => changed.length > 0,
  encodeAnswer: changed => ({ changed }),
  decodeAnswer: ({ changed }) => changed
})

const status = defineCall<PbRequest, PbAnswer, void, NodeStatus>({
  right: 'describe',
  asks: ({ status }) => status,
  encodeRequest: () => ({ status: true }),
  decodeRequest: () => undefined,
  answers: ({ status }) => status != null,
  encodeAnswer: status => ({ status: statusToPb(status) }),
  decodeAnswer: ({ status }) => statusFromPb(status!)
})

/**
 * Makes the node verify its sealed segments, or returns its progress. Doesn't wait for the result. @throws
 * {UnknownSegmentError}
 */
const scrub = defineCall<PbRequest, PbAnswer, ScrubRequest, ScrubProgress>({
  right: 'maintain',
  need: ({ start, segment }) =>
    segment != null ? { right: 'read', segment } : { right: start ? 'maintain' : 'describe' },
  asks: ({ scrub }) => scrub != null,
  encodeRequest: ({ start, segment }) => ({
    scrub: { start, segmentId: segment == null ? NOTHING : idToHash(segment) }
  }),
  decodeRequest: ({ scrub }) => ({
    start: scrub!.start,
    segment: scrub!.segmentId.length === 0 ? undefined : idField(scrub!.segmentId, 'segment id')
  }),
  answers: ({ scrub }) => scrub != null,
  encodeAnswer: ({ running, segments, of, bytes, damaged, indexesMade }) => ({
    scrub: {
      running,
      segments: BigInt(segments),
      of: BigInt(of),
      bytes: BigInt(bytes),
      damaged: BigInt(damaged),
      indexesMade: BigInt(indexesMade)
    }
  }),
  decodeAnswer: ({ scrub }) => progressFromPb(scrub!)
})

/**
 * Submits a signed command to the catalog. Returns its height once it is committed. @throws the reason if the command
 * is rejected
 */
const command = defineCall<PbRequest, PbAnswer, Uint8Array, Height>({
  right: 'command',
  asks: ({ command }) => command.length > 0,
  encodeRequest: command => ({ command }),
  decodeRequest: ({ command }) => command,
  answers: ({ commanded }) => commanded != null,
  encodeAnswer: height => ({ commanded: BigInt(height) }),
  decodeAnswer: ({ commanded }) => integerField(commanded!, 'height')
})

/** Presents a credential, which applies on that node from then on. Returns when it ends. @throws {NotAllowedError} */
const present = defineCall<PbRequest, PbAnswer, Uint8Array, Timestamp>({
  right: 'command',
  asks: ({ present }) => present.length > 0,
  encodeRequest: present => ({ present }),
  decodeRequest: ({ present }) => present,
  answers: ({ presented }) => presented != null,
  encodeAnswer: until => ({ presented: BigInt(until) }),
  decodeAnswer: ({ presented }) => integerField(presented!, 'until')
})

/**
 * Lists the segments that another node holds or should hold, as far as the called node knows: one page at a time,
 * ordered by id.
 */
const askHeld = defineCall<PbRequest, PbAnswer, AskHeld, HeldSegment[]>({
  right: 'maintain',
  asks: ({ askHeld }) => askHeld != null,
  encodeRequest: ({ peer, after }) => ({ askHeld: { peerId: peer, after: after == null ? NOTHING : idToHash(after) } }),
  decodeRequest: ({ askHeld }) => ({
    peer: askHeld!.peerId,
    ...(askHeld!.after.length === 0 ? {} : { after: idField(askHeld!.after, 'after') })
  }),
  answers: ({ held }) => held != null,
  encodeAnswer: segments => ({
    held: {
      segments: segments.slice(0, HELD_PAGE).map(({ segment, number, isOpen, isHere, bytes, ...rest }) => ({
        ...rest,
        segmentId: idToHash(segment),
        number: BigInt(number),
        open: isOpen,
        here: isHere,
        bytes: BigInt(bytes)
      }))
    }
  }),
  decodeAnswer: ({ held }) =>
    held!.segments.map(({ segmentId, name, number, open, here, copies, shards, bytes, lacks }) => ({
      segment: idField(segmentId, 'segment id'),
      name,
      number: integerField(number, 'number'),
      isOpen: open,
      isHere: here,
      copies,
      shards,
      bytes: integerField(bytes, 'bytes'),
      lacks
    }))
})

/**
 * Returns the reasons against stopping a node now: all of them for the called node itself, and for another one as far
 * as the called node knows.
 */
const askObstacles = defineCall<PbRequest, PbAnswer, AskObstacles, readonly StopObstacle[]>({
  right: 'maintain',
  asks: ({ askObstacles }) => askObstacles != null,
  encodeRequest: ({ peer = '', reserve, away }) => ({ askObstacles: { peerId: peer, reserve, away: [...away] } }),
  decodeRequest: ({ askObstacles }) => {
    const { peerId, ...asked } = askObstacles!

    return peerId === '' ? asked : { peer: peerId, ...asked }
  },
  answers: ({ obstacles }) => obstacles != null,
  encodeAnswer: obstacles => ({
    obstacles: {
      obstacles: obstacles.slice(0, OBSTACLES_MAX).map(({ reason, stream, number, nodes }) => ({
        reason,
        stream,
        number: BigInt(number),
        nodes: [...nodes]
      }))
    }
  }),
  decodeAnswer: ({ obstacles }) =>
    obstacles!.obstacles.map(({ reason, stream, number, nodes }) => ({
      reason: choiceField(STOP_REASONS, reason, 'reason'),
      stream,
      number: integerField(number, 'number'),
      nodes
    }))
})

/**
 * Requests a signed list of those of the given sealed segments that a node holds: an encoded `SignedStatement`, for
 * `readStatement`.
 */
const attest = defineCall<PbRequest, PbAnswer, AttestRequest, Uint8Array>({
  right: 'maintain',
  asks: ({ attest }) => attest != null,
  encodeRequest: ({ segments, nonce }) => ({
    attest: { segments: segments.map(id => idToHash(id)), nonce: fromHex(nonce) }
  }),
  decodeRequest: ({ attest }) => ({
    segments: attest!.segments.map(id => idField(id, 'segment id')),
    nonce: hexField(attest!.nonce, 'nonce')
  }),
  answers: ({ attested }) => attested.length > 0,
  encodeAnswer: attested => ({ attested }),
  decodeAnswer: ({ attested }) => attested
})

/**
 * Lists the rules that give a peer its permissions: the caller's own, and those of others on streams where the caller
 * is an admin. Observers get all of them.
 */
const askAccess = defineCall<PbRequest, PbAnswer, AskAccess, AccessEntry[]>({
  right: 'describe',
  asks: ({ askAccess }) => askAccess != null,
  encodeRequest: ({ peer = '', pattern = '' }) => ({ askAccess: { peerId: peer, pattern } }),
  decodeRequest: ({ askAccess }) => ({
    ...(askAccess!.peerId === '' ? {} : { peer: askAccess!.peerId }),
    ...(askAccess!.pattern === '' ? {} : { pattern: askAccess!.pattern })
  }),
  answers: ({ access }) => access != null,
  encodeAnswer: entries => ({
    access: {
      entries: entries.slice(0, LISTED_MAX).map(({ until, by = '', height, quota, ...entry }) => ({
        ...entry,
        by,
        height: BigInt(height),
        until: until == null ? undefined : BigInt(until),
        quota: quota == null ? undefined : mapValues(quota, BigInt)
      }))
    }
  }),
  decodeAnswer: ({ access }) => access!.entries.map(({ until, by, height, quota, ...entry }) => ({
    ...entry,
    height: integerField(height, 'height'),
    ...(by === '' ? {} : { by }),
    ...(until == null ? {} : { until: integerField(until, 'until') }),
    ...(quota == null ? {} : { quota: mapValues(quota, value => integerField(value, 'quota')) })
  }))
})

/**
 * Returns the catalog's state at the beginning of its newest segment, for joining nodes and the console. Includes the
 * encoded state from a given byte on; undefined if the node doesn't know it.
 */
const catalogSnapshot = defineCall<PbRequest, PbAnswer, CatalogSnapshotRequest, CatalogSnapshotPart | undefined>({
  right: 'observe',
  asks: ({ catalogSnapshot }) => catalogSnapshot != null,
  encodeRequest: ({ from }) => ({ catalogSnapshot: { whole: from != null, from: BigInt(from ?? 0) } }),
  decodeRequest: ({ catalogSnapshot }) =>
    catalogSnapshot!.whole ? { from: integerField(catalogSnapshot!.from, 'from') } : {},
  answers: ({ snapshot }) => snapshot != null,
  encodeAnswer: snapshot => ({
    snapshot: { end: BigInt(snapshot?.end ?? 0), hash: snapshot?.hash ?? NOTHING, state: snapshot?.state ?? NOTHING }
  }),
  decodeAnswer: ({ snapshot }) => {
    const { end, hash, state } = snapshot!
    return end === 0n ? undefined : { end: integerField(end, 'end'), hash, ...(state.length === 0 ? {} : { state }) }
  }
})

/**
 * Passes on the present addresses of other nodes of the cluster. The node dials them, then returns to how many of them
 * it is connected.
 */
const introduce = defineCall<PbRequest, PbAnswer, readonly PeerAddresses[], number>({
  right: 'maintain',
  asks: ({ introduce }) => introduce != null,
  encodeRequest: nodes => ({
    introduce: { nodes: nodes.map(({ peerId, addresses }) => ({ peerId, addresses: [...addresses] })) }
  }),
  decodeRequest: ({ introduce }) => introduce!.nodes,
  answers: ({ introduced }) => introduced != null,
  encodeAnswer: introduced => ({ introduced }),
  decodeAnswer: ({ introduced }) => introduced!
})

export const ADMIN = defineCalls(
  '/catenary/admin/1',
  {
    between: 'anyone',
    // three lists with the most peers of the longest kind, and a name
    requestBytesMax: 128 * 1024,
    // the longest list of streams with the longest names, or as many shards
    answerBytesMax: 16 * 1024 * 1024,
    maxConcurrent: 32,
    request: messageOf(
      'An admin request',
      PbRequest,
      {
        listStreams: false,
        listRemoved: false,
        after: NOTHING,
        lockStream: NOTHING,
        status: false,
        command: NOTHING,
        present: NOTHING,
        stateErased: NOTHING
      },
      {
        createStream: { writers: PEERS_MAX, readers: PEERS_MAX, admins: PEERS_MAX },
        changeStream: { writers: { peers: PEERS_MAX }, readers: { peers: PEERS_MAX }, admins: { peers: PEERS_MAX } },
        askObstacles: { away: PEERS_MAX },
        attest: { segments: STATED_MAX },
        introduce: { nodes: PEERS_MAX, nodes$: { addresses: ADDRESSES_MAX } }
      }
    ),
    answer: messageOf(
      'An admin answer',
      PbAnswer,
      { locked: false, changed: NOTHING, attested: NOTHING, erased: NOTHING, failure: NOTHING },
      {
        streams: { streams: LISTED_MAX },
        removed: { streams: LISTED_MAX },
        access: { entries: LISTED_MAX },
        held: { segments: HELD_PAGE },
        erasures: { erasures: ERASURES_PAGE },
        obstacles: { obstacles: OBSTACLES_MAX, obstacles$: { nodes: SHARDS_MAX } },
        status: {
          addresses: ADDRESSES_MAX,
          nodes: LISTED_MAX,
          nodes$: { addresses: ADDRESSES_MAX },
          shards: LISTED_MAX,
          forks: FORKS_MAX,
          tickets: TICKETS_MAX
        }
      }
    )
  },
  {
    createStream,
    listStreams,
    listRemoved,
    lockStream,
    changeStream,
    trimStream,
    status,
    scrub,
    command,
    present,
    askAccess,
    askHeld,
    askObstacles,
    attest,
    catalogSnapshot,
    introduce,
    listErasures,
    stateErased
  }
)

export type AdminService = ServiceOf<typeof ADMIN>
export type AdminDialer = DialerOf<typeof ADMIN>

function summaryToPb ({ name, stream, replication, segmentBytes }: StreamSummary): PbStreamSummary {
  return { name, streamId: idToHash(stream), replication, segmentBytes: BigInt(segmentBytes) }
}

function summaryFromPb ({ name, streamId, replication, segmentBytes }: PbStreamSummary): StreamSummary {
  return {
    name,
    stream: idField(streamId, 'stream id'),
    replication,
    segmentBytes: integerField(segmentBytes, 'segment bytes')
  }
}

function peersToPb (peers: readonly string[] | undefined): { peers: string[] } | undefined {
  return peers == null ? undefined : { peers: [...peers] }
}

/** Converts each field's value; leaves out those that have none. */
function mapValues<K extends string, V, T> (
  fields: { readonly [Key in K]?: V },
  to: (value: V) => T
): { [Key in K]?: T } {
  return Object.fromEntries(
    (Object.entries(fields) as Array<[K, V | undefined]>).flatMap(([name, value]) =>
      value == null ? [] : [[name, to(value)]]
    )
  ) as { [Key in K]?: T }
}

/** Leaves out the fields without a value, so that the result can be merged into existing ones. */
function withoutAbsent<T extends object> (fields: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as {
    [K in keyof T]?: Exclude<T[K], undefined>
  }
}

function encodeRetention ({ bytes, ageMs, segments }: NonNullable<Settings['retention']>): PbRetention {
  return { bytes: BigInt(bytes), ageMs: BigInt(ageMs), segments: BigInt(segments) }
}

function decodeRetention ({ bytes, ageMs, segments }: PbRetention): NonNullable<Settings['retention']> {
  return {
    bytes: integerField(bytes, 'retention bytes'),
    ageMs: integerField(ageMs, 'retention age'),
    segments: integerField(segments, 'retention segments')
  }
}

function progressFromPb ({ running, ...counts }: PbScrubProgress): ScrubProgress {
  return {
    running,
    segments: integerField(counts.segments, 'segments'),
    of: integerField(counts.of, 'of'),
    bytes: integerField(counts.bytes, 'bytes'),
    damaged: integerField(counts.damaged, 'damaged'),
    indexesMade: integerField(counts.indexesMade, 'indexesMade')
  }
}

function afterToPb (after: StreamId | undefined): Uint8Array {
  return after == null ? NOTHING : idToHash(after)
}

function afterFromPb (after: Uint8Array): ListPage {
  return after.length === 0 ? {} : { after: idField(after, 'after') }
}
