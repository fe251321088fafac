/** Prints a stream for `stream info`: its state, its settings, and its segments or partitions. */
import { inParallel } from '../../base/in-parallel.js'
import { nodeInTable } from '../output/addresses.js'
import { describeCopies, tryToCount } from '../output/copy-counts.js'
import { covers } from '../../protocols/redundancy/ranges.js'
import { openPartitionById } from '../options/open-stream.js'
import { describeRecovery, recoveryJson } from '../options/recoveries.js'
import { ASKED_AT_ONCE, rowOfStream, COLUMNS, listPartitions } from '../output/stream-list.js'
import { settingRows } from '../../client/setting-rows.js'
import { formatCount, formatSize, formatTime } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { describeCompaction } from './tables/compact.js'
import type { Client, CopyCount, Stream, StreamInfo } from '../../api/surface.js'
import type { Settings } from '../../chain/index.js'
import type { Output, Terminal } from '../output/terminal.js'

/** Shows a row for each partition, even if some partitions are unavailable. */
async function showPartitions (
  client: Client,
  whole: Stream,
  signal: AbortSignal,
  output: Output
): Promise<void> {
  const listed = await listPartitions(client, whole, signal)
  const all = await inParallel(
    listed,
    ASKED_AT_ONCE,
    async ({ stream, state }) =>
      state !== 'open' && state !== 'locked'
        ? undefined
        : await (await openPartitionById(client, stream, signal)).info({ last: 1, signal })
  )
  const { name, id: stream } = whole
  const settings = all[0]?.settings ?? whole.settings
  const partitions = listed.map((row, index) => ({
    ...row,
    ...differenceOf(all[index]?.settings ?? settings, settings)
  }))
  const locked = all.every(info => info?.locked === true)
  const storedBytes = all.includes(undefined) ? undefined : await whole.storedBytes({ signal })
  if (output.isJson) {
    await output.result({ name, stream, settings, locked, storedBytes, partitions }, '')
    return
  }

  const facts = makeTable()
  facts.push({ name }, { stream }, { state: locked ? 'locked' : 'open' })
  facts.push(...storedBytes == null ? [] : [{ stored: formatSize(storedBytes) }], ...settingsRows(settings, output))
  const table = makeTable(['partition', 'master', ...COLUMNS])
  partitions.forEach((listed, partition) => {
    table.push([partition, listed.master == null ? '' : nodeInTable(listed.master, output), ...rowOfStream(listed)])
  })
  const differing = partitions.flatMap(({ differs }, partition) =>
    Object.entries(differs ?? {}).map(([setting, value]) => `partition ${partition} differs: ${setting} ${value}\n`)
  )
  await output.write(`${facts.toString()}\n\n${table.toString()}\n${differing.join('')}`)
}

/** Returns the settings in which a partition differs from the stream's first partition, formatted for display. */
function differenceOf (own: Settings, first: Settings): { differs?: Record<string, string> } {
  const expected = Object.fromEntries(settingRows(first))
  const actual = Object.fromEntries(settingRows({ ...own, partitions: first.partitions }))
  // A setting that is off has no row.
  const differing = Object.keys({ ...actual, ...expected }).filter(setting => actual[setting] !== expected[setting])
    .map(setting => [setting, actual[setting] ?? (setting === 'record size' ? 'default' : 'no')] as const)

  return differing.length === 0 ? {} : { differs: Object.fromEntries(differing) }
}

/** how many of a stream's newest segments are listed in the printed table */
const SEGMENTS_SHOWN = 100

export async function showStream (client: Client, name: string, terminal: Terminal, output: Output): Promise<void> {
  const signal = terminal.interrupt
  const stream = await client.openStream(name, { signal })
  if (stream.partitions.length > 1) {
    await showPartitions(client, stream, signal, output)
    return
  }
  const { partitions: _, ...info } = await stream.info({ last: output.isJson ? undefined : SEGMENTS_SHOWN, signal })
  // With `fresh`, a majority of the shards would have to confirm the stream's end. One node's recent answer is enough
  // here.
  const tail = await stream.tail({ fresh: false, signal })
  const size = await stream.size({ signal })
  const storedBytes = await stream.storedBytes({ signal })
  const recoveries = await stream.recoveries({ signal })
  const compaction = info.settings.content === 'records' ? await stream.compaction({ signal }) : undefined
  const counts = await tryToCount(client, [stream.id], signal)
  const count = counts instanceof Error ? undefined : counts[0]
  if (output.isJson) {
    const details = { tail, size, storedBytes, copies: count, compaction, recoveries: recoveries.map(recoveryJson) }
    await output.result({ ...info, ...details }, '')
    return
  }

  await client.status({ signal }) // This call makes the client learn the nodes' names for the table.
  const master = info.master == null ? 'unknown' : nodeInTable(info.master.peerId, output)
  const facts = makeTable()
  facts.push(
    { name: stream.name },
    { stream: info.stream },
    { state: info.locked ? 'locked' : 'open' },
    { master: info.locked ? '' : master },
    { epoch: info.epoch },
    { size: `${formatCount(size.entries, 'entry', 'entries')}, ${formatSize(size.bytes)}` },
    { stored: formatSize(storedBytes) },
    { copies: count == null ? 'unknown' : describeCopies(count) },
    { end: tail.end },
    { 'last record': tail.token ?? 'none' },
    ...recoveries.map(recovery => ({ recovery: describeRecovery(recovery) })),
    ...compaction == null ? [] : [{ compacted: describeCompaction(compaction) }],
    ...settingsRows(info.settings, output)
  )
  const segments = makeTable(['segment', 'from height', 'since', 'state', 'copies'])
  for (const { number, baseHeight, baseTimestamp, sealed, archived, shards } of info.segments) {
    const state = sealed ? 'sealed' : 'open'
    segments.push([
      number,
      baseHeight,
      formatTime(baseTimestamp),
      archived === true ? 'archived' : state,
      describeHolders({ number, archived, shards }, count, output)
    ])
  }
  await output.write(`${facts.toString()}\n\n${segments.toString()}\n`)
  if (info.segments.length === SEGMENTS_SHOWN) {
    output.note(`These are the newest ${SEGMENTS_SHOWN} segments. --json lists all`)
  }
}

/** Lists the nodes that should have a segment, and marks those that don't have it or don't answer. */
function describeHolders (
  { number, archived, shards }: Pick<StreamInfo['segments'][number], 'number' | 'archived' | 'shards'>,
  count: CopyCount | undefined,
  output: Output
): string {
  const remarkOn = (peer: string): string => {
    if (count == null || count.shortSegments === 0 || archived === true) {
      return ''
    }
    if (count.unanswered.includes(peer)) {
      return ' (no answer)'
    }
    const ranges = count.nodes.find(({ peerId }) => peerId === peer)?.segments ?? []

    return covers(ranges, { from: number, to: number + 1 }) ? '' : ' (incomplete)'
  }

  return shards.map(({ peerId }) => `${nodeInTable(peerId, output)}${remarkOn(peerId)}`).join('\n')
}

export function settingsRows (settings: Settings, output: Output): Array<Record<string, string>> {
  const listed = (peers: readonly string[]): string => peers.map(peer => output.named(peer)).join('\n')

  return settingRows(settings, listed).map(([label, text]) => ({ [label]: text }))
}
