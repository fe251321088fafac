import { durationOption } from '../../syntax/arguments.js'
import { defineCommand } from '../../command.js'
import { isConfirmed } from '../../output/confirm.js'
import { formatCount, formatDuration } from '../../syntax/sizes.js'
import { makeTable } from '../../output/table.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import { isHashId } from '../../../chain/index.js'
import type { ArchiveStatus } from '../../../api/surface.js'
import type { Output } from '../../output/terminal.js'

const KEEP_LOCAL = { min: '0s', max: '36500d', unit: 'd' }
const keepLocalOption = durationOption(
  KEEP_LOCAL,
  'how long nodes keep archived segments, unless they need the disk space'
)

/** the options of `stream create` and `stream alter` */
export const STREAM_ARCHIVE_OPTIONS = {
  archiving: {
    type: 'boolean' as const,
    describe: "move sealed segments to the cluster's archive, if it has one [at first: on]"
  },
  archiveAfter: durationOption(
    { ...KEEP_LOCAL, min: '1s', unit: 'h' },
    'how long a record may wait until its segment is sealed and uploaded to the archive [at first: 1h]'
  ),
  keepLocal: {
    ...keepLocalOption,
    describe: `${keepLocalOption.describe}; cluster: as set by archive enable`,
    coerce: (text: string) => text === 'cluster' ? 'cluster' as const : keepLocalOption.coerce(text)
  }
}

export const command = defineCommand('archive', 'move sealed segments to an object store or a shared directory', {
  commands: [
    defineCommand('enable', 'start archiving to the location that every node was given with --archive', {
      options: cli =>
        cli
          .option('keep-local', { ...keepLocalOption, describe: `${keepLocalOption.describe} [at first: 1d]` })
          .option('take-over', {
            type: 'boolean',
            default: false,
            describe: 'take the archive from another history of this cluster, as after restoring all its volumes'
          })
          .example('$0 archive enable --keep-local 7d', 'keep the last week on the nodes too'),
      run: ({ keepLocal: keepLocalMs, takeOver }) => async ({ client, terminal, output }) => {
        const status = await client.cluster.archive.enable({ keepLocalMs, takeOver, signal: terminal.interrupt })
        const { location } = status.nodes[0]!
        await output.summary(status, [
          `enabled the archive ${location}. Nodes keep archived segments for ${formatDuration(status.keepLocalMs)}`
        ])
        noteAll([...status.problems, ...status.warnings], output)
        if (location?.startsWith('s3://') === true) {
          output.note('if the bucket keeps versions or has an object lock, erasures wait until these can be deleted')
        }
      }
    }),
    defineCommand('status', 'show what is archived, waiting or missing; exits with 1 if there is a problem', {
      example: '',
      options: cli =>
        cli.option('inspect', {
          type: 'boolean',
          default: true,
          describe: 'list the objects of all streams now, instead of reporting what the daily sweeps have found'
        }),
      run: ({ inspect }) => async ({ client, terminal, output }) => {
        const status = await client.cluster.archive.status({ inspect, signal: terminal.interrupt })
        await output.result(status, describe(status))
        noteAll([...status.warnings, ...status.problems.slice(1)], output)
        if (status.problems.length > 0) {
          throw new Error(status.problems[0])
        }
      }
    }),
    defineCommand('flush [stream]', 'archive everything that was written so far, and wait until it is uploaded', {
      example: 'orders',
      options: cli => cli.positional('stream', { type: 'string', describe: 'name or id of a stream [default: all]' }),
      run: ({ stream: name }) => async ({ client, terminal: { interrupt: signal }, output }) => {
        const stream = name == null ? undefined : (await client.openStream(name, { signal })).id
        const { flushed, skipped } = await client.cluster.archive.flush(onlyGiven({ stream, signal }))
        await output.summary({ flushed, skipped }, [
          `the archive has all records of ${name ?? (flushed.join(', ') || 'no stream')}`,
          ...skipped.length === 0 ? [] : [`not archived, because of their settings: ${skipped.join(', ')}`]
        ])
      }
    }),
    defineCommand('discard <stream>', 'permanently delete the objects that a recovery or a restore has cut off', {
      example: 'orders',
      options: cli =>
        cli
          .positional('stream', { type: 'string', demandOption: true, describe: 'name or id of the stream' })
          .option('yes', {
            type: 'boolean',
            default: false,
            describe: 'delete without confirmation, which is only requested on a terminal'
          }),
      run: ({ stream: name, yes }) => async ({ client, terminal, output }) => {
        const signal = terminal.interrupt
        // A stream that a restore has lost can't be opened.
        const id = isHashId(name) ? name : (await client.openStream(name, { signal })).id
        const found = await client.cluster.archive.discard(id, { dryRun: true, signal })
        noteAll(found.map(key => `cut off: ${key}`), output)
        if (found.length > 0 && !yes && !await isConfirmed('They may be the last copy. Delete them?', terminal)) {
          throw new Error(`nothing of ${name} was deleted: the deletion was not confirmed`)
        }
        const deleted = await client.cluster.archive.discard(id, { signal })
        await output.summary({ stream: id, deleted }, [`deleted ${formatCount(deleted.length, 'object')} of ${name}`])
      }
    }),
    defineCommand('forget', 'confirm that the archive from before a restore is deleted, with all versions', {
      example: '',
      run: () => async ({ client, terminal, output }) => {
        await client.cluster.archive.forget({ signal: terminal.interrupt })
        await output.summary({ isForgotten: true }, ['erasures no longer wait for the former archive'])
      }
    }),
    defineCommand('disable', 'stop uploads and deletions; archived segments are still read from the archive', {
      example: '',
      run: () => async ({ client, terminal, output }) => {
        await client.cluster.archive.disable({ signal: terminal.interrupt })
        await output.summary({ enabled: false }, [
          'disabled the archive. The nodes still need it for the segments that it already has'
        ])
      }
    })
  ]
})

function noteAll (notes: readonly string[], output: Output): void {
  for (const note of notes) {
    output.note(note)
  }
}

function describe ({ enabled, keepLocalMs, nodes, streams }: ArchiveStatus): string {
  const facts = makeTable()
  facts.push(
    { archive: [...new Set(nodes.flatMap(({ location }) => location ?? []))].join(', ') || 'none' },
    { state: enabled ? 'enabled' : 'disabled' },
    { 'keep local': formatDuration(keepLocalMs) }
  )
  const columns = ['archived', 'local copies', 'waiting', 'missing', 'uploaded', 'archive after']
  const table = makeTable(['stream', 'archive', 'keep local', ...columns])
  for (const stream of streams) {
    const { name, mode, keepLocalMs, archived, localCopies, waiting, oldestWaitingMs, damagedCount } = stream
    table.push([
      name,
      mode,
      formatDuration(keepLocalMs),
      archived,
      localCopies,
      waiting === 0 ? 0 : `${waiting}, for ${formatDuration(oldestWaitingMs)}`,
      damagedCount,
      stream.uploaded,
      formatDuration(stream.archiveAfterMs)
    ])
  }

  return streams.length === 0 ? facts.toString() : `${facts.toString()}\n\n${table.toString()}`
}
