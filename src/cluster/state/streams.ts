/** The catalog's streams: their names, and those that are removed. */
import {
  BusyError,
  CatalogFullError,
  CatenaryError,
  InvalidArgumentError,
  NotAllowedError,
  QuotaError,
  StreamExistsError,
  StreamNotFoundError
} from '../../base/errors.js'
import {
  areSameKeys,
  belongsTo,
  decodeGenesis,
  HASH_BYTES,
  hashToId,
  idToHash,
  isGroupStreamName,
  isHashId,
  isPeerId,
  PEERS_MAX,
  sourceOfGroupStream,
  streamIdOf,
  targetOfPipelineStream
} from '../../chain/index.js'
import { StreamsPart as PbStreamsPart } from '../../chain/pb/catalog.pb.js'
import { boundsOf, MEASURED, overQuota } from '../../access/quotas.js'
import { ALL, covers, isMeant, isOperator, rulesFor, findGrant } from '../../access/rules.js'
import { access, checkUntil, markGone, setLists } from './access.js'
import { sorted } from './catalog-module.js'
import { erasures, forgetErasures } from './erasures.js'
import { recoveryKeys } from './recovery-keys.js'
import type { Genesis, Height, StreamId, Timestamp } from '../../chain/index.js'
import type { Rules } from '../../access/rules.js'
import type { CatalogModule, ApplyContext } from './catalog-module.js'

/** maximum number of streams, including those that can be restored, and of purged ids */
export const STREAMS_MAX = 65_536
export const PURGED_MAX = 1_048_576
/** maximum number of a stream's consumer groups, whichever quota they count against */
export const GROUPS_OF_STREAM_MAX = 1_024
/** extra storage for a growing stream under a quota, as a fraction of the requested amount */
const GROWTH = 0.25
/** maximum storage of a stream, so that sums remain exact */
const ROOM_BYTES_MAX = 2 ** 52
/** maximum time in which a removed stream can be restored */
export const GRACE_MS_MAX = 365 * 24 * 3_600_000

/** A stream that the catalog has named. */
export interface NamedStream {
  readonly stream: StreamId
  readonly name: string
  readonly genesis: Genesis
  readonly genesisBytes: Uint8Array
  /** height of its command in the catalog */
  readonly height: Height
  /** set if the stream is removed: it can be restored until then, and may be purged afterwards */
  readonly purgeAt?: Timestamp
  /** storage charged to its creator's quota, for all copies together, if it is more than for the first segment */
  readonly roomBytes?: number
  /**
   * storage quota of its payer at the last request: it still applies after the payer's grant to create streams has
   * ended
   */
  readonly quotaBytes?: number
  /** peer id of the peer whose quota it uses, if that isn't its creator */
  readonly payer?: string
}

export interface Streams {
  /** includes removed streams */
  readonly byId: Map<StreamId, NamedStream>
  /** streams that aren't removed */
  readonly byName: Map<string, NamedStream>
  /** ids that can never be used again */
  readonly purged: Set<StreamId>
}

export const streams: CatalogModule<Streams> = {
  name: 'streams',

  // the catalog itself exists from the start; the function that founds the cluster adds it
  start: () => ({ byId: new Map(), byName: new Map(), purged: new Set() }),

  commands: {
    /** Names a stream. The first one with a name wins. */
    streamNamed: (part, { genesis: genesisBytes }, standing) => {
      const made = namedBy(genesisBytes, standing.height)
      if (made instanceof CatenaryError) {
        return made
      }

      const { stream, name, genesis: { creator, descriptor: { settings } } } = made
      const rules = standing.part(access)
      const holder = part.byName.get(name)
      if (holder != null) {
        return new StreamExistsError(name, holder.stream)
      }
      if (part.byId.has(stream) || part.purged.has(stream)) {
        return new InvalidArgumentError(`Stream ${stream} was removed: create a new one`)
      }
      // a node creates the stream of a consumer group on behalf of an admin of the source, whose payer pays for it
      const source = isGroupStreamName(name) ? part.byName.get(sourceOfGroupStream(name)) : undefined
      const payer = source == null ? creator : quotaOwnerOf(source)
      const named = {
        ...made,
        ...(payer === creator ? {} : { payer }),
        ...(source?.quotaBytes == null ? {} : { quotaBytes: source.quotaBytes })
      }
      const target = isGroupStreamName(name) ? undefined : targetOfPipelineStream(name)
      const into = target == null ? undefined : part.byName.get(target)
      if (
        target != null &&
        (into == null ||
          findGrant(rules, creator, 'append', { pattern: target, stream: into.stream }, { at: standing.timestamp }) ==
            null)
      ) {
        return into == null
          ? new InvalidArgumentError(`${name} is the name of a pipeline to ${target}, which does not exist`)
          : new NotAllowedError(creator, 'pipe anything to', target, 'append')
      }
      if (
        isGroupStreamName(name)
          ? !standing.isNode(creator) && !isOperator(rules, creator, standing.timestamp)
          : findGrant(rules, creator, 'create', { pattern: name }, { at: standing.timestamp }) == null
      ) {
        return new NotAllowedError(creator, 'make', name, 'create')
      }
      // otherwise a malicious node could name its own key, and forge a recovery later
      if (!areSameKeys(made.genesis.descriptor.recoveryKeys, standing.part(recoveryKeys).current)) {
        return new BusyError(`The genesis of ${name} doesn't have the cluster's current recovery keys`)
      }
      if (part.byId.size >= STREAMS_MAX) {
        return new CatalogFullError('streams', STREAMS_MAX)
      }
      if (source != null && groupsOf(part, source).length >= GROUPS_OF_STREAM_MAX) {
        return new CatalogFullError(`consumer groups of ${source.name}`, GROUPS_OF_STREAM_MAX)
      }
      for (const [measure, amount] of [['streams', 1], ['roomBytes', roomOf(named)]] as const) {
        const quota = quotaOf(part, rules, named, measure, standing)
        if (quota != null && amount > quota.left) {
          return quota.over
        }
      }
      const bounded = withQuota(named, quotaOf(part, rules, named, 'roomBytes', standing))

      return () => {
        add(part, bounded)
        setLists(rules, stream, { name, writers: settings.writers, readers: settings.readers, admins: settings.admins })
      }
    },

    streamRemoved: (part, { streamId, graceMs }, standing) => {
      const named = byHash(part, streamId)
      if (named == null || named.purgeAt != null) {
        return new StreamNotFoundError(named?.name ?? 'to remove')
      }
      if (named.stream === standing.cluster) {
        return new InvalidArgumentError("The catalog can't be removed")
      }
      if (graceMs > GRACE_MS_MAX) {
        return new InvalidArgumentError(`A grace of ${graceMs} ms is over the limit of ${GRACE_MS_MAX}`)
      }
      const wrong = checkAdmin(named, 'remove', standing)
      if (wrong != null) {
        return wrong
      }

      return () => {
        // the groups and pipelines of a removed stream don't belong to the next one with its name
        for (const gone of [named, ...belongingTo(part, named)]) {
          takeName(part, { ...gone, purgeAt: Math.min(standing.timestamp + graceMs * 1000, Number.MAX_SAFE_INTEGER) })
          markGone(standing.part(access), gone.stream, true)
        }
      }
    },

    streamRestored: (part, { streamId, name }, standing) => {
      const [named, other] = name == null
        ? [byHash(part, streamId)]
        : [...part.byId.values()].filter(removed => removed.purgeAt != null && removed.name === name)
      if (other != null) {
        return new InvalidArgumentError(`Several removed streams had the name ${name}: restore one by its id`)
      }
      if (named?.purgeAt == null) {
        return new StreamNotFoundError(`${named?.name ?? name ?? 'that is to be restored'}, removed,`)
      }
      const wrong = checkAdmin(named, 'restore', standing)
      if (wrong != null) {
        return name != null && !mayFind(named, standing) ? new StreamNotFoundError(`${name}, removed,`) : wrong
      }
      const holder = part.byName.get(named.name)
      if (holder != null) {
        return new StreamExistsError(named.name, holder.stream)
      }

      return () => {
        // their names may be in use by now
        const own = belongingTo(part, named).filter((one, index, all) =>
          !part.byName.has(one.name) && all.findLastIndex(({ name }) => name === one.name) === index
        )
        for (const { purgeAt: _, ...restored } of [named, ...own]) {
          replace(part, restored)
          markGone(standing.part(access), restored.stream, false)
        }
      }
    },

    /** Changes the stream's own lists; omitted ones stay unchanged. */
    streamListed: (part, { streamId, writers, readers, admins }, standing) => {
      const named = byHash(part, streamId)
      // a group has the permissions of its source
      if (
        named == null || named.purgeAt != null || named.stream === standing.cluster ||
        isGroupStreamName(named.name)
      ) {
        return new StreamNotFoundError('to change the lists of')
      }
      const rules = standing.part(access)
      const own = rules.lists.get(named.stream)!
      const isMore = ([[writers, own.writers], [readers, own.readers], [admins, own.admins]] as const).some((
        [list, now]
      ) => list?.peers.some(peer => !now.includes(peer)) === true)
      const wrong = checkAdmin(named, 'change the lists of', standing) ?? (isMore
        ? checkUntil(rules, undefined, 'admin', { pattern: named.name, stream: named.stream }, standing)
        : undefined) ??
        checkPeers(writers, readers, admins)

      return wrong ?? (() => {
        setLists(rules, named.stream, {
          name: named.name,
          writers: writers?.peers ?? own.writers,
          readers: readers?.peers ?? own.readers,
          admins: admins?.peers ?? own.admins
        })
      })
    },

    /**
     * Grants some more storage than requested, so that a growing stream rarely asks. A stream that uses much less
     * returns it.
     */
    streamGrown: (part, { streamId, roomBytes }, standing) => {
      const named = byHash(part, streamId)
      if (!standing.isNode(standing.author)) {
        return new NotAllowedError(standing.author, 'give room to streams of', `cluster ${standing.cluster}`)
      }
      if (named == null || roomBytes > ROOM_BYTES_MAX) {
        return named == null
          ? new StreamNotFoundError('to reserve space for')
          : new InvalidArgumentError(`No stream has ${roomBytes} bytes of room`)
      }
      const quota = quotaOf(part, standing.part(access), named, 'roomBytes', standing)
      if (quota != null && roomBytes > quota.left) {
        return quota.over
      }
      const given = roomBytes < roomOf(named)
        ? roomBytes
        : Math.min(quota?.left ?? roomBytes, roomBytes + Math.floor(roomBytes * GROWTH))

      return () => {
        replace(part, { ...withQuota(named, quota), roomBytes: given })
      }
    },

    /** Purges a stream after its grace period, as reported by a node; an earlier restore wins. */
    streamPurged: (part, { streamId }, { author, cluster, isNode, timestamp, part: partOf }) => {
      const named = byHash(part, streamId)
      if (!isNode(author)) {
        return new NotAllowedError(author, 'purge streams of', `cluster ${cluster}`)
      }
      if (named?.purgeAt == null || timestamp < named.purgeAt) {
        return new InvalidArgumentError(
          `Stream ${named?.name ?? 'that is purged'} can not be purged ${
            named?.purgeAt == null ? 'without being removed' : 'yet'
          }`
        )
      }
      if (part.purged.size >= PURGED_MAX) {
        return new CatalogFullError('ids of purged streams', PURGED_MAX)
      }

      return () => {
        part.byId.delete(named.stream)
        part.purged.add(named.stream)
        setLists(partOf(access), named.stream, undefined)
        forgetErasures(partOf(erasures), named.stream)
      }
    }
  },

  encode: ({ byId, purged }) => PbStreamsPart.encode({
    streams: sorted(byId).map((
      { genesisBytes, height, purgeAt, roomBytes, quotaBytes, payer = '' }
    ) => ({
      payer,
      genesis: genesisBytes,
      height,
      purgeAt,
      roomBytes,
      quotaBytes
    })),
    purged: [...purged].sort().map(id => idToHash(id))
  }),

  decode: bytes => {
    const { streams, purged } = PbStreamsPart.decode(bytes)
    const part: Streams = {
      byId: new Map(),
      byName: new Map(),
      purged: new Set(purged.map(hash => hashToId(hash)))
    }
    for (const { genesis, height, purgeAt, roomBytes, quotaBytes, payer } of streams) {
      const named = namedBy(genesis, height)
      if (named instanceof CatenaryError) {
        throw named
      }
      replace(part, {
        ...named,
        ...(purgeAt == null ? {} : { purgeAt }),
        ...(roomBytes == null ? {} : { roomBytes }),
        ...(quotaBytes == null ? {} : { quotaBytes }),
        ...(payer === '' ? {} : { payer })
      })
    }

    return part
  }
}

/** Adds the cluster's own first stream, which no block names. */
export function nameCatalog (part: Streams, genesisBytes: Uint8Array): void {
  add(part, namedBy(genesisBytes, 0) as NamedStream)
}

function add ({ byId, byName }: Streams, named: NamedStream): void {
  byId.set(named.stream, named)
  byName.set(named.name, named)
}

/** Releases a stream's name, which may belong to another one by now. */
function takeName (part: Streams, gone: NamedStream): void {
  if (part.byName.get(gone.name)?.stream === gone.stream) {
    part.byName.delete(gone.name)
  }
  replace(part, gone)
}

/** Updates a stream. It has its name as long as it isn't removed. */
function replace (part: Streams, named: NamedStream): void {
  if (named.purgeAt == null) {
    add(part, named)
  } else {
    part.byId.set(named.stream, named)
  }
}

/**
 * Returns the streams that belong to this one, and are removed and restored with it: those of its groups, and of the
 * pipelines that write to it.
 */
function belongingTo ({ byId }: Streams, { name, purgeAt }: NamedStream): NamedStream[] {
  // in order, so that every node chooses the same one of several with a name
  return [...byId.values()].sort((a, b) => a.height - b.height).filter(other =>
    other.purgeAt === purgeAt && belongsTo(other.name, name)
  )
}

function groupsOf (part: Streams, named: NamedStream): NamedStream[] {
  return belongingTo(part, named).filter(({ name }) =>
    isGroupStreamName(name) && sourceOfGroupStream(name) === named.name
  )
}

/** Returns the storage charged for a stream, for all copies together. */
function roomOf ({ roomBytes, genesis: { descriptor: { settings } } }: NamedStream): number {
  return roomBytes ?? settings.segmentBytes * settings.replication
}

/** Returns the peer whose quota a stream uses. */
export function quotaOwnerOf ({ payer, genesis: { creator } }: NamedStream): string {
  return payer ?? creator
}

interface QuotaLeft {
  readonly left: number
  readonly over: QuotaError
}

function withQuota ({ quotaBytes: _, ...named }: NamedStream, quota: QuotaLeft | undefined): NamedStream {
  return quota == null ? named : { ...named, quotaBytes: quota.over.limit }
}

/** Returns the name that grants have to cover: for a group, its source's. */
function grantedName ({ name }: NamedStream): string {
  return isGroupStreamName(name) ? sourceOfGroupStream(name) : name
}

/**
 * Returns true if the payer may no longer create such streams: the last quota then continues to apply to the existing
 * ones.
 */
function isOnLastQuota (rules: Rules, named: NamedStream, at: Timestamp): boolean {
  return named.quotaBytes != null &&
    [...rulesFor(rules, quotaOwnerOf(named), 'create', grantedName(named), { at })].length === 0
}

/**
 * Returns the rest of the payer's quota for a stream; undefined if it is unlimited. Removed streams count until they
 * are purged.
 */
function quotaOf (
  part: Streams,
  rules: Rules,
  named: NamedStream,
  measure: 'streams' | 'roomBytes',
  { timestamp, cluster }: Pick<ApplyContext, 'timestamp' | 'cluster'>
): QuotaLeft | undefined {
  const { stream, quotaBytes } = named
  const name = grantedName(named)
  if (measure === 'roomBytes' && isOnLastQuota(rules, named, timestamp)) {
    const others = [...part.byId.values()].filter(other =>
      other.stream !== stream && other.quotaBytes != null && quotaOwnerOf(other) === quotaOwnerOf(named)
    )
    return {
      left: quotaBytes! - others.reduce((sum, other) => sum + roomOf(other), 0),
      over: new QuotaError(MEASURED.roomBytes.words, quotaBytes!, quotaOwnerOf(named), name)
    }
  }
  const quotas = boundsOf(rules, quotaOwnerOf(named), 'create', name, measure, timestamp).map(rule => {
    const others = [...part.byId.values()].filter(other =>
      other.stream !== stream && other.stream !== cluster &&
      covers(rule.pattern, grantedName(other)) && isMeant(rules, rule.subject, quotaOwnerOf(other))
    )
    const used = others.reduce((sum, other) => sum + (measure === 'streams' ? 1 : roomOf(other)), 0)

    return { left: rule.quota![measure]! - used, over: overQuota(rule, measure) }
  })

  return quotas.length === 0 ? undefined : quotas.reduce((most, quota) => quota.left > most.left ? quota : most)
}

/** Returns true if the catalog has to grant this much storage to the stream first. */
export function mustAskForRoom (rules: Rules, named: NamedStream, bytes: number, at: Timestamp): boolean {
  return bytes > roomOf(named) && isRoomBounded(rules, named, at)
}

/**
 * Returns true if the stream uses so much less than it was granted that the payer's other streams should get the rest.
 */
export function hasRoomToReturn (rules: Rules, named: NamedStream, bytes: number, at: Timestamp): boolean {
  return named.roomBytes != null && bytes < named.roomBytes * (1 - GROWTH) && isRoomBounded(rules, named, at)
}

/** Returns false for a group's stream, which is trimmed to a fixed size: an exhausted quota must not stop consumers. */
function isRoomBounded (rules: Rules, named: NamedStream, at: Timestamp): boolean {
  return !isGroupStreamName(named.name) &&
    (boundsOf(rules, quotaOwnerOf(named), 'create', named.name, 'roomBytes', at).length > 0 ||
      isOnLastQuota(rules, named, at))
}

/** Decodes a stream from its genesis; returns the error if it is invalid. */
function namedBy (genesisBytes: Uint8Array, height: Height): NamedStream | CatenaryError {
  try {
    // a copy, because the argument may be a view of a whole frame
    const bytes = Uint8Array.from(genesisBytes)
    const genesis = decodeGenesis(bytes)
    const { name } = genesis.descriptor.settings

    return isHashId(name)
      ? new InvalidArgumentError(`Invalid stream name ${name}: it looks like the id of a stream`)
      : { stream: streamIdOf(bytes), name, genesis, genesisBytes: bytes, height }
  } catch (err) {
    if (err instanceof CatenaryError) {
      return err
    }
    throw err
  }
}

function byHash ({ byId }: Streams, hash: Uint8Array): NamedStream | undefined {
  return hash.length === HASH_BYTES ? byId.get(hashToId(hash)) : undefined
}

function checkPeers (
  ...lists: ReadonlyArray<{ readonly peers: readonly string[] } | undefined>
): CatenaryError | undefined {
  const peers = lists.flatMap(list => list?.peers ?? [])
  const wrong = peers.find(peer => peer !== ALL && !isPeerId(peer))
  if (wrong != null || lists.some(list => (list?.peers.length ?? 0) > PEERS_MAX)) {
    return new InvalidArgumentError(
      wrong == null ? `A list has over ${PEERS_MAX} peers` : `${wrong} is neither a peer id nor ${ALL}`
    )
  }

  return undefined
}

/**
 * Checks the permission for an irreversible change, which requires an admin by name; for a group, one of its source.
 */
function checkAdmin (
  { stream, name }: NamedStream,
  words: string,
  { author, timestamp, part, holderOf }: ApplyContext
): CatenaryError | undefined {
  const source = sourceOfGroupStream(name)

  return findGrant(
      part(access),
      author,
      'admin',
      { pattern: source, stream: isGroupStreamName(name) ? holderOf(source) : stream },
      { at: timestamp, byName: true }
    ) == null
    ? new NotAllowedError(
      author,
      words,
      mayFind({ stream, name }, { author, timestamp, part }) ? name : stream,
      'admin'
    )
    : undefined
}

/** Returns true if the author may learn that the stream exists, and its name: that requires some permission for it. */
function mayFind (
  { stream, name }: Pick<NamedStream, 'stream' | 'name'>,
  { author, timestamp, part }: Pick<ApplyContext, 'author' | 'timestamp' | 'part'>
): boolean {
  return (['read', 'append'] as const).some(right =>
    findGrant(part(access), author, right, { pattern: sourceOfGroupStream(name), stream }, { at: timestamp }) != null
  )
}
