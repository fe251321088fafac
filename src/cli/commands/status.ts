import { ClusterUnavailableError } from '../../base/errors.js'
import { withNodeNames } from '../../base/node-names.js'
import { hashToId, receiptToJson } from '../../chain/index.js'
import { nodeInTable, shortAddress } from '../output/addresses.js'
import { everyOption } from '../syntax/arguments.js'
import { describeRisks, streamsAtRisk, tryToCount } from '../output/copy-counts.js'
import { defineCommand } from '../command.js'
import { formatDuration, formatSize, formatTime } from '../syntax/sizes.js'
import { COLUMNS, cut, makeTable, wrapped } from '../output/table.js'
import { eachLook } from '../output/watch.js'
import { clusterVersionOf } from '../../client/admin/cluster-version.js'
import { compareSegments } from '../output/segment-order.js'
import { hostAmong, nodesOf } from '../../base/members.js'
import { formatCount } from '../../base/format-count.js'
import { describeVerdict, findProblems, isTroubled, masterlessStreams } from '../output/verdict.js'
import type { NodeSeen, NodeStatus } from '../../protocols/admin/service.js'
import type { NodeReport } from '../../api/surface.js'
import type { Output } from '../output/terminal.js'
import type { ClusterVersion } from '../../client/admin/cluster-version.js'

export const command = defineCommand('status', 'show the nodes and any problems; exits with 1 unless all is healthy', {
  example: '--watch',
  options: cli =>
    cli
      .option('cells', { type: 'boolean', default: false, describe: 'list each cell of a node in a row of its own' })
      .option('copies', { type: 'boolean', default: false, describe: 'list all open copies, also the healthy ones' })
      .option('watch', { type: 'boolean', default: false, describe: 'refresh until Ctrl-C' })
      .option('every', everyOption),
  run: ({ cells, copies, watch, every }) => async ({ client, terminal, output }) => {
    let problems: readonly string[] = []
    await eachLook({ everyMs: every, looks: watch ? 0 : 1 }, terminal, output, async signal => {
      const reports = await client.status({ signal })
      if (!watch && reports.every(report => report.status == null)) {
        throw new ClusterUnavailableError(
          'show its status',
          reports.map(({ peerId }) => peerId),
          reports.flatMap(({ error }) => error?.message ?? []),
          { cause: reports[0]?.error }
        )
      }
      const { level, levelMax, version } = versionIn(reports) ?? {}
      const isAnswered = reports.some(({ status }) => status != null)
      const counts = isAnswered ? await tryToCount(client, undefined, signal) : []
      const hasFailed = counts instanceof Error
      const risks = hasFailed ? [wrapped(`could not count the copies: ${counts.message}`)] : describeRisks(counts)
      const atRisk = hasFailed || !isAnswered ? undefined : streamsAtRisk(counts)
      const byNode = reportsByNode(reports)
      const members = reportsByNode(withoutFormerNodes(reports))
      problems = findProblems(members, counts)
      const details = describeStatus(members.flat(), Date.now(), output, { listsCells: cells, listsAllShards: copies })

      return {
        value: {
          healthy: problems.length === 0,
          problems,
          level,
          levelMax,
          version,
          nodes: byNode.map(nodeAsObject),
          atRisk
        },
        text: [describeVerdict(problems, members.length), details, ...risks].join('\n\n')
      }
    })
    if (!watch && problems.length > 0) {
      throw new Error('the cluster needs attention')
    }
  }
})

interface ShardOnNode {
  readonly peerId: string
  readonly shard: NodeStatus['shards'][number]
}

/** maximum characters of an address and of a stream's name in a row */
const ADDRESS_LENGTH = 40

/** minimum characters of a stream's name in a row, whatever else is in it */
const NAME_LENGTH_MIN = 8

const NAME_LENGTH = 20

/** More cells are suggested if a main thread is at least this busy, and this many cores are idle for each cell. */
const BUSY_PERCENT = 70
const IDLE_CORES_PER_CELL = 2

/**
 * Describes nodes by their own reports, and those that don't answer by what the others report. On a terminal it fits
 * the usual width.
 *
 * @param options.listsCells - each cell gets a row, instead of each node
 * @param options.listsAllShards - shards get a row even if their segment has no problem
 */
export function describeStatus (
  reports: readonly NodeReport[],
  nowMs: number,
  output: Pick<Output, 'isTerminal' | 'nameOf'>,
  { listsCells = false, listsAllShards = false } = {}
): string {
  const { isTerminal } = output
  const nameOf = ([first]: readonly NodeReport[]): string => output.nameOf(first!.peerId) ?? ''
  const byNode = reportsByNode(reports).sort((a, b) => nameOf(a).localeCompare(nameOf(b), 'en', { numeric: true }))
  const zones = zonesIn(reports)
  const zoneWidth = Math.min(NAME_LENGTH, Math.max(0, ...[...zones.values()].map(zone => zone.length + 2)))
  const hasCells = byNode.length < reports.length
  const aboutCells = hasCells ? ['cells', 'busiest'] : []
  const more = listsCells ? ['busy'] : aboutCells
  const nodes = makeTable([
    listsCells ? 'cell' : 'node',
    ...zones.size > 0 ? ['zone'] : [],
    'address',
    'uptime',
    'peers',
    'free',
    'open',
    'sealed',
    ...more
  ])
  const rows = listsCells ? byNode.flat().map(cell => [cell]) : byNode
  for (const cells of rows) {
    const { peerId, addresses, status } = cells[0]!
    const at = addresses.map(shortAddress).map(text => isTerminal ? cut(text, ADDRESS_LENGTH - zoneWidth) : text)
    const zone = zones.size > 0 ? [zones.get(peerId) ?? ''] : []
    const figures = status == null
      ? [{ content: `no response; ${seenBy(peerId, byNode.map(([first]) => first!))}`, colSpan: 5 + more.length }]
      : [...figuresOf(cells, nowMs), ...more.map(column => column === 'cells' ? answeringOf(cells) : busiestOf(cells))]
    nodes.push([nodeInTable(peerId, output), ...zone, at.join('\n'), ...figures])
  }

  const remarks = byNode.filter(needsMoreCells).map(cells =>
    `${nodeInTable(cells[0]!.peerId, output)} has a main thread that is ${
      busiestOf(cells)
    } busy while cores are idle. If it has several busy partitions, restart it with more --cells`
  )
  const isKafkaServed = reports.some(({ status }) => status?.servesKafka === true)
  // the cells of a node that is down need no remarks of their own
  const remarked = byNode.flatMap(cells => cells[0]!.status == null ? cells.slice(0, 1) : cells)
  for (const { peerId, status, error } of remarked) {
    if (status?.overloadedMs != null) {
      const time = formatDuration(status.overloadedMs)
      remarks.push(`${nodeInTable(peerId, output)} has been overloaded for ${time}: clients and background work wait`)
    }
    if (error != null) {
      remarks.push(`could not get the status of ${nodeInTable(peerId, output)}: ${error.message}`)
    } else if (isKafkaServed && status.servesKafka !== true) {
      remarks.push(
        `${nodeInTable(peerId, output)} runs without --kafka, so Kafka clients can't use the streams that it masters`
      )
    }
  }

  const shards = describeShards(listsAllShards ? openShards(reports) : withProblems(openShards(reports)), output)
  remarks.push(...shards.remarks)

  return [
    nodes.toString(),
    ...levelLines(versionIn(reports)),
    ...shards.rows.length > 0 ? [shardsTable(shards.rows, isTerminal)] : [],
    ...remarks.length > 0 ? [remarks.map(remark => wrapped(remark)).join('\n')] : [],
    ...caveatsList(reports, output),
    ...forksTable(reports, output)
  ].join('\n\n')
}

/** Returns the reports of each node's cells, ordered by their numbers. */
function reportsByNode (reports: readonly NodeReport[]): NodeReport[][] {
  const seen = new Map<string, NodeSeen>(
    statusesOf(reports).flatMap(({ nodes }) => nodes).map(cell => [cell.peerId, cell])
  )
  const numberOf = ({ peerId }: NodeReport): number => seen.get(peerId)?.cell ?? 0
  const ordered = reports.toSorted((a, b) => numberOf(a) - numberOf(b))

  return [...Map.groupBy(ordered, ({ peerId }) => seen.get(peerId)?.host ?? peerId).values()]
}

/** Leaves out the silent peers that no node counts as a member. A cluster file still lists a node that was removed. */
function withoutFormerNodes (reports: readonly NodeReport[]): NodeReport[] {
  const members = new Set(statusesOf(reports).flatMap(({ nodes }) => nodes.map(({ peerId }) => peerId)))

  return reports.filter(({ peerId, status }) => status != null || members.size === 0 || members.has(peerId))
}

/** Returns the zones by peer id, including those of the nodes that don't respond. */
function zonesIn (reports: readonly NodeReport[]): Map<string, string> {
  const seen = statusesOf(reports).flatMap(({ nodes }) => nodes)

  return new Map(seen.flatMap(({ peerId, zone = '' }) => zone === '' ? [] : [[peerId, zone]]))
}

function statusesOf (reports: readonly NodeReport[]): NodeStatus[] {
  return reports.flatMap(({ status }) => status ?? [])
}

/** Returns the uptime and the connections of the first of these cells, and the sums of all that have answered. */
function figuresOf (cells: readonly NodeReport[], nowMs: number): Array<string | number> {
  const statuses = statusesOf(cells)
  const { peerId, nodes, startedAtMs } = statuses[0]!
  const others = nodesOf(nodes).filter(node => node.peerId !== hostAmong(nodes, peerId))

  return [
    formatDuration(nowMs - startedAtMs),
    `${others.filter(({ connected }) => connected).length} of ${others.length}`,
    formatSize(statuses.reduce((sum, { freeBytes }) => sum + freeBytes, 0)),
    statuses.flatMap(({ shards }) => shards).filter(({ state }) => state === 'opened').length,
    statuses.reduce((sum, { sealed }) => sum + sealed, 0)
  ]
}

function answeringOf (cells: readonly NodeReport[]): string {
  const { length } = statusesOf(cells)

  return length === cells.length ? `${length}` : `${length} of ${cells.length}`
}

function busiestOf (cells: readonly NodeReport[]): string {
  const known = statusesOf(cells).flatMap(({ load }) => load?.busyPercent ?? [])

  return known.length === 0 ? '?' : `${Math.max(...known)} %`
}

function needsMoreCells (cells: readonly NodeReport[]): boolean {
  return statusesOf(cells).some(({ load }) =>
    load != null && load.busyPercent >= BUSY_PERCENT && load.idleCores >= IDLE_CORES_PER_CELL * cells.length
  )
}

/** Returns all shards of the segments that have a problem, so that an operator can compare their heights. */
function withProblems (all: readonly ShardOnNode[]): ShardOnNode[] {
  const shards = all.map(({ shard }) => shard)
  const masterless = masterlessStreams(shards)
  const troubled = new Set(shards.filter(isTroubled).map(({ segment }) => segment))

  return all.filter(({ shard }) => troubled.has(shard.segment) || masterless.has(shard.stream))
}

/** Returns a row for each shard, and a remark for each shard that has a reason for its state. */
function describeShards (
  shards: readonly ShardOnNode[],
  output: Pick<Output, 'isTerminal' | 'nameOf'>
): { rows: string[][], remarks: string[] } {
  const remarks: string[] = []
  const rows: string[][] = []
  for (const { peerId, shard } of shards) {
    const { name, stream, number, role, epoch, end, durableEnd, commitEnd, endKnown, state, reason } = shard
    const named = name === '' ? stream : name
    rows.push(
      [
        named,
        number,
        nodeInTable(peerId, output),
        role,
        epoch,
        end,
        durableEnd,
        endKnown ? commitEnd : `${commitEnd}?`,
        reason == null ? state : `${state} *`
      ].map(String)
    )
    if (reason != null) {
      remarks.push(
        `* ${named}, segment ${number} on ${nodeInTable(peerId, output)}: ${withNodeNames(reason, output.nameOf)}`
      )
    }
  }

  return { rows, remarks }
}

function versionIn (reports: readonly NodeReport[]): ClusterVersion | undefined {
  const statuses = statusesOf(reports)

  return statuses.length === 0 ? undefined : clusterVersionOf(statuses)
}

/** Describes the level and the versions, and what an unfinished upgrade needs. */
function levelLines (cluster: ClusterVersion | undefined): string[] {
  if (cluster == null) {
    return []
  }
  const { level, levelMax, nodes } = cluster
  const versions = [...new Set(nodes.flatMap(({ version }) => version ?? []))]
  const namesOf = (some: typeof nodes): string => some.map(({ name }) => name).join(', ')
  const running = versions.map(one =>
    versions.length === 1 ? one : `${one} on ${namesOf(nodes.filter(({ version }) => version === one))}`
  )
  const older = nodes.filter(node => node.levelMax <= level)
  let next = ''
  if (levelMax > level) {
    next = ` All nodes support level ${levelMax}. To raise it, which rules out a rollback: catenary cluster upgrade`
  } else if (older.length < nodes.length) {
    next = ` The level can be raised after an upgrade of ${namesOf(older)}.`
  }

  return [wrapped(`Level ${level}, Catenary ${running.join('; ')}.${next}`)]
}

/** Lists what voids the promise about one malicious node, according to any node. */
function caveatsList (reports: readonly NodeReport[], { nameOf }: Pick<Output, 'nameOf'>): string[] {
  const caveats = [...new Set(reports.flatMap(({ status }) => status?.caveats ?? []))]
  const lines = caveats.map(caveat => wrapped(`- ${withNodeNames(caveat, nameOf)}`))

  return lines.length === 0 ? [] : [['This cluster is not safe from one malicious node:', ...lines].join('\n')]
}

/** On a terminal names get the width that the other columns leave. */
function shardsTable (rows: readonly string[][], isTerminal: boolean): string {
  const head = ['stream', 'segment', 'node', 'role', 'epoch', 'end', 'durable', 'committed', 'state']
  const others = head.slice(1).reduce(
    (sum, title, index) => sum + 2 + Math.max(title.length, ...rows.map(row => row[index + 1]!.length)),
    0
  )
  const table = makeTable(head)
  table.push(
    ...rows.map((
      [name = '', ...rest]
    ) => [isTerminal ? cut(name, Math.max(NAME_LENGTH_MIN, Math.min(NAME_LENGTH, COLUMNS - others))) : name, ...rest])
  )

  return table.toString()
}

/**
 * Describes how many other nodes are connected to a node that doesn't respond here. They may know it by another
 * address.
 */
function seenBy (peerId: string, reports: readonly NodeReport[]): string {
  const witnesses = reports.flatMap(({ status }) => status?.nodes.filter(node => node.peerId === peerId) ?? [])
  const connected = witnesses.filter(node => node.connected).length

  return connected === 0
    ? 'no other node is connected to it'
    : `${connected} of ${formatCount(witnesses.length, 'other node')} ${connected === 1 ? 'is' : 'are'} connected to it`
}

/** Lists streams with two certified histories. Empty unless something is seriously wrong. */
function forksTable (reports: readonly NodeReport[], output: Pick<Output, 'isTerminal' | 'nameOf'>): string[] {
  const forks = makeTable(['FORKED STREAM', 'height', 'seen by', 'found', 'epoch', 'below', 'certified record'])
  for (const { peerId, status } of reports) {
    for (const { name, height, foundAt, first, second } of status?.forks ?? []) {
      forks.push([
        name === '' ? first.stream : name,
        height,
        nodeInTable(peerId, output),
        formatTime(foundAt),
        `${first.epoch}\n${second.epoch}`,
        `${first.end}\n${second.end}`,
        `${hashToId(first.hash)}\n${hashToId(second.hash)}`
      ])
    }
  }

  return forks.length > 0 ? [forks.toString()] : []
}

function openShards (reports: readonly NodeReport[]): ShardOnNode[] {
  return reports
    .flatMap(({ peerId, status }) =>
      (status?.shards ?? []).filter(shard => shard.state !== 'sealed').map(shard => ({ peerId, shard }))
    )
    .sort((a, b) => compareSegments(a.shard, b.shard))
}

/** Returns the report of a node's first cell, with those of its further cells if it has any. */
function nodeAsObject ([first, ...further]: readonly NodeReport[]): object {
  return { ...asObject(first!), ...further.length === 0 ? {} : { furtherCells: further.map(asObject) } }
}

function asObject ({ peerId, addresses, status, error }: NodeReport): object {
  return status == null
    ? { peerId, addresses, error: error.message }
    : {
      ...status,
      forks: status.forks.map(fork => ({
        ...fork,
        stream: fork.first.stream,
        first: receiptToJson(fork.first),
        second: receiptToJson(fork.second)
      }))
    }
}
