import { StreamUnavailableError } from '../../base/errors.js'
import {
  compareNames,
  COMPRESSIONS,
  decodeGenesis,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  isHashId,
  isPeerId,
  isStreamName,
  kindOf,
  LARGE_BLOCK_BYTES_MAX,
  ownNameOf,
  PARTITIONS_MAX,
  PEERS_MAX,
  SEGMENT_BYTES_MAX,
  SEGMENT_BYTES_MIN,
  SHARDS_MAX,
  STREAM_NAME_WORDS
} from '../../chain/index.js'
import { inParallel } from '../../base/in-parallel.js'
import { describeTime } from '../../base/times.js'
import { parseHeights } from '../../client/partitions/position.js'
import { durationOption, numberOption, positionOption, sizeOption, textOption } from '../syntax/arguments.js'
import { nodeInTable } from '../output/addresses.js'
import { tableNotArchived } from '../../features/archive/client/cluster-archive.js'
import { describeCopies, tryToCount } from '../output/copy-counts.js'
import { covers } from '../../features/redundancy/count-copies.js'
import { defineCommand } from '../command.js'
import { archiveOptions, withArchive } from './backup/from-archive.js'
import { isConfirmed } from '../output/confirm.js'
import { placeWords } from './groups/group-arguments.js'
import { onePartition, openPartitionById } from '../options/open-stream.js'
import { logPlace } from '../syntax/place.js'
import { Progress } from '../output/progress.js'
import { describeRecovery, recoveryJson, recoveryKeyOf, recoveryKeyOption, skipOption } from '../options/recoveries.js'
import { ASKED_AT_ONCE, cellsOf, COLUMNS, listPartitions, listRemoved, listStreams } from '../output/stream-list.js'
import { formatRetention, parseRetention } from '../options/retention.js'
import { formatCount, formatDuration, formatSize, formatTime } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { UsageError } from '../syntax/usage-error.js'
import { STREAM_ARCHIVE_OPTIONS } from './archive/archive.js'
import { eraseCommand } from './erase.js'
import { erasuresCommand } from './erasures.js'
import { verifyPipelines } from './pipelines/pipeline.js'
import { compactCommand, compactOf, describeCompact, describeCompaction, withCompact } from './tables/compact.js'
import type { Client, CopyCount, From, Stream, StreamInfo, VerifyOptions, VerifyResult } from '../../api/surface.js'
import type { Settings } from '../../chain/index.js'
import type { Archive } from '../../features/backup/offline/index.js'
import type { Output, Terminal } from '../output/terminal.js'
import type { Syntax } from '../syntax/syntax.js'

/** least bytes of a frame: a block of eight bytes */
const FRAME_BYTES_MIN = FRAME_HEADER_BYTES + 8

const withStream = (cli: Syntax): Syntax<{ stream: string }> =>
  cli.positional('stream', { type: 'string', demandOption: true, describe: "the stream's name or id" })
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
const retention = {
  type: 'string' as const,
  array: true as const,
  describe:
    'minimum retention: an age such as 7d, a size such as 50GiB, a number such as 20segments, or all; can be repeated',
  coerce: parseRetention
}

export const command = defineCommand('stream', 'create, list, alter, trim, erase, remove and verify streams', {
  commands: [
    defineCommand('create <name>', 'create a stream', {
      example: 'orders --content records --partitions 4 --retention 7d',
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
          .option('durability', {
            choices: ['sync', 'interval'] as const,
            default: 'sync' as const,
            describe: 'sync: an ack waits for the disks; interval: they follow within 50 ms'
          })
          .option('compression', { ...compression, default: 'producer' as const })
          .option('content', {
            choices: ['bytes', 'records'] as const,
            describe:
              'records: blocks have a key, headers and a value. The default is bytes, or records with --key-index'
          })
          .option('key-index', {
            type: 'boolean',
            describe: 'index the keys of records, for tables and reads by key; excludes the archive and more partitions'
          })
          .option('erasable', {
            type: 'boolean',
            default: true,
            describe: "the data of single blocks may be erased later; --no-erasable guarantees that it can't"
          })
          .option('writers', peers('peer id that can append, or * for everyone; can be repeated'))
          .option('readers', peers('peer id that may read, or *'))
          .option('admins', peers('peer id that may change and lock it, or *'))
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
          durability,
          compression,
          content,
          keyIndex,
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
          durability,
          compression,
          content,
          keyIndex,
          erasable,
          writers,
          readers,
          admins,
          retention,
          compact: compactOf(given)
        }
        return async ({ client, keyFile, terminal, output }) => {
          const options = { signal: terminal.interrupt }
          if ((archiving === true || (archiveAfter ?? 0) > 0) && (keyIndex ?? Boolean(settings.compact))) {
            throw tableNotArchived(name)
          }
          const stream = await client.createStream(name, { ...settings, partitions }, options)
          await configureArchive(client, stream, { archiving, archiveAfter, keepLocal }, options.signal).catch(
            (err: unknown) => {
              output.note(
                `created ${name}, but without the options for the archive. An admin sets them with: catenary stream alter`
              )
              throw err
            }
          )
          const copies = Math.min(
            ...stream.partitions.map(({ genesis }) =>
              genesis == null ? Infinity : decodeGenesis(genesis).descriptor.shards.length
            )
          )
          output.note(
            `created ${name}${partitions === 1 ? '' : ` with ${partitions} partitions`}${
              copies < stream.settings.replication
                ? `, with ${copies} of ${stream.settings.replication} copies until more nodes have free space`
                : ''
            }`
          )
          await output.result({ name, stream: stream.id, settings: stream.settings }, stream.id)
          if (keyFile == null) {
            output.note(
              'the stream was created with a temporary key, so only an operator can change or lock it. To own your streams, create a key first: catenary key new'
            )
          }
        }
      }
    }),
    defineCommand('alter <stream>', "change a stream's settings, and print all of them", {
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
            describe:
              'index the keys of all records, for tables and reads by key; excludes the archive and more partitions'
          })
          .option(
            'writers',
            peers('peer id that can append, or * for everyone; can be repeated, and replaces the previous list')
          )
          .option('readers', peers('peer id that may read, or *'))
          .option('admins', peers('peer id that may change and lock it, or *'))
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
            writers,
            readers,
            admins,
            retention,
            compact: compactOf(flags, stream.settings.compact)
          }
          const change = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined))
          if (writers != null || readers != null || admins != null || partitions != null) {
            stream.checkWhole(partitions == null ? 'a list of peers' : '--partitions')
          }
          const wantsArchive = archiving === true || (archiveAfter ?? 0) > 0
          if (wantsArchive && (keyIndex ?? Boolean(given.compact))) {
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
            await stream.alter({ keyIndex, compact: given.compact }, { signal }) // otherwise it would still exclude the archive
          }
          const rows = await configureArchive(client, stream, { archiving, archiveAfter, keepLocal }, signal)
          const settings = Object.keys(change).length === 0
            ? (await stream.info({ last: 1, signal })).settings
            : await stream.alter(change, { signal })
          const facts = makeTable()
          facts.push({ name: stream.name }, ...settingsRows(settings), ...rows)
          await output.result({ stream: stream.id, settings }, facts.toString())
        }
    }),
    defineCommand('trim <stream>', "delete a stream's oldest blocks permanently", {
      example: 'orders --before 30d',
      required: '--before <position>',
      options: cli =>
        withStream(cli)
          .option('before', {
            ...positionOption('all segments that end before it are deleted'),
            demandOption: true
          })
          .option('yes', {
            type: 'boolean',
            default: false,
            describe: 'delete without confirmation, which is only requested on a terminal'
          }),
      run: ({ stream: name, before, yes }) => async ({ client, terminal, output }) => {
        await trimStream(client, { name, before, yes }, terminal, output)
      }
    }),
    compactCommand,
    eraseCommand,
    erasuresCommand,
    defineCommand('list', 'list the streams of the cluster', {
      example: '',
      options: cli =>
        cli
          .option('all', {
            type: 'boolean',
            default: false,
            describe: 'include internal streams: the catalog, companions, and those of groups and pipelines'
          })
          .option('removed', {
            type: 'boolean',
            default: false,
            describe: 'list removed streams that can be undeleted'
          })
          .option('archive', archiveOptions.archive),
      runLocally: given => {
        if (given.archive != null && given.removed) {
          throw new UsageError("--removed can't be combined with --archive, which lists removed streams too")
        }
        return withArchive(given, async (archive, { terminal, output }) => {
          const streams = (await archive.listStreams({ signal: terminal.interrupt }))
            .filter(({ name }) => given.all || kindOf(name).isListed).sort((a, b) => compareNames(a.name, b.name))
          const table = makeTable(['name', 'stream', 'partition of'])
          table.push(...streams.map(({ name, stream, partitionOf = '' }) => [name, stream, partitionOf]))
          await output.result({ streams }, table.toString())
        })
      },
      run: ({ all, removed }) => async ({ client, terminal, output }) => {
        await (removed ? listRemoved(client, terminal, output) : listStreams(client, all, terminal, output))
      }
    }),
    defineCommand('info <stream>', 'show a stream, its settings and its segments', {
      example: 'orders',
      options: withStream,
      run: ({ stream: name }) => async ({ client, terminal, output }) => {
        await showStream(client, name, terminal, output)
      }
    }),
    defineCommand('lock <stream>', 'make a stream permanently read-only', {
      example: 'orders',
      options: withStream,
      run: ({ stream: name }) => async ({ client, terminal: { interrupt: signal }, output }) => {
        const stream = await client.openStream(name, { signal })
        await stream.lock({ signal })
        await output.summary({ name: stream.name, stream: stream.id, locked: true }, [`locked ${stream.name}`])
      }
    }),
    defineCommand('remove <stream>', 'remove a stream: its name is free immediately, its blocks are deleted later', {
      example: 'orders --grace 7d',
      options: cli =>
        withStream(cli)
          .option('grace', {
            ...durationOption(
              { min: '0s', max: '365d', unit: 'h' },
              'how long it can be undeleted, e.g. 24h or 7d; 0: not at all'
            ),
            default: '24h'
          }),
      run: ({ stream: name, grace: graceMs }) => async ({ client, terminal: { interrupt: signal }, output }) => {
        const stream = await client.openStream(name, { signal }).then(async stream => {
          stream.checkWhole('a removal')
          await stream.remove({ graceMs, signal })
          return stream
        }, async (err: unknown) => {
          if (!(err instanceof StreamUnavailableError)) {
            throw err
          }
          return { name, id: await client.removeStream(name, { graceMs, signal }) }
        })
        await output.summary({ name: stream.name, stream: stream.id, graceMs }, [
          `removed ${stream.name}${
            graceMs === 0
              ? ''
              : `. To undo that within ${
                formatRetention({ ageMs: graceMs, bytes: 0, segments: 0 })
              }: catenary stream undelete ${stream.name}`
          }`
        ])
      }
    }),
    defineCommand('undelete <stream>', 'undo the removal of a stream, within its grace period', {
      example: 'orders',
      options: withStream,
      run: ({ stream: name }) => async ({ client, terminal, output }) => {
        const stream = await client.undeleteStream(name, { signal: terminal.interrupt }).catch((err: unknown) => {
          if (err instanceof StreamUnavailableError) {
            output.note(
              `If the cluster was restored after ${name} was removed, continue with: catenary restore DIRECTORY --stream ${name}`
            )
          }
          throw err
        })
        await output.summary({ name: stream.name, stream: stream.id }, [`undeleted ${stream.name}`])
      }
    }),
    defineCommand(
      'recover <stream>',
      'continue a stream whose last segment has permanently lost most of its shards, with the remaining blocks',
      {
        example: 'orders/2 --accept-loss',
        options: cli =>
          withStream(cli)
            .option('accept-loss', {
              type: 'boolean',
              default: false,
              describe: 'accept that blocks stored only on the lost shards are permanently lost'
            })
            .option('recovery-key', recoveryKeyOption)
            .option(
              'keep',
              textOption('peer id of the node whose history continues, if the shards have signed several')
            )
            .option('skip', skipOption),
        run: ({ stream: name, acceptLoss, recoveryKey: file, skip, keep }) => async ({ client, terminal, output }) => {
          const recoveryKey = file == null ? undefined : await recoveryKeyOf(file, terminal.cwd)
          const { stream, recovery, isNew, missing } = await client.recoverStream(name, {
            acceptLoss,
            recoveryKey,
            skip,
            keep,
            signal: terminal.interrupt
          })
          await output.summary({
            name: stream.name,
            stream: stream.id,
            recovery: recoveryJson(recovery),
            isNew,
            missing
          }, [
            `${isNew ? 'recovered' : 'completed the earlier recovery of'} ${stream.name}`,
            `recovery ${describeRecovery(recovery)}`,
            `any blocks that were written from height ${recovery.cut} on are lost`,
            'a recovery can tear transactions: other streams keep their part of those that wrote these blocks',
            ...missing.map(({ from, to }) =>
              `no node has the heights ${from} to ${to - 1}: restore them from a backup, or trim them`
            )
          ])
        }
      }
    ),
    defineCommand('recoveries <stream>', 'print the value for --recovery that covers all proofs of a stream', {
      example: 'orders',
      options: withStream,
      run: ({ stream: name }) => async ({ client, terminal: { interrupt: signal }, output }) => {
        const recoveries = await client.recoveriesOf(name, { signal })
        for (
          const line of recoveries.length === 0
            ? [`${name} was never recovered`]
            : recoveries.map(describeRecovery)
        ) {
          output.note(line)
        }
        const value = recoveries.map(({ id }) => id).join()
        await output.result({ value, recoveries: recoveries.map(recoveryJson) }, value)
      }
    }),
    defineCommand('verify <stream>', "verify a stream's whole chain, from its genesis", {
      example: 'orders',
      options: cli =>
        withStream(cli)
          .option('lineage', {
            type: 'boolean',
            default: false,
            describe:
              'also verify that the blocks of each pipeline come from its source, in order and without duplicates'
          })
          .option(
            'log',
            textOption(
              'URL or directory of a published log, which must contain the hash of every block up to its checkpoint'
            )
          )
          .options(archiveOptions).requires('accept-erased', 'archive').conflicts('archive', 'log'),
      runLocally: given => {
        if (given.archive != null && given.lineage) {
          throw new UsageError("--lineage can't be combined with --archive")
        }
        return withArchive(given, async (archive, { terminal, output }) => {
          await verifyArchived(archive, given.stream, terminal, output)
        })
      },
      run: ({ stream: name, lineage, log }) => async ({ client, terminal, output }) => {
        const stream = await client.openStream(name, { signal: terminal.interrupt })
        if (log != null) {
          onePartition(stream, 'A transparency log')
        }
        await verifyAll(stream, terminal, output)
        if (lineage) {
          await verifyPipelines(client, name, terminal, output)
        }
        if (log != null) {
          await verifyPublished(client, name, log, terminal, output)
        }
      }
    })
  ]
})

/** Applies the options for the archive, which the catalog has instead of the settings. Returns rows that show them. */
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
  stream.checkWhole(archiving != null ? '--archiving' : keepLocal != null ? '--keep-local' : '--archive-after')
  await client.cluster.archive.configureStream(stream.id, {
    archive: archiving,
    archiveAfterMs: archiveAfter,
    keepLocalMs: keepLocal,
    signal
  })

  return [
    ...archiving == null ? [] : [{ archiving: archiving ? 'on' : 'off' }],
    ...archiveAfter == null ? [] : [{ 'archive after': formatDuration(archiveAfter) }],
    ...keepLocal == null ? [] : [{ 'keep local': keepLocal === 'cluster' ? keepLocal : formatDuration(keepLocal) }]
  ]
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

/** Shows a row for each partition, also if some are unavailable. */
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
  facts.push(...storedBytes == null ? [] : [{ stored: formatSize(storedBytes) }], ...settingsRows(settings))
  const table = makeTable(['partition', 'master', ...COLUMNS])
  partitions.forEach((listed, partition) => {
    table.push([partition, listed.master == null ? '' : nodeInTable(listed.master, output), ...cellsOf(listed)])
  })
  const differing = partitions.flatMap(({ differs }, partition) =>
    Object.entries(differs ?? {}).map(([setting, value]) => `partition ${partition} differs: ${setting} ${value}\n`)
  )
  await output.write(`${facts.toString()}\n\n${table.toString()}\n${differing.join('')}`)
}

/** Returns the settings in which a partition differs from the first one, as they are shown. */
function differenceOf (own: Settings, first: Settings): { differs?: Record<string, string | number> } {
  const { partitions, writers, readers, admins } = first
  const [shown, expected] = [own, first].map(settings =>
    Object.assign(
      { 'key index': 'no', compact: 'no', 'frame size': formatSize(settings.frameBytesMax) },
      ...settingsRows({ ...settings, partitions, writers, readers, admins })
    ) as Record<string, string | number>
  )
  const differing = Object.entries(shown!).filter(([setting, value]) => value !== expected![setting])

  return differing.length === 0 ? {} : { differs: Object.fromEntries(differing) }
}

/** the number of a stream's newest segments in its table */
const SEGMENTS_SHOWN = 100

async function showStream (client: Client, name: string, terminal: Terminal, output: Output): Promise<void> {
  const signal = terminal.interrupt
  const stream = await client.openStream(name, { signal })
  if (stream.partitions.length > 1) {
    await showPartitions(client, stream, signal, output)
    return
  }
  const { partitions: _, ...info } = await stream.info({ last: output.isJson ? undefined : SEGMENTS_SHOWN, signal })
  // the newest end would require a majority, and a recent one is enough here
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

  await client.status({ signal }) // reports the names of the nodes
  const facts = makeTable()
  facts.push(
    { name: stream.name },
    { stream: info.stream },
    { state: info.locked ? 'locked' : 'open' },
    { master: info.locked ? '' : info.master == null ? 'unknown' : nodeInTable(info.master.peerId, output) },
    { epoch: info.epoch },
    { size: `${formatCount(size.blocks, 'block')}, ${formatSize(size.bytes)}` },
    { stored: formatSize(storedBytes) },
    { copies: count == null ? 'unknown' : describeCopies(count) },
    { end: tail.end },
    { 'last block': tail.token ?? 'none' },
    ...recoveries.map(recovery => ({ recovery: describeRecovery(recovery) })),
    ...compaction == null ? [] : [{ compacted: describeCompaction(compaction) }],
    ...settingsRows(info.settings)
  )
  const segments = makeTable(['segment', 'from height', 'since', 'state', 'shards'])
  for (const { number, baseHeight, baseTimestamp, sealed, archived, shards } of info.segments) {
    segments.push([
      number,
      baseHeight,
      formatTime(baseTimestamp),
      archived === true ? 'archived' : sealed ? 'sealed' : 'open',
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

function settingsRows (
  {
    replication,
    segmentBytes,
    blockBytesMax,
    durability,
    compression = 'producer',
    content = 'bytes',
    keyIndex,
    placedKeys,
    compact,
    erasable = false,
    retention,
    writers,
    readers,
    admins,
    partitions
  }: Settings
): Array<Record<string, string | number>> {
  return [
    ...partitions == null ? [] : [{ partitions }],
    { replication },
    { 'segment size': formatSize(segmentBytes) },
    ...blockBytesMax == null ? [] : [{ 'block size': formatSize(blockBytesMax) }],
    { durability },
    { compression },
    { content },
    ...keyIndex === true ? [{ 'key index': placedKeys === true || partitions == null ? 'yes' : 'for views only' }] : [],
    ...compact == null ? [] : [{ compact: describeCompact(compact) }],
    { erasable: erasable ? 'yes' : 'no' },
    { retention: formatRetention(retention) },
    { writers: writers.join('\n') },
    { readers: readers.join('\n') },
    { admins: admins.join('\n') }
  ]
}

interface TrimArguments {
  readonly name: string
  readonly before: From
  /** delete without asking */
  readonly yes: boolean
}

/** Reports what is deleted and kept, and asks for confirmation on a terminal. Never deletes more than it reported. */
async function trimStream (
  client: Client,
  { name, before, yes }: TrimArguments,
  terminal: Terminal,
  output: Output
): Promise<void> {
  if (before instanceof Date && before.getTime() > terminal.startedAtMs) {
    throw new UsageError(`--before: ${describeTime(before)} is in the future; to delete all blocks, use end`)
  }
  const signal = terminal.interrupt
  const stream = await client.openStream(name, { signal })
  if (typeof before === 'number') {
    onePartition(stream, 'A height')
  }
  const place = await stream.positionOf(before, { signal })
  const heights = typeof place === 'string' ? parseHeights(place)! : [place]
  const deleted = { segments: 0, blocks: 0 }
  for (const [index, partition] of stream.partitions.entries()) {
    const height = heights[index] ?? 0
    const { segments } = await partition.info({ signal })
    const { end } = await partition.tail({ signal })
    const kept = height >= end ? segments.length : segments.findLastIndex(({ baseHeight }) => baseHeight <= height)
    deleted.segments += Math.max(0, kept)
    deleted.blocks += Math.max(0, (segments[kept]?.baseHeight ?? end) - segments[0]!.baseHeight)
  }
  const from = before instanceof Date ? describeTime(before) : placeWords(place)
  if (deleted.blocks > 0) {
    output.note(
      `${stream.name} keeps all blocks since ${from}. Earlier ones are deleted permanently: ${
        formatCount(deleted.blocks, 'block')
      } in ${formatCount(deleted.segments, 'segment')}, at most ${
        formatSize(deleted.segments * stream.settings.segmentBytes)
      } per copy`
    )
    if (!yes && !await isConfirmed('Delete them?', terminal)) {
      throw new Error(`nothing was deleted from ${stream.name}: the deletion was not confirmed`)
    }
  } else {
    output.note(`nothing to delete: no segment of ${stream.name} ends before ${from}`)
  }
  const keptFrom = await stream.trim({ before: place, signal })
  await output.summary({ name: stream.name, stream: stream.id, from: keptFrom, deleted }, [
    `${stream.name} now starts at ${placeWords(keptFrom)}`
  ])
}

async function verifyAll (stream: Stream, terminal: Terminal, output: Output): Promise<void> {
  const all = []
  for (const partition of stream.partitions) {
    all.push(await verifyStream(partition, partition.name, terminal, output))
  }
  await output.result(
    stream.partitions.length > 1 ? { partitions: all.map(({ result }) => result) } : all[0]!.result,
    all.map(({ text }) => text).join('\n\n')
  )
}

async function verifyArchived (archive: Archive, name: string, terminal: Terminal, output: Output): Promise<void> {
  const { partitions, missing } = await archive.openPartitions(name, { signal: terminal.interrupt })
  const isWhole = partitions.length + missing.length > 1
  const all = []
  const unproven: string[] = []
  for (const stream of partitions) {
    const { result, text } = await verifyStream(stream, ownNameOf(stream.settings), terminal, output)
    const last = result.token == null
      ? 'it has no data blocks'
      : `the last block is ${result.token}. Later ones may be missing here, so compare it with a token from elsewhere`
    all.push({ result, text: `${text}\n${last}` })
    if (isWhole && stream.settings.partition != null && result.partitionOf == null) {
      unproven.push(`nothing here proves that ${stream.name} (${stream.id}) is a partition of this stream`)
    }
  }
  const notes = [
    ...missing.map(number => `partition ${number} has no objects: it is empty, new, or withheld`),
    ...unproven
  ]
  await output.result(
    isWhole ? { partitions: all.map(({ result }) => result), missing } : all[0]!.result,
    [...all.map(({ text }) => text), ...notes.length === 0 ? [] : [notes.join('\n')]].join('\n\n')
  )
  // a name proves nothing about any partition
  if (unproven.length > 0 && isHashId(name)) {
    throw new Error(`${unproven[0]}. If the stream's owner confirms that id, verify it on its own`)
  }
}

async function verifyStream<Result extends VerifyResult> (
  stream: { verify(options: Pick<VerifyOptions, 'signal' | 'onProgress'>): Promise<Result> },
  name: string,
  terminal: Terminal,
  output: Output
): Promise<{ result: Omit<Result, 'recoveries'>, text: string }> {
  const signal = terminal.interrupt
  const progress = new Progress(terminal, output, 'verified {bar} {percentage}% {value}/{total}', 1)
  const startedAt = performance.now()

  const result = await stream.verify({
    signal,
    onProgress: ({ height, end }) => {
      progress.update(height, end)
    }
  })
    .finally(() => {
      progress.stop()
    })
  const seconds = (performance.now() - startedAt) / 1000
  const { blocks, certificates, recoveries, survivors } = result
  const total = blocks.data + blocks.seal + blocks.producers
  const lines = [
    `verified ${name}: ${formatCount(total, 'block')} in ${formatCount(result.segments, 'segment')}, ${
      formatSize(result.bytes)
    } in ${seconds.toFixed(2)} s`,
    `blocks by kind: data ${blocks.data}, seals ${blocks.seal}, producers ${blocks.producers}`,
    ...(result.trimmed == null
      ? []
      : [
        `the first ${result.trimmed.segments} segments were ${
          survivors == null ? 'trimmed' : 'compacted'
        }: verified their seals, and all blocks since height ${result.trimmed.to}`
      ]),
    ...(survivors == null
      ? []
      : [
        `verified their ${formatCount(survivors.records, 'survivor')}, ${formatSize(survivors.bytes)}${
          survivors.erased > 0 ? `, of which ${survivors.erased} erased` : ''
        }`
      ]),
    result.genesis
      ? 'the genesis matches the id of the stream'
      : 'no node has the genesis: the first segment could not be checked against the id of the stream',
    `${formatCount(certificates, 'certificate')}: each seal is signed by a majority of its segment's shards${
      recoveries.length > 0 ? ', except for these' : ''
    }`,
    ...recoveries.map(recovery => `recovery ${describeRecovery(recovery)}`),
    ...(result.erased > 0 ? [`the data of ${formatCount(result.erased, 'block')} was erased`] : []),
    ...(result.locked ? ['the stream is locked'] : [])
  ]

  return { result: { ...result, recoveries: recoveries.map(recoveryJson), seconds }, text: lines.join('\n') }
}

async function verifyPublished (
  client: Client,
  name: string,
  log: string,
  { cwd, interrupt: signal }: Terminal,
  output: Output
): Promise<void> {
  const { verifyLog } = await import('../../features/publish/index.js')
  const stream = onePartition(await client.openStream(name, { signal }), 'A transparency log')
  const result = await verifyLog(stream, { log: logPlace(cwd, log), signal })
  await output.result(
    result,
    [
      `verified the log ${result.origin}: it has the hashes of the first ${
        formatCount(result.size, 'block')
      } of ${stream.name}${result.from > 0 ? `, of which ${result.from} were trimmed and could not be compared` : ''}`,
      ...result.lost > 0
        ? [`${formatCount(result.lost, 'block')} in it could not be compared, because a recovery has cut them off`]
        : [],
      `its checkpoint is signed by ${result.key}`
    ].join('\n')
  )
}

function peerList (peers: readonly string[]): string[] {
  const wrong = peers.find(peer => peer !== '*' && !isPeerId(peer))
  if (wrong != null) {
    throw new UsageError(
      `invalid peer id ${wrong === '' ? "''" : wrong}: expected an Ed25519 peer id, or * for everyone`
    )
  }
  if (peers.length > PEERS_MAX) {
    throw new UsageError(`${peers.length} peers are too many: the maximum is ${PEERS_MAX}`)
  }

  return [...peers]
}

/** A stream's name can't look like the id of another stream. */
function checkNewName (name: string): void {
  if (!isStreamName(name)) {
    throw new UsageError(`invalid stream name ${JSON.stringify(name)}: it must be ${STREAM_NAME_WORDS}`)
  }
  if (isHashId(name)) {
    throw new UsageError(`invalid stream name ${name}: it looks like the id of a stream`)
  }
}
