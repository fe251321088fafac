/** The commands `stream create` and `stream alter`, which set a stream's settings. */
import { decodeGenesis, isHashId, isStreamName, STREAM_NAME_WORDS } from '../../chain/index.js'
import { compactedNotArchived } from '../../features/archive/client/cluster-archive.js'
import { defineCommand } from '../command.js'
import { isConfirmed } from '../output/confirm.js'
import { settingsIn, withSettings } from '../options/setting-flags.js'
import { formatDuration } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { UsageError } from '../syntax/usage-error.js'
import { STREAM_ARCHIVE_OPTIONS } from './archive/archive.js'
import { withStream } from '../options/stream-argument.js'
import { settingsRows } from './show-stream.js'
import { formatCount } from '../../base/format-count.js'
import { tryToCount } from '../output/copy-counts.js'
import { learnKeyNames, resolveKeys } from '../options/key-arguments.js'
import { onlyGiven } from '../../base/undefined-options.js'
import type { Client, Stream, StreamSettings } from '../../api/surface.js'
import type { Output, Terminal } from '../output/terminal.js'
import type { KeyContext } from '../options/key-arguments.js'

const ARCHIVE_FLAGS = {
  archiving: STREAM_ARCHIVE_OPTIONS.archiving,
  'archive-after': STREAM_ARCHIVE_OPTIONS.archiveAfter,
  'keep-local': STREAM_ARCHIVE_OPTIONS.keepLocal
}

export const createCommand = defineCommand('create <name>', 'create a stream', {
  example: 'orders --partitions 4 --retention 7d',
  options: cli =>
    withSettings(cli, 'create')
      .positional('name', {
        type: 'string',
        demandOption: true,
        describe: `name of the stream: ${STREAM_NAME_WORDS}`
      })
      .options(ARCHIVE_FLAGS),
  run: ({ name, archiving, archiveAfter, keepLocal, ...flags }) => {
    checkNewName(name)
    const settings = settingsIn(flags)
    const { partitions = 1 } = settings
    return async ({ client, keyFile, terminal, output }) => {
      const options = { signal: terminal.interrupt }
      if ((archiving === true || (archiveAfter ?? 0) > 0) && Boolean(settings.compact)) {
        throw compactedNotArchived(name)
      }
      const resolved = await withPeerIds(settings, { client, terminal, output })
      const stream = await client.createStream(name, resolved, options)
      await configureArchive(client, stream, { archiving, archiveAfter, keepLocal }, options.signal).catch(
        (err: unknown) => {
          output.note(
            `created ${name}, but without the options for the archive. An admin sets them with: catenary stream alter`
          )
          throw err
        }
      )
      const shortage = await describeShortage(client, stream, options.signal)
      output.note(`created ${name}${partitions === 1 ? '' : ` with ${partitions} partitions`}${shortage}`)
      await output.result({ name, stream: stream.id, settings: stream.settings }, stream.id)
      if (keyFile == null) {
        output.note(
          'the stream was created with a temporary key, so only an operator can change or lock it. To own your streams, create a key first: catenary key new'
        )
      }
    }
  }
})

export const alterCommand = defineCommand('alter <stream>', "change a stream's settings, and print all of them", {
  example: 'orders --retention 30d',
  options: cli =>
    withSettings(withStream(cli), 'alter')
      .option('yes', {
        type: 'boolean',
        default: false,
        describe: 'add partitions without confirmation, which is only requested on a terminal'
      })
      .options(ARCHIVE_FLAGS),
  run:
    ({ stream: name, yes, archiving, archiveAfter, keepLocal, ...flags }) => async ({ client, terminal, output }) => {
      const signal = terminal.interrupt
      const stream = await client.openStream(name, { signal })
      const change = await withPeerIds(settingsIn(flags, stream.settings.compact), { client, terminal, output })
      const { partitions, compact, admins } = change
      if (admins != null || partitions != null) {
        stream.checkWhole(partitions == null ? '--admins' : '--partitions')
      }
      const wantsArchive = archiving === true || (archiveAfter ?? 0) > 0
      if (wantsArchive && Boolean(change.compact)) {
        throw compactedNotArchived(stream.name)
      }
      if (partitions != null) {
        await confirmGrowth(stream, { partitions, yes }, terminal, output)
      }
      if ((archiving ?? archiveAfter ?? keepLocal) != null && Object.keys(change).length > 0) {
        await stream.checkAlter(change, signal)
      }
      if (wantsArchive && compact === false && await stream.parts.first.compaction({ signal }) == null) {
        stream.checkWhole('--archiving')
        // Compaction is turned off first, because a stream that has it can't be archived.
        await stream.alter({ compact }, { signal })
      }
      const rows = await configureArchive(client, stream, { archiving, archiveAfter, keepLocal }, signal)
      const settings = Object.keys(change).length === 0
        ? (await stream.info({ last: 1, signal })).settings
        : await stream.alter(change, { signal })
      await learnKeyNames({ client, terminal, output })
      const facts = makeTable()
      facts.push({ name: stream.name }, ...settingsRows(settings, output), ...rows)
      await output.result({ stream: stream.id, settings }, facts.toString())
    }
})

/** Explains why a new stream has fewer copies than its replication. Returns an empty text if it has all of them. */
async function describeShortage (client: Client, stream: Stream, signal: AbortSignal): Promise<string> {
  const { replication } = stream.settings
  const copies = Math.min(
    ...stream.partitions.map(({ genesis }) =>
      genesis == null ? Infinity : decodeGenesis(genesis).descriptor.shards.length
    )
  )
  if (copies >= replication) {
    return ''
  }
  const counts = await tryToCount(client, [stream.id], signal)
  const hasAllNodes = !(counts instanceof Error) && counts[0]?.wanted === copies
  if (!hasAllNodes) {
    return `, with ${copies} of ${replication} copies until more nodes are up and have free disk space`
  }
  const reason = `because the cluster has ${formatCount(copies, 'node')}`

  return `, with ${formatCount(copies, 'copy', 'copies')}, ${reason}. It gets up to ${replication} if you add nodes`
}

/**
 * Applies the options for the archive, which are stored in the catalog and not in the stream's settings. Returns the
 * rows that show them in a table.
 */
async function configureArchive (
  client: Client,
  stream: Stream,
  { archiving, archiveAfter, keepLocal }: {
    archiving?: boolean,
    archiveAfter?: number,
    keepLocal?: number | 'cluster'
  },
  signal: AbortSignal
): Promise<Array<Record<string, string>>> {
  if ((archiving ?? archiveAfter ?? keepLocal) == null) {
    return []
  }
  const durationFlag = keepLocal == null ? '--archive-after' : '--keep-local'
  stream.checkWhole(archiving == null ? durationFlag : '--archiving')
  await client.cluster.archive.configureStream(stream.id, {
    archive: archiving,
    archiveAfterMs: archiveAfter,
    keepLocalMs: keepLocal,
    signal
  })

  const rows: Array<Record<string, string>> = []
  if (archiving != null) {
    rows.push({ archiving: archiving ? 'on' : 'off' })
  }
  if (archiveAfter != null) {
    rows.push({ 'archive after': formatDuration(archiveAfter) })
  }
  if (keepLocal != null) {
    rows.push({ 'keep local': keepLocal === 'cluster' ? keepLocal : formatDuration(keepLocal) })
  }

  return rows
}

async function confirmGrowth (
  { name, partitions: { length } }: Stream,
  { partitions, yes }: { readonly partitions: number, readonly yes: boolean },
  terminal: Terminal,
  output: Output
): Promise<void> {
  if (partitions > length) {
    output.note(
      `${name} grows from ${length} to ${partitions} partitions, which can't be undone. New records of most keys go to another partition. Catenary's clients keep the order of each key, and Kafka's clients don't`
    )
    if (!yes && !await isConfirmed('Add them?', terminal)) {
      throw new Error(`${name} wasn't changed: adding partitions was not confirmed`)
    }
  }
}

/** Replaces the names of keys among a stream's admins with their peer ids. */
async function withPeerIds (settings: StreamSettings, context: KeyContext): Promise<StreamSettings> {
  const { admins } = settings

  return onlyGiven({ ...settings, admins: admins && await resolveKeys(admins, context) })
}

/** Refuses a name that is invalid, or that could be mistaken for the id of a stream. */
function checkNewName (name: string): void {
  if (!isStreamName(name)) {
    throw new UsageError(`invalid stream name ${JSON.stringify(name)}: it must be ${STREAM_NAME_WORDS}`)
  }
  if (isHashId(name)) {
    throw new UsageError(`invalid stream name ${name}: it looks like the id of a stream`)
  }
}
