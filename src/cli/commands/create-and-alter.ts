/** The commands `stream create` and `stream alter`, which set a stream's settings. */
import {
  COMPRESSIONS,
  decodeGenesis,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  isHashId,
  isNodeName,
  isPeerId,
  isStreamName,
  LARGE_BLOCK_BYTES_MAX,
  PARTITIONS_MAX,
  PEERS_MAX,
  SEGMENT_BYTES_MAX,
  SEGMENT_BYTES_MIN,
  SHARDS_MAX,
  STREAM_NAME_WORDS
} from '../../chain/index.js'
import { durationOption, numberOption, sizeOption } from '../syntax/arguments.js'
import { tableNotArchived } from '../../features/archive/client/cluster-archive.js'
import { defineCommand } from '../command.js'
import { isConfirmed } from '../output/confirm.js'
import { parseRetention } from '../options/retention.js'
import { formatDuration } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { UsageError } from '../syntax/usage-error.js'
import { STREAM_ARCHIVE_OPTIONS } from './archive/archive.js'
import { compactOf, withCompact } from './tables/compact.js'
import { withStream } from '../options/stream-argument.js'
import { settingsRows } from './show-stream.js'
import { formatCount } from '../../base/format-count.js'
import { tryToCount } from '../output/copy-counts.js'
import { learnKeyNames, resolveKeys } from '../options/key-arguments.js'
import { onlyGiven } from '../../base/undefined-options.js'
import type { Client, Stream, StreamSettings } from '../../api/surface.js'
import type { Output, Terminal } from '../output/terminal.js'
import type { KeyContext } from '../options/key-arguments.js'

/** the smallest allowed size of a frame: its header and a block of eight bytes */
const FRAME_BYTES_MIN = FRAME_HEADER_BYTES + 8

const peers = (describe: string): { array: true, value: string, describe: string, coerce: typeof peerList } => ({
  array: true,
  value: 'peer',
  describe,
  coerce: peerList
})
const partitionsOption = (describe: string): ReturnType<typeof numberOption> =>
  numberOption({ min: 1, max: PARTITIONS_MAX, whole: true }, describe)
const blockSizeOption = sizeOption(
  FRAME_BYTES_MAX,
  LARGE_BLOCK_BYTES_MAX,
  'allow blocks that are larger than a frame: 1MiB to 8256KiB, which fits a value of 8MiB; it can only be increased'
)
const compression = {
  choices: COMPRESSIONS,
  describe: 'which data is stored compressed. producer: what arrives compressed; zstd: all of it'
}
const indexedHeadersOption = {
  array: true as const,
  value: 'names',
  describe: "index these headers of all records, such as type,customer; implies --key-index. '' indexes none",
  coerce: (lists: readonly string[]): string[] => lists.flatMap(list => list === '' ? [] : list.split(','))
}
const retention = {
  type: 'string' as const,
  array: true as const,
  describe:
    'minimum retention: an age such as 7d, a size such as 50GiB, a number such as 20segments, or all; can be repeated',
  coerce: parseRetention
}

export const createCommand = defineCommand('create <name>', 'create a stream', {
  example: 'orders --partitions 4 --retention 7d',
  options: cli =>
    withCompact(cli)
      .positional('name', {
        type: 'string',
        demandOption: true,
        describe: `name of the stream: ${STREAM_NAME_WORDS}`
      })
      .option('partitions', {
        ...partitionsOption('number of partitions, each with its own master'),
        default: 1
      })
      .option('replication', {
        ...numberOption(
          { min: 1, max: SHARDS_MAX, whole: true },
          `shards of each segment, 1 to ${SHARDS_MAX}`
        ),
        default: 3
      })
      .option('segment-size', {
        ...sizeOption(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX, 'bytes of a segment, 64KiB to 1GiB'),
        default: '64MiB'
      })
      .option('frame-size', {
        ...sizeOption(FRAME_BYTES_MIN, FRAME_BYTES_MAX, 'maximum bytes of a frame, up to 1MiB'),
        default: '1MiB'
      })
      .option('block-size', blockSizeOption)
      .option('require-signatures', { type: 'boolean', describe: 'refuse records that their writer has not signed' })
      .option('media-type', {
        value: 'type',
        describe: 'the type of the values for HTTP clients, such as text/plain; it never changes',
        defaultDescription: 'application/json'
      })
      .option(
        'id-window',
        durationOption(
          { min: '2m', max: '31d', unit: 'h' },
          "how long a record's id is recognized; it never changes. The default is 24h"
        )
      )
      .option('durability', {
        choices: ['sync', 'interval'] as const,
        default: 'sync' as const,
        describe: 'sync: an ack waits for the disks; interval: they follow within 50 ms'
      })
      .option('compression', { ...compression, default: 'producer' as const })
      .option('content', {
        choices: ['bytes', 'records'] as const,
        describe: 'records: blocks have a key, headers and a value. The default is bytes, or records with --key-index'
      })
      .option('key-index', {
        type: 'boolean',
        describe: 'index the keys of records, for tables and reads by key; excludes the archive and more partitions'
      })
      .option('indexed-headers', indexedHeadersOption)
      .option('erasable', {
        type: 'boolean',
        default: true,
        describe: "the data of single blocks may be erased later; --no-erasable guarantees that it can't"
      })
      .option('writers', peers('name or peer id of a key that can append, or * for everyone; can be repeated'))
      .option('readers', peers('key that may read, or *'))
      .option('admins', peers('key that may change and lock it, or *'))
      .option('archiving', STREAM_ARCHIVE_OPTIONS.archiving)
      .option('archive-after', STREAM_ARCHIVE_OPTIONS.archiveAfter)
      .option('keep-local', STREAM_ARCHIVE_OPTIONS.keepLocal)
      .option('retention', retention),
  run: (
    {
      name,
      partitions,
      replication,
      segmentSize,
      frameSize,
      blockSize,
      idWindow,
      requireSignatures,
      mediaType,
      durability,
      compression,
      content,
      keyIndex,
      indexedHeaders,
      erasable,
      writers,
      readers,
      admins,
      retention,
      archiving,
      archiveAfter,
      keepLocal,
      ...given
    }
  ) => {
    checkNewName(name)
    const settings = {
      replication,
      segmentBytes: segmentSize,
      frameBytesMax: frameSize,
      blockBytesMax: blockSize,
      idWindowMs: idWindow,
      requireSignatures,
      mediaType,
      durability,
      compression,
      content,
      keyIndex,
      indexedHeaders,
      erasable,
      retention,
      compact: compactOf(given)
    }
    return async ({ client, keyFile, terminal, output }) => {
      const options = { signal: terminal.interrupt }
      if ((archiving === true || (archiveAfter ?? 0) > 0) && asksForKeyIndex(settings)) {
        throw tableNotArchived(name)
      }
      const lists = await resolveLists({ writers, readers, admins }, { client, terminal, output })
      const stream = await client.createStream(name, onlyGiven({ ...settings, ...lists, partitions }), options)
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
    withCompact(withStream(cli))
      .option(
        'partitions',
        partitionsOption('number of partitions, which can only grow; most keys move to another one')
      )
      .option('yes', {
        type: 'boolean',
        default: false,
        describe: 'add partitions without confirmation, which is only requested on a terminal'
      })
      .option(
        'replication',
        numberOption(
          { min: 1, max: SHARDS_MAX, whole: true },
          `shards of each segment, 1 to ${SHARDS_MAX}`
        )
      )
      .option(
        'segment-size',
        sizeOption(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX, 'bytes of a segment, 64KiB to 1GiB')
      )
      .option(
        'frame-size',
        sizeOption(
          FRAME_BYTES_MIN,
          FRAME_BYTES_MAX,
          'maximum bytes of a frame, up to 1MiB; it can only be increased'
        )
      )
      .option('block-size', blockSizeOption)
      .option('durability', {
        choices: ['sync', 'interval'] as const,
        describe: 'sync: an ack waits for the disks; interval: they follow within 50 ms'
      })
      .option('compression', compression)
      .option('erasable', {
        type: 'boolean',
        describe: 'the data of single blocks in new segments may be erased, or with --no-erasable not'
      })
      .option('key-index', {
        type: 'boolean',
        describe: 'index the keys of all records, for tables and reads by key; excludes the archive and more partitions'
      })
      .option('indexed-headers', indexedHeadersOption)
      .option(
        'writers',
        peers(
          'name or peer id of a key that can append, or * for everyone; can be repeated, and replaces the previous list'
        )
      )
      .option('readers', peers('key that may read, or *'))
      .option('admins', peers('key that may change and lock it, or *'))
      .option('archiving', STREAM_ARCHIVE_OPTIONS.archiving)
      .option('archive-after', STREAM_ARCHIVE_OPTIONS.archiveAfter)
      .option('keep-local', STREAM_ARCHIVE_OPTIONS.keepLocal)
      .option('retention', retention),
  run:
    (
      {
        stream: name,
        partitions,
        yes,
        replication,
        segmentSize,
        frameSize,
        blockSize,
        durability,
        compression,
        erasable,
        keyIndex,
        indexedHeaders,
        writers,
        readers,
        admins,
        retention,
        archiving,
        archiveAfter,
        keepLocal,
        ...flags
      }
    ) =>
    async ({ client, terminal, output }) => {
      const signal = terminal.interrupt
      const stream = await client.openStream(name, { signal })
      const given = {
        partitions,
        replication,
        segmentBytes: segmentSize,
        frameBytesMax: frameSize,
        blockBytesMax: blockSize,
        durability,
        compression,
        erasable,
        keyIndex,
        indexedHeaders,
        ...await resolveLists({ writers, readers, admins }, { client, terminal, output }),
        retention,
        compact: compactOf(flags, stream.settings.compact)
      }
      const change = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined))
      if (writers != null || readers != null || admins != null || partitions != null) {
        stream.checkWhole(partitions == null ? 'a list of peers' : '--partitions')
      }
      const wantsArchive = archiving === true || (archiveAfter ?? 0) > 0
      if (wantsArchive && asksForKeyIndex(given)) {
        throw tableNotArchived(stream.name)
      }
      if (partitions != null) {
        await confirmGrowth(stream, { partitions, yes }, terminal, output)
      }
      if ((archiving ?? archiveAfter ?? keepLocal) != null && Object.keys(change).length > 0) {
        await stream.checkAlter(change, signal)
      }
      if (wantsArchive && keyIndex === false && await stream.parts.first.compaction({ signal }) == null) {
        stream.checkWhole('--archiving')
        // The key index is removed first, because a stream that has one can't be archived.
        await stream.alter({ keyIndex, indexedHeaders, compact: given.compact }, { signal })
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

function asksForKeyIndex (
  { keyIndex, compact, indexedHeaders = [] }: Pick<StreamSettings, 'keyIndex' | 'compact' | 'indexedHeaders'>
): boolean {
  return keyIndex ?? (Boolean(compact) || indexedHeaders.length > 0)
}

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

type PeerLists = Record<'writers' | 'readers' | 'admins', readonly string[] | undefined>

/** Replaces the names of keys in a stream's lists with their peer ids. */
async function resolveLists ({ writers, readers, admins }: PeerLists, context: KeyContext): Promise<PeerLists> {
  return {
    writers: writers && await resolveKeys(writers, context),
    readers: readers && await resolveKeys(readers, context),
    admins: admins && await resolveKeys(admins, context)
  }
}

function peerList (peers: readonly string[]): string[] {
  const wrong = peers.find(peer => peer !== '*' && !isPeerId(peer) && !isNodeName(peer))
  if (wrong != null) {
    throw new UsageError(
      `invalid peer id ${wrong === '' ? "''" : wrong}: expected an Ed25519 peer id, a key's name, or * for everyone`
    )
  }
  if (peers.length > PEERS_MAX) {
    throw new UsageError(`${peers.length} peers are too many: the maximum is ${PEERS_MAX}`)
  }

  return [...peers]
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
