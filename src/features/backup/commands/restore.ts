import { resolveLocation } from '../../archive/store/open-store.js'
import { restore } from '../index.js'
import { textOption } from '../../../cli/arguments.js'
import { countOf } from '../../../chain/heights.js'
import { kindOf } from '../../../chain/index.js'
import { defineCommand } from '../../../cli/command.js'
import { isConfirmed } from '../../../cli/confirm.js'
import { Progress } from '../../../cli/progress.js'
import { describeRecovery, recoveryJson, recoveryKeyOf, skipOption } from '../../../cli/recoveries.js'
import { formatCount, formatSize } from '../../../cli/sizes.js'
import { UsageError } from '../../../cli/usage-error.js'
import { directoryArgument, rateOption, runOption } from './backup.js'
import type { PlannedStream, RestoredStream, RestorePlan, RestoreReport } from '../index.js'

export const command = defineCommand(
  'restore <directory>',
  "recover this cluster's streams from its backup, with their ids, tokens and times",
  {
    options: cli =>
      directoryArgument(cli)
        .option('run', runOption)
        .option('stream', {
          type: 'string',
          array: true,
          describe:
            'name of a stream to restore with its groups and pipelines, even if it is purged; can be repeated [default: all that lack a majority or segments]'
        })
        .option(
          'prefix',
          textOption('create copies with new ids instead, with this text before their names; also in another cluster')
        )
        .option(
          'archive',
          textOption(
            "the cluster's archive, which it takes over: its segments stay there, and those after the backup are kept"
          )
        )
        .option('take-over', {
          type: 'boolean',
          default: false,
          describe: 'take the archive although the cluster was restored with --new-key, as in a drill'
        })
        .option('accept-erased', {
          type: 'boolean',
          default: false,
          describe: 'request the erasure of the blocks whose data was erased in the archive after the backup'
        })
        .option('recovery-key', {
          type: 'string',
          array: true,
          describe:
            'file with a recovery key that signs, if that is not the one of --key; repeat it if streams name different keys'
        })
        .option('keep-all', {
          type: 'boolean',
          default: false,
          describe: 'remove the retention of the recovered streams, which would trim what is too old by now'
        })
        .option('skip', skipOption)
        .option('yes', {
          type: 'boolean',
          default: false,
          describe: 'restore without confirmation, which is only requested on a terminal'
        })
        .option('rate', rateOption('bytes to read from the backup per second at most [default: unlimited]')),
    run: (
      {
        directory,
        run,
        stream: streams,
        prefix,
        archive,
        takeOver,
        acceptErased,
        recoveryKey,
        keepAll,
        skip,
        yes,
        rate: bytesPerSecond
      }
    ) => {
      if (prefix != null && (recoveryKey != null || keepAll || skip != null)) {
        throw new UsageError('--recovery-key, --keep-all and --skip apply to recoveries, and --prefix creates copies')
      }
      if (prefix != null && archive != null) {
        throw new UsageError("--archive can't be combined with --prefix, because copies come from the backup")
      }
      if ((takeOver || acceptErased) && archive == null) {
        throw new UsageError(`${takeOver ? '--take-over' : '--accept-erased'} needs --archive`)
      }
      return async ({ client, terminal, output }) => {
        const progress = new Progress(terminal, output, '{bar} {value} of {total} streams, {read}', 0)
        const report = await restore(client, resolveLocation(terminal.cwd, directory), {
          run,
          streams,
          prefix,
          archive: archive == null ? undefined : resolveLocation(terminal.cwd, archive),
          takeOver,
          acceptErased,
          recoveryKeys: await Promise.all(
            (recoveryKey ?? []).map(async file => await recoveryKeyOf(file, terminal.cwd))
          ),
          keepAll,
          skip,
          bytesPerSecond,
          signal: terminal.interrupt,
          onPlan: async plan => {
            output.say({ plan }, describePlan(plan, archive))
            if (!yes && !await isConfirmed('Restore them?', terminal)) {
              throw new Error('nothing was restored: it was not confirmed')
            }
          },
          onProgress: ({ streams, of, bytes }) => {
            progress.update(streams, of, { read: formatSize(bytes) })
          }
        }).finally(() => {
          progress.stop()
        })
        await output.summary({
          ...report,
          streams: report.streams.map(({ recovery, ...stream }) => ({
            ...stream,
            recovery: recovery == null ? undefined : recoveryJson(recovery)
          }))
        }, describeReport(report, prefix != null))
        checkComplete(report, prefix != null)
      }
    }
  }
)

function describePlan ({ run, moment, streams, skipped }: RestorePlan, archive: string | undefined): string[] {
  const line = ({ name, action, run: from, cut, trimmedBytes, archived, erased }: PlannedStream): string =>
    [
      `  ${name}: ${
        action === 'complete'
          ? 'provide the segments that no node has'
          : `${action === 'return' ? 'bring back' : 'recover'} with its blocks below height ${cut}`
      }`,
      ...from === run
        ? []
        : [from == null ? kindOf(name).backup === 'omit' ? 'it starts empty' : 'no run has it' : `from run ${from}`],
      ...archived === 0 ? [] : [`leave ${formatCount(archived, 'segment')} in the archive`],
      ...erased.length === 0 ? [] : [`erase ${formatCount(countOf(erased), 'block')} again`],
      ...trimmedBytes === 0 ? [] : [`its retention will trim ${formatSize(trimmedBytes)} unless you pass --keep-all`]
    ].join('; ')

  return [
    `The plan for run ${run}, which has everything from before ${moment.toISOString()}:`,
    ...streams.map(line),
    ...skipped.map(({ name }) => `  ${name}: skip`),
    ...archive == null
      ? []
      : [`This cluster takes over the archive ${archive}. Any other one that uses it can only read it then.`],
    ...streams.every(({ action }) => action === 'complete') ? [] : [
      `Writes and locks after the backup are lost${
        archive == null ? '' : ' unless the archive has them'
      }, and groups repeat their later work. If the whole cluster was restored, so are later revocations and erasure requests.`
    ],
    ...streams.some(({ name }) => kindOf(name).backup === 'omit')
      ? ['Unfinished transactions are lost, and the latest ones may be restored only in part.']
      : []
  ]
}

function describeReport ({ run, moment, streams, backup }: RestoreReport, areCopies: boolean): string[] {
  const lines = ({ name, recovery, formerLists }: RestoredStream): string[] => {
    const lists = Object.entries<readonly string[]>(formerLists ?? {}).filter(([, peers]) => peers.length > 0)
    return [
      ...recovery == null ? [] : [`${name}: recovery ${describeRecovery(recovery)}`],
      ...lists.map(([list, peers]) => `${name} has no ${list} of its own now. It had ${peers.join(', ')}`)
    ]
  }

  return [
    ...streams.flatMap(lines),
    `${areCopies ? 'copied' : 'restored'} ${
      formatCount(streams.length, 'stream')
    } as of ${moment.toISOString()}, from run ${run}`,
    ...backup == null ? [] : [
      'run' in backup ? `backed up the result as run ${backup.run}` : `back up the cluster soon: ${backup.omitted}`
    ]
  ]
}

/** @throws {Error} with everything that wasn't restored */
function checkComplete ({ streams, skipped, damage }: RestoreReport, areCopies: boolean): void {
  const problems = [
    ...skipped.map(({ name, reason }) => `${name} was skipped: ${reason}`),
    ...damage,
    ...streams.flatMap(({ name, missing }) =>
      missing.map(({ from, to }) =>
        areCopies
          ? `${name} lacks the blocks that its original had at the heights ${from} to ${
            to - 1
          }, because this run doesn't have them`
          : `${name} lacks the heights ${from} to ${to - 1}: restore them from another backup, or trim them`
      )
    )
  ]
  if (problems.length > 0) {
    throw new Error(problems.join('\n'))
  }
}
