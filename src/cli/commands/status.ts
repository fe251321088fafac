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
import type { NodeReport } from '../../api/surface.js'
import type { Output } from '../output/terminal.js'
import type { ClusterVersion } from '../../client/admin/cluster-version.js'

export const command = defineCommand('status', 'show the state of nodes and shards', {
  example: '--watch',
  options: cli =>
    cli
      .option('watch', { type: 'boolean', default: false, describe: 'refresh until Ctrl-C' })
      .option('every', everyOption),
  run: ({ watch, every }) => async ({ client, terminal, output }) => {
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

      return {
        value: { level, levelMax, version, nodes: reports.map(asObject), atRisk },
        text: [describeStatus(reports, Date.now(), output), ...risks].join('\n\n')
      }
    })
  }
})

/** maximum characters of an address and of a stream's name in a row */
const ADDRESS_LENGTH = 40

/** minimum characters of a stream's name in a row, whatever else is in it */
const NAME_LENGTH_MIN = 8

const NAME_LENGTH = 20

/**
 * Describes nodes by their own reports, and those that don't answer by what the others report. On a terminal it fits
 * the usual width.
 */
export function describeStatus (
  reports: readonly NodeReport[],
  nowMs: number,
  output: Pick<Output, 'isTerminal' | 'nameOf'>
): string {
  const { isTerminal } = output
  const nodes = makeTable(['node', 'address', 'uptime', 'peers', 'free', 'open', 'sealed'])
  const remarks: string[] = []
  const isKafkaServed = reports.some(({ status }) => status?.servesKafka === true)
  for (const { peerId, addresses, status, error } of reports) {
    const at = addresses.map(address => isTerminal ? cut(shortAddress(address), ADDRESS_LENGTH) : shortAddress(address))
      .join('\n')
    const others = status?.nodes.filter(node => node.peerId !== peerId) ?? []
    nodes.push(
      status == null
        ? [nodeInTable(peerId, output), at, { content: `no response; ${seenBy(peerId, reports)}`, colSpan: 5 }]
        : [
          nodeInTable(peerId, output),
          at,
          formatDuration(nowMs - status.startedAtMs),
          `${others.filter(({ connected }) => connected).length} of ${others.length}`,
          formatSize(status.roomBytes),
          status.shards.filter(shard => shard.state === 'opened').length,
          status.sealed
        ]
    )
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

  const shards = describeShards(reports, output)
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

/** Returns a row for each open shard, and a remark for each shard that has a reason for its state. */
function describeShards (
  reports: readonly NodeReport[],
  output: Pick<Output, 'isTerminal' | 'nameOf'>
): { rows: string[][], remarks: string[] } {
  const remarks: string[] = []
  const rows: string[][] = []
  for (const { peerId, shard } of openShards(reports)) {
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
  const statuses = reports.flatMap(({ status }) => status ?? [])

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
    : `${connected} of ${witnesses.length} other nodes are connected to it`
}

/** Lists streams with two certified histories. Empty unless something is seriously wrong. */
function forksTable (reports: readonly NodeReport[], output: Pick<Output, 'isTerminal' | 'nameOf'>): string[] {
  const forks = makeTable(['FORKED STREAM', 'height', 'seen by', 'found', 'epoch', 'below', 'certified block'])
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

function openShards (
  reports: readonly NodeReport[]
): Array<{ peerId: string, shard: NonNullable<NodeReport['status']>['shards'][number] }> {
  return reports
    .flatMap(({ peerId, status }) =>
      (status?.shards ?? []).filter(shard => shard.state !== 'sealed').map(shard => ({ peerId, shard }))
    )
    .sort((a, b) => compareSegments(a.shard, b.shard))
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
