/** Compares the topics and groups of a cluster with their copies. */
import { isDeepStrictEqual } from 'node:util'
import { InvalidArgumentError } from '../../base/errors.js'
import { formatCount } from '../../base/format-count.js'
import { compareByKey, compareInOrder } from './compare-records.js'
import { GroupPosition } from './group-position.js'
import type { RecordDifference } from './compare-records.js'
import type { Clusters, ClusterState, Difference, GroupOffset, Side, TopicPartition, TopicState } from './types.js'

export interface CompareOptions {
  /** corrects the offsets of the copy's groups, provided that nothing else differs @default false */
  readonly setOffsets?: boolean
  /** accepts that the copy has deleted its oldest records, unless a group still needs them @default false */
  readonly allowDeleted?: boolean
  /** is called before each topic is read */
  readonly onTopic?: (topic: string) => void
}

export interface CompareReport {
  /** the names of the two clusters in MirrorMaker's file */
  readonly source: string
  readonly copy: string
  readonly topics: readonly string[]
  readonly groups: readonly string[]
  /** the number of records that are equal. In a compacted topic, only the latest record of each key counts */
  readonly records: number
  /** the number of records at the start of the copy that the source has deleted, so that they can't be compared */
  readonly olderRecords: number
  /** the number of records at the start of the source that the copy has deleted */
  readonly deletedRecords: number
  /** the number of offsets that were corrected or deleted */
  readonly offsetsSet: number
  /** empty if the copy is complete. Of a partition's records, only the first difference is listed */
  readonly differences: readonly Difference[]
}

/**
 * Reads all committed records of both clusters, and compares them and the next record of each group.
 *
 * @throws {InvalidArgumentError} if there is nothing to compare, or both sides are the same cluster
 */
export async function compareClusters (clusters: Clusters, options: CompareOptions = {}): Promise<CompareReport> {
  const source = await clusters.describe('source')
  const copy = await clusters.describe('copy')
  if (source.id === copy.id) {
    throw new InvalidArgumentError(
      `${source.alias} and ${copy.alias} are the same cluster. Check their bootstrap.servers`
    )
  }
  if (source.topics.length === 0) {
    throw new InvalidArgumentError(
      `No topic of ${source.alias} is selected. Check the setting topics, and that your login may describe them`
    )
  }
  const comparison = new Comparison(clusters, source, copy, options)
  for (const topic of source.topics) {
    options.onTopic?.(topic.name)
    await comparison.addTopic(topic)
  }
  const { counts, corrections } = comparison
  const sourceAfter = await clusters.describe('source')
  const copyAfter = await clusters.describe('copy')
  const differences = [
    ...comparison.differences,
    ...topicsOnlyIn(copy, source),
    ...changesOf(source, sourceAfter),
    ...usesOf(sourceAfter),
    ...changesOf(copy, copyAfter),
    ...unseenIn(source)
  ]
  const corrects = options.setOffsets === true && differences.every(({ kind }) => kind === 'group')
  if (corrects) {
    const byGroup = Map.groupBy(corrections, ({ group }) => group)
    const active = copyAfter.groups.find(({ name, hasMembers }) => hasMembers && byGroup.has(name))
    if (active != null) {
      throw new InvalidArgumentError(`Group ${active.name} has members on ${copy.alias}. Stop them to set its offsets`)
    }
    for (const [group, own] of byGroup) {
      await correct(clusters, group, own)
    }
  }

  return {
    source: source.alias,
    copy: copy.alias,
    topics: source.topics.map(({ name }) => name),
    groups: source.groups.map(({ name }) => name),
    ...counts,
    offsetsSet: corrects ? corrections.length : 0,
    differences: corrects ? [] : differences
  }
}

/** The offset that a group needs in a partition of the copy; undefined if it must have none. */
interface Correction extends TopicPartition {
  readonly group: string
  readonly offset: number | undefined
}

async function correct (clusters: Clusters, group: string, corrections: readonly Correction[]): Promise<void> {
  const offsets = corrections.filter((one): one is Correction & GroupOffset => one.offset != null)
  const surplus = corrections.filter(({ offset }) => offset == null)
  if (offsets.length > 0) {
    await clusters.setOffsets(group, offsets)
  }
  if (surplus.length > 0) {
    await clusters.deleteOffsets(group, surplus)
  }
}

const COUNTED = ['records', 'olderRecords', 'deletedRecords'] as const
type Counts = Record<typeof COUNTED[number], number>

/** The result of reading a partition and its copy once. */
interface Pass {
  readonly difference: RecordDifference | undefined
  readonly counts: Counts
  readonly positions: readonly GroupPosition[]
}

class Comparison {
  readonly differences: Difference[] = []
  readonly corrections: Correction[] = []
  readonly counts = noCounts()
  readonly #clusters: Clusters
  readonly #source: ClusterState
  readonly #copy: ClusterState
  readonly #options: CompareOptions

  constructor (clusters: Clusters, source: ClusterState, copy: ClusterState, options: CompareOptions) {
    this.#options = options
    this.#clusters = clusters
    this.#source = source
    this.#copy = copy
  }

  async addTopic (original: TopicState): Promise<void> {
    const { name: topic, partitions: { length: count } } = original
    const copied = this.#copy.topics.find(({ name }) => name === topic)
    if (copied == null) {
      this.differences.push({ kind: 'topic', topic, message: 'The topic has no copy that your login may describe' })
    } else if (copied.partitions.length !== count) {
      const message = `The copy has ${formatCount(copied.partitions.length, 'partition')}, and the source ${count}`
      this.differences.push({ kind: 'topic', topic, message })
    } else if (isCompacted(copied) !== isCompacted(original)) {
      const message = `The copy has cleanup.policy=${copied.cleanup}, and the source ${original.cleanup}`
      this.differences.push({ kind: 'topic', topic, message })
    } else {
      for (const partition of original.partitions.keys()) {
        await this.#addPartition({ topic, partition }, { source: original, copy: copied })
      }
    }
  }

  async #addPartition (where: TopicPartition, topics: Record<Side, TopicState>): Promise<void> {
    const { stableEnd, end } = topics.copy.partitions[where.partition]!
    if (stableEnd < end) {
      const message = `The copy has an open transaction, which hides its records from offset ${stableEnd} on`
      this.differences.push({ ...where, kind: 'uncommitted', message })
      return
    }
    let pass = await this.#read(where, topics, 'source')
    if (pass.difference != null && deletedMaxOf(topics.copy, where) > 0) {
      const second = await this.#read(where, topics, 'copy')
      pass = second.difference == null || second.counts.records > pass.counts.records ? second : pass
    }
    for (const name of COUNTED) {
      this.counts[name] += pass.counts[name]
    }
    const difference = pass.difference ?? this.#deletionIn(pass)
    if (difference != null) {
      this.differences.push({ ...where, ...difference })
      return
    }
    for (const position of pass.positions) {
      const { group, rightOffset: offset } = position
      const message = position.problem()
      if (message != null) {
        this.differences.push({ ...where, kind: 'group', group, message })
        this.corrections.push({ ...where, group, offset })
      }
    }
    const inSource = offsetsByGroup(this.#source, where)
    for (const [group, offset] of offsetsByGroup(this.#copy, where)) {
      if (!inSource.has(group)) {
        const message = `Group ${group} has the offset ${offset} in the copy, and none in the source`
        this.differences.push({ ...where, kind: 'group', group, message })
        this.corrections.push({ ...where, group, offset: undefined })
      }
    }
  }

  /** @param shorter - the side that may have deleted more of its oldest records than the other */
  async #read (where: TopicPartition, topics: Record<Side, TopicState>, shorter: Side): Promise<Pass> {
    const inCopy = topics.copy.partitions[where.partition]!
    const copiedOffsets = offsetsByGroup(this.#copy, where)
    const positions = Array.from(
      offsetsByGroup(this.#source, where),
      ([group, offset]) => new GroupPosition(group, offset, copiedOffsets.get(group), inCopy)
    )
    const counts = noCounts()
    const unpaired = shorter === 'source' ? 'olderRecords' : 'deletedRecords'
    const compare = isCompacted(topics.source) ? compareByKey : compareInOrder
    const difference = await compare({
      read: side => this.#clusters.read(side, { ...where, ...topics[side].partitions[where.partition]! }),
      positions,
      shorter,
      deletedMax: deletedMaxOf(topics[shorter], where),
      comparesTimes: !topics.copy.hasAppendTime,
      onPair: (sourceOffset, copyOffset) => {
        counts[sourceOffset == null || copyOffset == null ? unpaired : 'records']++
        positions.forEach(position => position.add(sourceOffset, copyOffset))
      }
    })

    return { difference, counts, positions }
  }

  /** Reports the records that only the copy has deleted, unless that is allowed. */
  #deletionIn ({ counts: { deletedRecords }, positions }: Pass): RecordDifference | undefined {
    const message = `The copy has deleted records, and lacks the source's first ${
      formatCount(deletedRecords, 'record')
    }`
    const behind = positions.find(({ lost }) => lost > 0)
    if (behind != null) {
      return { kind: 'missing', message: `${message}. Group ${behind.group} hasn't read ${behind.lost} of them` }
    }

    return deletedRecords === 0 || this.#options.allowDeleted === true ? undefined : { kind: 'deleted', message }
  }
}

function noCounts (): Counts {
  return { records: 0, olderRecords: 0, deletedRecords: 0 }
}

/** Returns how many records a partition can have lost by retention or by DeleteRecords. */
function deletedMaxOf ({ cleanup, partitions }: TopicState, { partition }: TopicPartition): number {
  return cleanup === 'compact' ? 0 : partitions[partition]!.start
}

function unseenIn ({ alias, unmatched }: ClusterState): Difference[] {
  return unmatched.map(({ setting, entry }) => {
    const wanted = setting === 'topics' ? 'topic' : 'group with offsets in these topics'
    return { kind: 'unseen', message: `The entry ${entry} in ${setting} selects no ${wanted} on ${alias}` }
  })
}

function topicsOnlyIn (copy: ClusterState, source: ClusterState): Difference[] {
  const originals = new Set(source.topics.map(({ name }) => name))
  const message = `Only the copy has this topic, or your login on ${source.alias} may not describe it`

  return copy.topics.filter(({ name }) => !originals.has(name))
    .map(({ name }) => ({ kind: 'topic', topic: name, message }))
}

/** Returns the signs that clients still use the source, although it hasn't changed. */
function usesOf ({ alias, topics, groups }: ClusterState): Difference[] {
  const uses: Difference[] = []
  for (const { name: topic, partitions } of topics) {
    for (const [partition, { end, stableEnd }] of partitions.entries()) {
      if (stableEnd < end) {
        uses.push({ kind: 'in use', topic, partition, message: `A transaction is open since offset ${stableEnd}` })
      }
    }
  }
  for (const { name: group } of groups.filter(({ hasMembers }) => hasMembers)) {
    uses.push({ kind: 'in use', group, message: `Group ${group} still consumes on ${alias}` })
  }

  return uses
}

/** Returns what has changed in a cluster during the comparison, which is then outdated. */
function changesOf (before: ClusterState, after: ClusterState): Difference[] {
  const during = `on ${after.alias} during the comparison`
  const changes: Difference[] = []
  for (const [topic, earlier, later] of pairsOf(before.topics, after.topics)) {
    if (earlier == null || later?.partitions.length !== earlier.partitions.length) {
      changes.push({ kind: 'in use', topic, message: `The topic was created, deleted or extended ${during}` })
      continue
    }
    for (const [partition, { stableEnd }] of later.partitions.entries()) {
      if (stableEnd !== earlier.partitions[partition]!.stableEnd) {
        changes.push({ kind: 'in use', topic, partition, message: `A producer has written ${during}` })
      }
    }
  }
  for (const [group, earlier, later] of pairsOf(before.groups, after.groups)) {
    if (!isDeepStrictEqual(earlier?.offsets, later?.offsets)) {
      changes.push({ kind: 'in use', group, message: `The offsets of group ${group} have changed ${during}` })
    }
  }

  return changes
}

/** Returns each name that is in either list, with its item in each list. */
function pairsOf<T extends { readonly name: string }> (
  ones: readonly T[],
  others: readonly T[]
): Array<[name: string, one: T | undefined, other: T | undefined]> {
  const first = new Map(ones.map(item => [item.name, item]))
  const second = new Map(others.map(item => [item.name, item]))

  return Array.from(new Set([...first.keys(), ...second.keys()]), name => [name, first.get(name), second.get(name)])
}

function offsetsByGroup ({ groups }: ClusterState, { topic, partition }: TopicPartition): Map<string, number> {
  return new Map(groups.flatMap(({ name, offsets }) => {
    const own = offsets.find(one => one.topic === topic && one.partition === partition)
    return own == null ? [] : [[name, own.offset]]
  }))
}

function isCompacted ({ cleanup }: TopicState): boolean {
  return cleanup.includes('compact')
}
