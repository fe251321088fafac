/** The command that compacts a stream, and the flags of the setting `compact`. */
import { formatRetention } from '../../options/retention.js'
import { durationOption } from '../../syntax/arguments.js'
import { defineCommand } from '../../command.js'
import { formatCount, formatSize, formatTime } from '../../syntax/sizes.js'
import { UsageError } from '../../syntax/usage-error.js'
import type { Compact } from '../../../chain/index.js'
import type { CompactionState, CompactOptions } from '../../../api/surface.js'
import type { Syntax } from '../../syntax/syntax.js'

export interface CompactArguments {
  readonly compact?: boolean | undefined
  readonly minLag?: number | undefined
  readonly maxLag?: number | undefined
  readonly keepTombstones?: number | undefined
}

export const compactCommand = defineCommand(
  'compact <stream>',
  'compact a stream now: keep only the latest record of each key',
  {
    example: 'prices',
    options: cli =>
      cli.positional('stream', { type: 'string', demandOption: true, describe: "the stream's name or id" }),
    run: ({ stream: name }) => async ({ client, terminal: { interrupt: signal }, output }) => {
      const stream = await client.openStream(name, { signal })
      const { bytesBefore, bytesAfter, records } = await stream.compact({ signal })
      await output.summary({ name: stream.name, stream: stream.id, bytesBefore, bytesAfter, records }, [
        `compacted ${stream.name} to ${formatCount(records, 'record')}: ${formatSize(bytesBefore)} before, ${
          formatSize(bytesAfter)
        } now`
      ])
    }
  }
)

/** Adds the flags of the setting `compact`. */
export function withCompact<T> (cli: Syntax<T>): Syntax<T & CompactArguments> {
  const lag = { min: '2m', max: '3650d', unit: 'h' } as const

  return cli
    .option('compact', { type: 'boolean', describe: 'keep only the latest record of each key; implies --key-index' })
    .option('min-lag', durationOption(lag, "with compaction: younger records aren't compacted. The default is 2m"))
    .option('max-lag', durationOption(lag, 'with compaction: the longest wait for it. The default is 7d'))
    .option(
      'keep-tombstones',
      durationOption(
        { ...lag, min: '0s' },
        'with compaction: how long tombstones stay after their first one. The default is 1d'
      )
    )
}

/** Returns the setting that the flags give; undefined without any. @param present - the stream's setting so far */
export function compactOf (
  { compact, minLag, maxLag, keepTombstones }: CompactArguments,
  present?: Compact
): boolean | CompactOptions | undefined {
  const given = Object.entries({ minLagMs: minLag, maxLagMs: maxLag, tombstoneMs: keepTombstones }).filter(([, ms]) =>
    ms != null
  )
  if (given.length > 0 && !(compact ?? present != null)) {
    throw new UsageError('--min-lag, --max-lag and --keep-tombstones need --compact')
  }

  return given.length > 0 || compact === true ? { ...present, ...Object.fromEntries(given) } : compact
}

export function describeCompact ({ minLagMs, maxLagMs, tombstoneMs }: Compact): string {
  const [min, max, kept] = [minLagMs, maxLagMs, tombstoneMs].map(ageMs =>
    ageMs === 0 ? '0s' : formatRetention({ ageMs, bytes: 0, segments: 0 })
  )

  return `after ${min} to ${max}, tombstones stay for ${kept}`
}

export function describeCompaction ({ horizon, records, bytes, time }: CompactionState): string {
  return `below height ${horizon}, at ${formatTime(time)}: ${formatCount(records, 'record')} in ${formatSize(bytes)}`
}
