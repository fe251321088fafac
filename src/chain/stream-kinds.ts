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
  backup: 'copy'
}
const CATALOG: StreamKind = { ...USER, name: 'catalog', holds: 'state', isListed: false, isArchived: false }
const PIPELINE: StreamKind = { ...CATALOG, name: 'pipeline', parentOf: targetOfPipelineStream, backup: 'withParent' }
const GROUP: StreamKind = {
  name: 'group',
  holds: 'state',
  writtenBy: 'nodes',
  parentOf: sourceOfGroupStream,
  permissions: 'parent',
  chargedTo: 'parent',
  isListed: false,
  isArchived: false,
  backup: 'withParent'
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
  chargedTo: 'contents'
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
  backup: 'omit'
}
/** The id log of a partition, which has the digests of its records' ids. */
const IDS: StreamKind = { ...GROUP, name: 'ids' }

/** Returns the kind of the stream that has this name. */
export function kindOf (name: string): StreamKind {
  if (name.includes(GROUPS)) {
    if (name.endsWith(ID_LOG)) {
      return IDS
    }
    return name.startsWith(TRANSACTION_STREAM_PREFIX) ? COORDINATOR : GROUP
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
