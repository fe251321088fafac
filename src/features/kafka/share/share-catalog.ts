/** Finds share groups in the catalog. The share group `ID` has the native group `share.ID` on each of its topics. */
import {
  fromText,
  groupStreamName,
  isStreamName,
  kindOf,
  parentOf,
  pipelineOfStream,
  sha256,
  toHex
} from '../../../chain/index.js'
import { SHARE_PREFIX } from '../../../chain/share-prefix.js'
import { isTopicName } from '../../../access/topic-name.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import type { GatewayRuntime } from '../runtime.js'
import type { StreamId } from '../../../chain/index.js'
import type { NamedStream } from '../../../cluster/catalog.js'

/** With its prefix, the name of the native group has at most 100 characters, like that of any other. */
const ID_LENGTH_MAX = 100 - SHARE_PREFIX.length
/** matches the parts by which the names of internal streams are recognized */
const RESERVED = /\/(groups|pipelines|compacted)(\/|$)/
const COPIER_HASH_BYTES = 12
const COPIER_NAME = new RegExp(`^${SHARE_PREFIX}[0-9a-f]{${2 * COPIER_HASH_BYTES}}$`)
const INFIX = groupStreamName('', SHARE_PREFIX)

type Catalog = GatewayRuntime['catalog']

/** The pipeline as which a share group writes the dead letters of one partition. It outlasts the group. */
export interface DeadLetterCopier {
  readonly name: string
  /** the pipeline's own stream */
  readonly stream: StreamId
  /** partition 0 of the topic with the dead letters */
  readonly target: NamedStream
}

interface ShareIndex {
  /** the catalog's end when the index was built */
  readonly end: number
  readonly byGroup: ReadonlyMap<string, ReadonlyArray<{ readonly topic: string }>>
  readonly byTopic: ReadonlyMap<string, ReadonlyArray<{ readonly group: string }>>
  readonly copiers: readonly DeadLetterCopier[]
}

const indexes = new WeakMap<Catalog, ShareIndex>()

/** @throws {KafkaError} if no share group can have this id */
export function checkShareGroup (group: string): void {
  if (!isStreamName(group) || group.length > ID_LENGTH_MAX || RESERVED.test(group)) {
    throw new KafkaError(
      KAFKA.invalidGroupId,
      `The id of a share group has 1 to ${ID_LENGTH_MAX} visible ASCII characters, without /groups, /pipelines and /compacted`
    )
  }
}

/** Returns the name of the stream with a share group's state for one partition, given the partition's name. */
export function shareStreamName (partition: string, group: string): string {
  return partition + INFIX + group
}

/** Returns the name of the pipeline that copies a group's dead letters from a partition. Its length is fixed. */
export function copierName (group: string, source: StreamId): string {
  return SHARE_PREFIX + toHex(sha256(fromText(`${source} ${group}`)).subarray(0, COPIER_HASH_BYTES))
}

/** Returns the ids of the share groups that have state on any topic. */
export function storedShareGroups (catalog: Catalog): string[] {
  return [...indexOf(catalog).byGroup.keys()]
}

/** Returns the topics on which a share group has state, in alphabetical order. */
export function topicsOfShareGroup (catalog: Catalog, group: string): string[] {
  return indexOf(catalog).byGroup.get(group)?.map(({ topic }) => topic).sort() ?? []
}

/** Returns the ids of the share groups that have state on a topic. */
export function shareGroupsOn (catalog: Catalog, topic: string): string[] {
  return indexOf(catalog).byTopic.get(topic)?.map(({ group }) => group) ?? []
}

export function deadLetterCopiers (catalog: Catalog): readonly DeadLetterCopier[] {
  return indexOf(catalog).copiers
}

function indexOf (catalog: Catalog): ShareIndex {
  const known = indexes.get(catalog)
  if (known != null && known.end === catalog.end) {
    return known
  }
  const pairs = []
  const copiers = []
  for (const { name, stream } of catalog.streams) {
    const at = name.indexOf(INFIX)
    if (at > 0 && isTopicName(name.slice(0, at))) {
      pairs.push({ topic: name.slice(0, at), group: name.slice(at + INFIX.length) })
    }
    const target = kindOf(name).name === 'pipeline' ? catalog.byName(parentOf(name)!) : undefined
    if (target != null && COPIER_NAME.test(pipelineOfStream(name))) {
      copiers.push({ name: pipelineOfStream(name), stream, target })
    }
  }
  const index = {
    end: catalog.end,
    byGroup: Map.groupBy(pairs, ({ group }) => group),
    byTopic: Map.groupBy(pairs, ({ topic }) => topic),
    copiers
  }
  indexes.set(catalog, index)

  return index
}
