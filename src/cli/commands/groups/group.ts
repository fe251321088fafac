import { InvalidArgumentError } from '../../../base/errors.js'
import { parseHeights } from '../../../client/partitions/position.js'
import { listGroups } from './list-groups.js'
import { peerInTable } from '../../output/addresses.js'
import { dropDeadLettersOption, everyOption, positionOption } from '../../syntax/arguments.js'
import { DEAD_LETTERS_FULL } from '../../../features/groups/rules/reasons.js'
import { SHARE_PREFIX } from '../../../chain/share-prefix.js'
import { defineCommand } from '../../command.js'
import {
  groupOptionsOf,
  maxDeliveriesOption,
  placeWords,
  sessionTimeoutOption,
  whyPaused,
  withGroupOptions
} from './group-arguments.js'
import { onePartition, openSelected } from '../../options/open-stream.js'
import { formatCount, formatDuration, formatSize } from '../../syntax/sizes.js'
import { makeTable } from '../../output/table.js'
import { UsageError } from '../../syntax/usage-error.js'
import { eachLook } from '../../output/watch.js'
import { shell } from '../../../base/shell.js'
import type { Height } from '../../../chain/index.js'
import type { From, Group, GroupInfo, Stream } from '../../../api/surface.js'
import type { ClusterContext } from '../../command.js'
import type { Syntax } from '../../syntax/syntax.js'

/** how many characters of a session's id are shown, which is enough to tell sessions apart */
const SESSION_SHOWN = 8

const withStream = (cli: Syntax): Syntax<{ stream: string }> =>
  cli.positional('stream', { type: 'string', demandOption: true, describe: "the stream's name or id" })
const withGroup = (cli: Syntax): Syntax<{ stream: string, group: string }> =>
  withStream(cli).positional('group', { type: 'string', demandOption: true, describe: "the group's name" })
const withHeights = (cli: Syntax): Syntax<{ stream: string, group: string, heights: string[], all: boolean }> =>
  withGroup(cli)
    .positional('heights', {
      type: 'string',
      array: true,
      default: [],
      describe: 'heights of the records, or partition:height'
    })
    .option('all', { type: 'boolean', default: false, describe: 'all dead letters' })

export const command = defineCommand('group', 'create, show and manage consumer groups', {
  commands: [
    defineCommand('create <stream> <group>', 'create a group, whose members share the records of a stream', {
      example: 'orders billing --from start --order key',
      options: cli => withGroupOptions(withGroup(cli)),
      run: ({ stream, group, ...settings }) => async ({ client, terminal: { interrupt: signal }, output }) => {
        const made = (await client.openStream(stream, { signal })).group(group, groupOptionsOf(settings))
        await made.create({ signal })
        const report = await made.info({ signal })
        await output.summary(report, [
          `group ${group} delivers ${stream} from ${placeWords(report.next)}, in order ${report.order}`
        ])
      }
    }),
    defineCommand('list <stream>', 'list the groups of a stream', {
      example: 'orders',
      options: withStream,
      run: ({ stream: name }) => async ({ client, terminal: { interrupt: signal }, output }) => {
        const source = await client.openStream(name, { signal })
        const groups = await listGroups(client, source, signal)
        if (output.isJson) {
          await output.result(groups, '')
        } else if (groups.length > 0) {
          const lines = groups.map(({ group, committed }) =>
            committed == null ? group : `${group} (Kafka clients, at ${placeWords(committed)})`
          )
          await output.write(`${lines.join('\n')}\n`)
        }
      }
    }),
    defineCommand('info <stream> <group>', "show a group's position, lag, state and settings", {
      example: 'orders billing',
      options: cli =>
        withGroup(cli)
          .option('watch', { type: 'boolean', default: false, describe: 'refresh until Ctrl-C' })
          .option('every', everyOption),
      run: ({ stream, group, watch, every }) => async context => {
        const handle = await openGroup(context, stream, group)
        await eachLook(
          { everyMs: every, looks: watch ? 0 : 1 },
          context.terminal,
          context.output,
          async signal => {
            const report = await handle.info({ signal })
            return { value: report, text: describeGroup(group, report) + describePartitions(report) }
          }
        )
      }
    }),
    defineCommand('members <stream> <group>', 'list the members of a group', {
      example: 'orders billing',
      options: withGroup,
      run: ({ stream, group }) => async context => {
        const { terminal: { interrupt: signal }, output } = context
        const source = await context.client.openStream(stream, { signal })
        const members = await source.group(group).members({ signal })
        const hasPartitions = source.partitions.length > 1
        const table = makeTable([
          ...hasPartitions ? ['partition'] : [],
          'member',
          'peer',
          'in flight',
          'credit',
          'last seen'
        ])
        table.push(
          ...members.map((
            { session, peer, holds, credit, silentMs, partition }
          ) => [
            ...hasPartitions ? [partition] : [],
            output.isTerminal ? session.slice(0, SESSION_SHOWN) : session,
            peer === '' ? '?' : peerInTable(peer, output),
            holds,
            credit,
            `${formatDuration(silentMs)} ago`
          ])
        )
        await output.result(members, members.length === 0 ? 'no members' : table.toString())
      }
    }),
    defineCommand(
      'dead-letters <stream> <group>',
      "list a group's dead letters: height or partition:height, deliveries, token and reason",
      {
        example: 'orders billing',
        options: withGroup,
        run: ({ stream, group }) => async context => {
          const { terminal: { interrupt: signal }, output } = context
          const source = await context.client.openStream(stream, { signal })
          const deadLetters = await source.group(group).deadLetters({ signal })
          if (output.isJson) {
            await output.result(deadLetters)
          } else if (deadLetters.length > 0) {
            await output.write(
              deadLetters.map(({ height, deliveries, token, reason, partition }) =>
                `${source.partitions.length > 1 ? `${partition}:` : ''}${height} ${deliveries} ${
                  token === '' ? '-' : token
                } ${reason.replaceAll(/\s+/g, ' ')}\n`
              ).join('')
            )
          }
        }
      }
    ),
    defineCommand('retry <stream> <group> [heights..]', 'redeliver dead letters', {
      example: 'orders billing --all',
      options: withHeights,
      run: ({ stream, group, heights, all }) => settleDeadLetters('retry', stream, group, heightsOf(heights, all))
    }),
    defineCommand('skip <stream> <group> [heights..]', 'discard dead letters, or skip other records', {
      example: 'orders billing 42',
      options: withHeights,
      run: ({ stream, group, heights, all }) => settleDeadLetters('skip', stream, group, heightsOf(heights, all))
    }),
    defineCommand('reset <stream> <group>', "move a group's position; records that members hold are taken from them", {
      example: 'orders billing --to 24h',
      options: cli =>
        withGroup(cli)
          .option('to', { ...positionOption('where the group continues'), demandOption: true })
          .option('drop-dead-letters', dropDeadLettersOption)
          .option('dry-run', { type: 'boolean', default: false, describe: 'only show what would change' }),
      run: ({ stream: name, group, to, dropDeadLetters, dryRun }) => async context => {
        const { client, terminal: { interrupt: signal }, output } = context
        const stream = await client.openStream(name, { signal })
        const handle = stream.group(group)
        const { floor, leased } = await handle.info({ signal })
        const height = await placeToMoveTo(stream, group, to, signal)
        if (dryRun) {
          await handle.checkReset(height, { dropDeadLetters, signal })
        } else {
          await handle.reset(height, { dropDeadLetters, signal })
        }
        const words = `from ${placeWords(floor)} to ${height}${
          leased > 0 ? `, cancelling ${formatCount(leased, 'record')} in flight` : ''
        }`
        await output.summary({ group, from: floor, to: height, leased, moved: !dryRun }, [
          dryRun ? `would move group ${group} ${words}` : `moved group ${group} ${words}`
        ])
      }
    }),
    defineCommand('alter <stream> <group>', "change a group's settings, and print all of them", {
      example: 'orders billing --max-deliveries 5',
      options: cli =>
        withGroup(cli)
          .option('max-deliveries', maxDeliveriesOption(0, '; 0: no limit'))
          .option('session-timeout', sessionTimeoutOption()),
      run: ({ stream, group, maxDeliveries, sessionTimeout }) => async context => {
        const { terminal: { interrupt: signal }, output } = context
        const handle = await openGroup(context, stream, group)
        if (maxDeliveries != null || sessionTimeout != null) {
          await handle.alter(
            { maxDeliveries, sessionTimeoutMs: sessionTimeout },
            { signal }
          )
        }
        const { order, sessionTimeoutMs, maxDeliveries: most } = await handle.info({ signal })
        const facts = makeTable()
        facts.push(
          { order },
          { 'max-deliveries': most === 0 ? '0 (no limit)' : most },
          { 'session-timeout': formatDuration(sessionTimeoutMs) }
        )
        await output.result({ order, sessionTimeoutMs, maxDeliveries: most }, facts.toString())
      }
    }),
    defineCommand('pause <stream> <group>', 'stop delivering records until the group is resumed', {
      example: 'orders billing',
      options: withGroup,
      run: ({ stream, group }) => async context => {
        await (await openGroup(context, stream, group)).pause(undefined, { signal: context.terminal.interrupt })
        await context.output.summary({ group, paused: true }, [`paused group ${group}`])
      }
    }),
    defineCommand('resume <stream> <group>', 'deliver records again', {
      example: 'orders billing',
      options: withGroup,
      run: ({ stream, group }) => async context => {
        await (await openGroup(context, stream, group)).resume({ signal: context.terminal.interrupt })
        await context.output.summary({ group, paused: false }, [`resumed group ${group}`])
      }
    }),
    defineCommand('delete <stream> <group>', 'delete a group permanently', {
      example: 'orders billing',
      options: cli => withGroup(cli).option('drop-dead-letters', dropDeadLettersOption),
      run: ({ stream, group, dropDeadLetters }) => async context => {
        const signal = context.terminal.interrupt
        const source = await context.client.openStream(stream, { signal })
        source.checkWhole('deleting a group')
        await source.group(group).delete({ dropDeadLetters, signal })
        await context.output.summary({ group, deleted: true }, [`deleted group ${group}`])
      }
    })
  ]
})

async function openGroup (
  { client, terminal: { interrupt: signal } }: ClusterContext,
  stream: string,
  group: string
): Promise<Group> {
  return (await client.openStream(stream, { signal })).group(group)
}

/** Returns a height, or one for each partition. @throws {InvalidArgumentError} if it is beyond the end */
async function placeToMoveTo (
  stream: Stream,
  group: string,
  to: From,
  signal: AbortSignal
): Promise<Height | string> {
  const place = to === 'start' && stream.partitions.length === 1
    ? 0
    : await stream.positionOf(to, { allowTrimmed: true, signal })
  const heights = typeof place === 'string' ? parseHeights(place)! : [place]
  for (const [index, partition] of stream.partitions.entries()) {
    const height = heights[index] ?? 0
    const { end } = await partition.tail({ signal })
    if (height > end) {
      throw new InvalidArgumentError(
        `can't move group ${group} to height ${height}: ${partition.name} ends at ${end}`
      )
    }
  }

  return place
}

/** A block that a command names. */
interface NamedBlock {
  readonly partition?: number
  readonly height: Height
}

/** @throws {UsageError} unless there are either heights or `--all` */
function heightsOf (heights: readonly string[], all: boolean): NamedBlock[] {
  if (all === (heights.length > 0)) {
    throw new UsageError('no records selected: give their heights, or --all')
  }

  return heights.map(text => {
    const [, partition, height] = /^(?:(\d{1,4}):)?(\d+)$/.exec(text) ?? []
    if (!Number.isSafeInteger(Number(height))) {
      throw new UsageError(`invalid height: ${text}`)
    }
    return { partition: partition == null ? undefined : Number(partition), height: Number(height) }
  })
}

/** Redelivers dead letters, or skips blocks. @param named - the blocks; empty for all dead letters */
function settleDeadLetters (
  how: 'retry' | 'skip',
  stream: string,
  group: string,
  named: readonly NamedBlock[]
): (context: ClusterContext) => Promise<void> {
  return async context => {
    const { client, terminal: { interrupt: signal }, output } = context
    const source = await client.openStream(stream, { signal })
    const handle = source.group(group)
    const byStream = new Map<Stream, Height[]>()
    for (const { partition, height } of named) {
      const one = onePartition(
        partition == null ? source : await openSelected(client, { name: stream, partition }, signal),
        'A height'
      )
      byStream.set(one, [...byStream.get(one) ?? [], height])
    }
    if (named.length === 0) {
      await handle[how]('all', { signal })
    }
    for (const [one, heights] of byStream) {
      await one.group(group)[how](heights, { signal })
    }
    const heights = named.map(({ partition, height }) => partition == null ? height : `${partition}:${height}`)
    const blocks = heights.length === 0
      ? 'all dead letters'
      : `${heights.length === 1 ? 'record' : 'records'} ${heights.join(', ')}`
    const report = await handle.info({ signal })
    await output.summary({ group, [how]: heights, paused: report.paused }, [
      `group ${group}: ${how === 'retry' ? 'redelivering' : 'skipped'} ${blocks}`,
      ...whyPaused(stream, group, report)
    ])
  }
}

function describeGroup (
  group: string,
  {
    order,
    sessionTimeoutMs,
    maxDeliveries,
    members,
    floor,
    next,
    end,
    leased,
    waiting,
    paused,
    resumesItself,
    full,
    barrier,
    lost,
    deadLetters,
    lagRecords,
    lagBytes,
    oldestMs,
    isEstimate
  }: GroupInfo
): string {
  const facts = makeTable()
  const isShared = group.startsWith(SHARE_PREFIX)
  const limit = { 'max deliveries': maxDeliveries === 0 ? 'no limit' : maxDeliveries }
  const settings = isShared
    ? [{ configs: shell`see kafka-configs.sh --describe --group ${group.slice(SHARE_PREFIX.length)}` }]
    : [{ order }, { 'session timeout': formatDuration(sessionTimeoutMs) }]
  const state = isShared && paused.includes(DEAD_LETTERS_FULL)
    ? "paused, because its dead letters can't be moved to their topic. The nodes' logs give the reason"
    : stateWords({ paused, resumesItself, full, barrier })
  facts.push(
    { group },
    ...settings,
    ...isShared && maxDeliveries === 0 ? [] : [limit],
    { state },
    { [isShared ? 'serving leaders' : 'members']: members },
    ...typeof floor === 'string' ? [] : [{ committed: floor }, { 'read up to': next }, { 'end of stream': end }],
    { 'in flight': leased },
    { waiting },
    {
      lag: `${isEstimate ? 'about ' : ''}${formatCount(lagRecords, 'record')}, ${formatSize(lagBytes)}${
        oldestMs == null ? '' : `, oldest written ${formatDuration(oldestMs)} ago`
      }`
    },
    ...deadLetters > 0 ? [{ 'dead letters': `${deadLetters}, listed by catenary group dead-letters` }] : [],
    ...lost > 0 ? [{ 'trimmed before delivery': lost }] : []
  )

  return facts.toString()
}

function describePartitions (report: GroupInfo): string {
  if (report.partitions.length === 1) {
    return ''
  }
  const table = makeTable([
    'partition',
    'members',
    'committed',
    'read up to',
    'end',
    'in flight',
    'lag',
    'dead letters'
  ])
  report.partitions.forEach(({ members, floor, next, end, leased, lagRecords, deadLetters }, partition) => {
    table.push([partition, members, floor, next, end, leased, lagRecords, deadLetters])
  })

  return `\n\n${table.toString()}`
}

function stateWords (
  { paused, resumesItself, full, barrier }: {
    readonly paused: string,
    readonly resumesItself: boolean,
    readonly full: string,
    readonly barrier: string | undefined
  }
): string {
  if (paused !== '') {
    return `${resumesItself ? 'trying single records until one succeeds' : 'paused'}: ${paused}`
  }
  if (full !== '') {
    return `full: ${full}`
  }

  return barrier == null ? 'delivering' : `waiting: ${barrier}`
}
