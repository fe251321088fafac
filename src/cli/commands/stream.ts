import { StreamNotFoundError, StreamUnavailableError } from '../../base/errors.js'
import { compareNames, kindOf } from '../../chain/index.js'
import { describeTime } from '../../base/times.js'
import { parseHeights } from '../../client/partitions/position.js'
import { dropDeadLettersOption, durationOption, positionOption, textOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { archiveOptions, withArchive } from './backup/from-archive.js'
import { isConfirmed } from '../output/confirm.js'
import { placeWords } from './groups/group-arguments.js'
import { onePartition } from '../options/open-stream.js'
import { describeRecovery, recoveryJson, recoveryKeyOf, recoveryKeyOption, skipOption } from '../options/recoveries.js'
import { listRemoved, listStreams } from '../output/stream-list.js'
import { formatExactDuration } from '../../client/format-settings.js'
import { formatCount, formatSize } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { AdvisedError } from '../output/unfinished-error.js'
import { UsageError } from '../syntax/usage-error.js'
import { eraseCommand } from './erase.js'
import { erasuresCommand } from './erasures.js'
import { compactCommand } from './tables/compact.js'
import { withStream } from '../options/stream-argument.js'
import { alterCommand, createCommand } from './create-and-alter.js'
import { showStream } from './show-stream.js'
import { verifyCommand } from './verify-command.js'
import { learnKeyNames } from '../options/key-arguments.js'
import { shell } from '../../base/shell.js'
import type { Client, From } from '../../api/surface.js'
import type { Output, Terminal } from '../output/terminal.js'

export const command = defineCommand('stream', 'create, list, alter, trim, erase, remove and verify streams', {
  commands: [
    createCommand,
    alterCommand,
    defineCommand('trim <stream>', "delete a stream's oldest records permanently", {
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
          .option('archive', archiveOptions.archive)
          .option('run', archiveOptions.run)
          .requires('run', 'archive'),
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
        if (removed) {
          await listRemoved(client, terminal, output)
        } else {
          await listStreams(client, all, terminal, output)
        }
      }
    }),
    defineCommand('info <stream>', 'show a stream, its settings and its segments', {
      example: 'orders',
      options: withStream,
      run: ({ stream: name }) => async ({ client, terminal, output }) => {
        await learnKeyNames({ client, terminal, output })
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
    defineCommand('remove <stream>', 'remove a stream: its name is free immediately, its records are deleted later', {
      example: 'orders --grace 7d',
      options: cli =>
        withStream(cli)
          .option('grace', {
            ...durationOption(
              { min: '0s', max: '365d', unit: 'h' },
              'how long it can be undeleted, e.g. 24h or 7d; 0: not at all'
            ),
            default: '24h'
          })
          .option('drop-dead-letters', dropDeadLettersOption),
      run: ({ stream: name, grace: graceMs, dropDeadLetters }) => async context => {
        const { client, terminal: { interrupt: signal }, output } = context
        const stream = await client.openStream(name, { signal }).then(async stream => {
          stream.checkWhole('a removal')
          await stream.remove({ graceMs, dropDeadLetters, signal })
          return stream
        }, async (err: unknown) => {
          if (!(err instanceof StreamUnavailableError)) {
            throw err
          }
          return { name, id: await client.removeStream(name, { graceMs, dropDeadLetters, signal }) }
        })
        await output.summary({ name: stream.name, stream: stream.id, graceMs }, [
          `removed ${stream.name}${
            graceMs === 0
              ? ''
              : `. To undo that within ${
                formatExactDuration(graceMs)
              }: ${shell`catenary stream undelete ${stream.name}`}`
          }`
        ])
      }
    }),
    defineCommand('undelete <stream>', 'undo the removal of a stream, within its grace period', {
      example: 'orders',
      options: withStream,
      run: ({ stream: name }) => async ({ client, terminal, output }) => {
        const stream = await client.undeleteStream(name, { signal: terminal.interrupt }).catch((err: unknown) => {
          if (err instanceof StreamNotFoundError) {
            throw new AdvisedError(err, 'to list the streams that can be undeleted: catenary stream list --removed')
          }
          if (err instanceof StreamUnavailableError) {
            output.note(
              `If the cluster was restored after ${name} was removed, continue with: ${shell`catenary restore DIRECTORY --stream ${name}`}`
            )
          }
          throw err
        })
        await output.summary({ name: stream.name, stream: stream.id }, [`undeleted ${stream.name}`])
      }
    }),
    defineCommand(
      'recover <stream>',
      'continue a stream whose last segment has permanently lost most of its copies, with the remaining records',
      {
        example: 'orders/2 --accept-loss',
        options: cli =>
          withStream(cli)
            .option('accept-loss', {
              type: 'boolean',
              default: false,
              describe:
                'accept that records stored only on the lost copies are permanently lost. Their nodes must be stopped'
            })
            .option('recovery-key', recoveryKeyOption)
            .option(
              'keep',
              textOption('peer id of the node whose history continues, if the copies have signed several')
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
            `any records that were written from height ${recovery.cut} on are lost`,
            'a recovery can tear transactions: other streams keep their part of those that wrote these records',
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
        if (recoveries.length === 0) {
          output.note(`${name} was never recovered`)
        }
        for (const recovery of recoveries) {
          const partition = await client.openPartition(recovery.stream, { signal })
          output.note(`${describeRecovery(recovery)}, in ${partition.name}`)
        }
        const value = recoveries.map(({ id }) => id).join()
        await output.result({ value, recoveries: recoveries.map(recoveryJson) }, value)
      }
    }),
    verifyCommand
  ]
})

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
    throw new UsageError(`--before: ${describeTime(before)} is in the future; to delete all records, use end`)
  }
  const signal = terminal.interrupt
  const stream = await client.openStream(name, { signal })
  if (typeof before === 'number') {
    onePartition(stream, 'A height')
  }
  const place = await stream.positionOf(before, { allowTrimmed: true, signal })
  const heights = typeof place === 'string' ? parseHeights(place)! : [place]
  const deleted = { segments: 0, entries: 0 }
  for (const [index, partition] of stream.partitions.entries()) {
    const height = heights[index] ?? 0
    const { segments } = await partition.info({ signal })
    const { end } = await partition.tail({ signal })
    const kept = height >= end ? segments.length : segments.findLastIndex(({ baseHeight }) => baseHeight <= height)
    deleted.segments += Math.max(0, kept)
    deleted.entries += Math.max(0, (segments[kept]?.baseHeight ?? end) - segments[0]!.baseHeight)
  }
  const from = before instanceof Date ? describeTime(before) : placeWords(place)
  if (deleted.entries > 0) {
    output.note(
      `${stream.name} keeps all records since ${from}. Earlier ones are deleted permanently: ${
        formatCount(deleted.entries, 'entry', 'entries')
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
