/**
 * The kinds of streams, and the rules that differ between them. A stream's name determines its kind. Code should test a
 * property such as `holds`, and not the kind's name, so that it covers every kind with that property.
 */

/** the name of the catalog, the stream in which a cluster keeps its own state */
export const CATALOG_NAME = 'catalog'

const GROUPS = '/groups/'
const PIPELINES = '/pipelines/'
const COMPANION = '/compacted'
/** An id log is named like the stream of a group, because users' streams could already have any other name. */
const ID_LOG = `${GROUPS}~ids`

/** The streams of the coordinators of transactions are named by this prefix and a number. */
export const TRANSACTION_STREAM_PREFIX = `${GROUPS}transactions-`

/**
 * A change that an admin can ask for. `interval` is that durability, and `lists` are the stream's own writers, readers
 * and admins. `tuning` stands for the settings that can't lose anything: sizes, compression, and the durability `sync`.
 */
export type AdminChange =
  | 'lock'
  | 'trim'
  | 'retention'
  | 'interval'
  | 'compaction'
  | 'erasure'
  | 'removal'
  | 'replication'
  | 'tuning'
  | 'partitions'
  | 'assignment'
  | 'archive'
  | 'lists'

/** The rules for one kind of stream. */
export interface StreamKind {
  readonly name: 'user' | 'catalog' | 'group' | 'pipeline' | 'companion' | 'coordinator' | 'ids'
  /**
   * What the stream contains. Only users' `data` can be erased on request, indexed, partitioned, or written by
   * transactions. `survivors` are the copies that a compaction makes of the parent's records, and are erased together
   * with those records.
   */
  readonly holds: 'data' | 'state' | 'survivors'
  /** who creates the stream, and decides what it contains */
  readonly writtenBy: 'clients' | 'nodes'
  /**
   * Returns the name of the parent stream, with which this stream is removed and restored. The name is empty for a
   * stream that serves the whole cluster, and undefined for a stream without a parent.
   */
  readonly parentOf: (name: string) => string | undefined
  /** which grants apply to the stream: those for its own name, those for its parent, or only those of operators */
  readonly permissions: 'own' | 'parent' | 'operators'
  /**
   * Whose storage quota the stream counts against. With `contents`, each record counts for the stream that the record
   * belongs to. Only a stream that is charged to `itself` is stopped by a quota.
   */
  readonly chargedTo: 'itself' | 'parent' | 'contents'
  /** true if lists of streams show it by default */
  readonly isListed: boolean
  readonly isArchived: boolean
  /**
   * how backups treat the stream. With `withParent`, it is backed up, but is only usable together with its parent,
   * whose id and heights it refers to
   */
  readonly backup: 'copy' | 'withParent' | 'omit'
  /**
   * The changes that an admin may make to the stream. The catalog judges its commands by this list, so a new answer for
   * one of them needs a new level.
   */
  readonly allows: 'all' | readonly AdminChange[]
  /** for the error that refuses any other change: what the stream is for, and what to do instead */
  readonly advice: string
}

const USER: StreamKind = {
  name: 'user',
  holds: 'data',
  writtenBy: 'clients',
  parentOf: () => undefined,
  permissions: 'own',
  chargedTo: 'itself',
  isListed: true,
  isArchived: true,
  backup: 'copy',
  allows: 'all',
  advice: ''
}
const CATALOG: StreamKind = {
  ...USER,
  name: 'catalog',
  holds: 'state',
  isListed: false,
  isArchived: false,
  allows: [],
  advice: "It has the cluster's members, streams and permissions. Change those with their own commands"
}
const PIPELINE: StreamKind = {
  ...CATALOG,
  name: 'pipeline',
  parentOf: targetOfPipelineStream,
  backup: 'withParent',
  allows: ['removal', 'replication', 'tuning', 'lists'],
  advice: 'It has the position of a pipeline. To end the pipeline, use catenary pipeline delete'
}
const GROUP: StreamKind = {
  name: 'group',
  holds: 'state',
  writtenBy: 'nodes',
  parentOf: sourceOfGroupStream,
  permissions: 'parent',
  chargedTo: 'parent',
  isListed: false,
  isArchived: false,
  backup: 'withParent',
  allows: ['removal', 'replication', 'tuning'],
  advice: 'It has the state of a consumer group. Pause, reset or delete the group instead: see catenary group --help'
}
/** A stream with the state of many of Kafka's consumer groups, which has no parent. */
const KAFKA_GROUPS: StreamKind = {
  ...GROUP,
  allows: ['replication', 'tuning'],
  advice: "It has the offsets of Kafka's groups. Use kafka-consumer-groups to reset or delete a group"
}
/**
 * The companion of a compacted stream, which holds the survivors: the records that a compaction has kept. The survivors
 * of the latest compaction count against the compacted stream's quota, and a quota never stops a compaction.
 */
const SURVIVORS: StreamKind = {
  ...GROUP,
  name: 'companion',
  holds: 'survivors',
  parentOf: name => name.slice(0, -COMPANION.length),
  chargedTo: 'contents',
  allows: [],
  advice: 'It has the records that compactions have kept. Change the compacted stream instead'
}
/**
 * The stream in which a coordinator keeps the records of all clients' unfinished transactions. It isn't backed up,
 * because a backup would keep records that were aborted or erased.
 */
const COORDINATOR: StreamKind = {
  ...GROUP,
  name: 'coordinator',
  permissions: 'operators',
  chargedTo: 'contents',
  backup: 'omit',
  allows: ['replication', 'tuning'],
  advice: 'It has the records of unfinished transactions. To end one, use catenary transaction abort'
}
/** The id log of a partition, which has the digests of its records' ids. */
const IDS: StreamKind = {
  ...GROUP,
  name: 'ids',
  advice: "It has the ids of a stream's records, and deletes them after the id window. Change that stream instead"
}

/** Returns the kind of the stream that has this name. */
export function kindOf (name: string): StreamKind {
  if (name.includes(GROUPS)) {
    if (name.endsWith(ID_LOG)) {
      return IDS
    }
    if (name.startsWith(TRANSACTION_STREAM_PREFIX)) {
      return COORDINATOR
    }
    return name.startsWith(GROUPS) ? KAFKA_GROUPS : GROUP
  }
  if (targetOfPipelineStream(name) != null) {
    return PIPELINE
  }
  if (name.endsWith(COMPANION)) {
    return SURVIVORS
  }

  return name === CATALOG_NAME ? CATALOG : USER
}

/** Returns the name of the stream that an internal stream belongs to; undefined for other streams. */
export function parentOf (name: string): string | undefined {
  return kindOf(name).parentOf(name)
}

/** Returns the name of the stream whose permissions apply to a stream. */
export function governingName (name: string): string {
  return kindOf(name).permissions === 'own' ? name : parentOf(name)!
}

/** Returns the name of the stream in which a consumer group keeps its state. */
export function groupStreamName (source: string, group: string): string {
  return `${source}${GROUPS}${group}`
}

/**
 * Returns the name of the stream that a group reads, given the name of the group's own stream; returns any other name
 * unchanged.
 */
export function sourceOfGroupStream (name: string): string {
  const at = name.indexOf(GROUPS)

  return at < 0 ? name : name.slice(0, at)
}

/** Returns a group's name, which may have slashes, given the name of the group's own stream. */
export function groupOfStream (name: string): string {
  return name.slice(name.indexOf(GROUPS) + GROUPS.length)
}

/** Returns the name of the stream in which a pipeline keeps its checkpoints. */
export function pipelineStreamName (target: string, pipeline: string): string {
  return `${target}${PIPELINES}${pipeline}`
}

/** Returns the target stream of a pipeline, given the name of the pipeline's own stream; undefined for other names. */
export function targetOfPipelineStream (name: string): string | undefined {
  const at = name.lastIndexOf(PIPELINES)

  return at <= 0 ? undefined : name.slice(0, at)
}

/** Returns a pipeline's name, given the name of the pipeline's own stream. */
export function pipelineOfStream (name: string): string {
  return name.slice(name.lastIndexOf(PIPELINES) + PIPELINES.length)
}

/** Returns the name of the stream in which a partition's master saves the digests of ids. */
export function idLogName (partition: string): string {
  return `${partition}${ID_LOG}`
}

/** Returns the name of a stream's companion, which has the records that the stream's compactions have kept. */
export function companionName (stream: string): string {
  return `${stream}${COMPANION}`
}

/**
 * Returns true if `name` is an internal stream that belongs to `stream`. That is its companion, the stream of one of
 * its consumer groups, or the stream of a pipeline that writes to it.
 */
export function belongsTo (name: string, stream: string): boolean {
  return name === companionName(stream) || [GROUPS, PIPELINES].some(kind => name.startsWith(`${stream}${kind}`))
}
