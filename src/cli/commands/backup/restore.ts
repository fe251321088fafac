import { resolveLocation } from '../../../features/archive/store/open-store.js'
import { restore } from '../../../features/backup/index.js'
import { textOption } from '../../syntax/arguments.js'
import { countOf } from '../../../chain/heights.js'
import { compareNames, kindOf, parentOf } from '../../../chain/index.js'
import { defineCommand } from '../../command.js'
import { isConfirmed } from '../../output/confirm.js'
import { Progress } from '../../output/progress.js'
import { recoveryJson, recoveryKeyOf, skipOption } from '../../options/recoveries.js'
import { formatCount, formatSize } from '../../syntax/sizes.js'
import { UsageError } from '../../syntax/usage-error.js'
import { directoryArgument, rateOption, runOption } from './backup.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import type { PlannedStream, RestorePlan, RestoreReport, StreamPart } from '../../../features/backup/index.js'

export const command = defineCommand(
  'restore <directory>',
  "restore this cluster's streams from its backup, with their ids, tokens and times",
  {
    example: 's3://bucket/backups --stream orders',
    options: cli =>
      directoryArgument(cli)
        .option('run', { ...runOption, describe: 'number of the run [default: the newest one that has all streams]' })
        .option('stream', {
          type: 'string',
          array: true,
          describe:
            'name of a stream to restore with its groups and pipelines, even if it is purged; can be repeated [default: all that lack a majority or segments]'
        })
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
        .option('accept-torn', {
          type: 'string',
          array: true,
          describe:
            'name of a stream that keeps its archived blocks even if transactions after the backup wrote them; can be repeated'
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
          describe: 'remove the retention of the restored streams, which would trim what is too old by now'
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
        archive,
        takeOver,
        acceptErased,
        acceptTorn,
        recoveryKey,
        keepAll,
        skip,
        yes,
        rate: bytesPerSecond
      }
    ) => {
      if (archive == null && takeOver) {
        throw new UsageError('--take-over needs --archive')
      }
      if (archive == null && (acceptErased || acceptTorn != null)) {
        throw new UsageError(`${acceptErased ? '--accept-erased' : '--accept-torn'} needs --archive`)
      }
      return async ({ client, terminal, output }) => {
        const progress = new Progress(terminal, output, '{bar} {percentage}%, {read}', 0)
        const planned = new Set<string>()
        const report = await restore(
          client,
          resolveLocation(terminal.cwd, directory),
          onlyGiven({
            run,
            streams,
            archive: archive == null ? undefined : resolveLocation(terminal.cwd, archive),
            takeOver,
            acceptErased,
            acceptTorn,
            recoveryKeys: await Promise.all(
              (recoveryKey ?? []).map(async file => await recoveryKeyOf(file, terminal.cwd))
            ),
            keepAll,
            skip,
            bytesPerSecond,
            signal: terminal.interrupt,
            onPlan: async plan => {
              const isFirst = planned.size === 0
              plan.streams.forEach(({ partOf }) => planned.add(partOf))
              output.say({ plan }, describePlan(plan, archive))
              if (!yes && !await isConfirmed('Restore them?', terminal)) {
                throw new Error(`nothing ${isFirst ? '' : 'more '}was restored: it was not confirmed`)
              }
            },
            onProgress: ({ streams, of, bytes }) => {
              progress.update(streams, of, { read: formatSize(bytes) })
            }
          })
        ).finally(() => {
          progress.stop()
        })
        await output.summary({
          ...report,
          streams: report.streams.map(({ recovery, ...stream }) => ({
            ...stream,
            recovery: recovery == null ? undefined : recoveryJson(recovery)
          }))
        }, describeReport(report, planned))
        checkComplete(report)
      }
    }
  }
)

/**
 * Groups partitions and internal streams by the user's stream that they belong to. Leaves out the cluster's own
 * streams.
 */
function byStream<Part extends StreamPart> (parts: readonly Part[]): Array<[name: string, parts: Part[]]> {
  const groups = new Map<string, Part[]>()
  for (const part of parts.filter(({ partOf }) => partOf !== '')) {
    groups.set(part.partOf, groups.get(part.partOf) ?? []).get(part.partOf)!.push(part)
  }

  return [...groups].sort(([a], [b]) => compareNames(a, b))
}

function isPartition ({ name }: StreamPart): boolean {
  return parentOf(name) == null
}

function describePlan (plan: RestorePlan, archive: string | undefined): string[] {
  const { run, moment, streams, skipped, unknown, later } = plan
  const tearing = streams.filter(({ mayTear }) => mayTear).map(({ name, partOf }) => partOf === '' ? name : partOf)
  const skipping = streams.filter(({ maySkip }) => maySkip).map(({ partOf }) => partOf)
  const line = ([name, parts]: [string, PlannedStream[]]): string => {
    const sum = (of: (part: PlannedStream) => number): number => parts.reduce((sum, part) => sum + of(part), 0)
    const archived = sum(({ archived }) => archived)
    const trimmed = sum(({ trimmedBytes }) => trimmedBytes)
    const erased = sum(({ erased }) => countOf(erased))
    const cutOff = sum(({ cutOff }) => cutOff)
    const added = parts.filter(({ action }) => action === 'add')
    const what = whatIsRestored(name, parts)
    const runs = new Set(parts.filter(part => !added.includes(part)).map(({ run }) => run))

    return [
      `  ${name}: restore ${what}`,
      ...[...runs].filter(from => from !== run).map(from =>
        `${runs.size > 1 ? 'a part is ' : ''}${from == null ? 'in no run' : `from run ${from}`}`
      ),
      ...added.map(({ name, cut }) => `add the ${cut === 0 ? 'empty ' : ''}partition ${name}`),
      ...archived === 0 ? [] : [`leave ${formatCount(archived, 'segment')} in the archive`],
      ...cutOff === 0 ? [] : [
        `cut off ${
          formatCount(cutOff, 'archived block')
        }, because transactions after the backup wrote to it, unless you pass --accept-torn ${name}`
      ],
      ...erased === 0 ? [] : [`erase ${formatCount(erased, 'block')} again`],
      ...trimmed === 0 ? [] : [`its retention will trim ${formatSize(trimmed)} unless you pass --keep-all`]
    ].join('; ')
  }

  return [
    `The plan for run ${run}, which ${
      moment == null ? 'may lack records of any age' : `restores everything from before ${moment.toISOString()}`
    }:`,
    ...byStream(streams).map(line),
    ...skipped.map(({ name }) => `  ${name}: skip`),
    ...unknown.map(({ name, stream }) =>
      `  ${name} (${stream}): only the archive has it, so it is not restored. Read it with: catenary read ${stream} --archive URL`
    ),
    ...archive == null
      ? []
      : [`This cluster takes over the archive ${archive}. Any other one that uses it can only read it then.`],
    ...streams.every(({ action }) => action === 'complete') ? [] : [
      `Writes and locks after the backup are lost${
        archive == null ? '' : ' unless the archive has them'
      }, and groups repeat their later work. If the whole cluster was restored, so are later revocations and erasure requests.`
    ],
    ...streams.some(({ name }) => kindOf(name).backup === 'omit') ? ['Unfinished transactions are lost.'] : [],
    ...tearing.length === 0 ? [] : [
      `This can tear transactions, because other streams end at another moment than ${
        [...new Set(tearing)].join(', ')
      }.`
    ],
    ...skipping.length === 0 ? [] : [
      `This may skip work, because groups and pipelines can continue from a later moment than ${
        [...new Set(skipping)].join(', ')
      }. The results and dead letters that they wrote there in between are lost, and they don't repeat that work.`
    ],
    ...describeTorn(plan),
    ...describeNewer(plan),
    ...later == null ? [] : [
      `These streams come first, because they were written last. Once they accept writes, another plan follows. Partitions and internal streams that are left: ${later}.`
    ]
  ]
}

function describeNewer ({ newer }: Pick<RestorePlan, 'newer'>): string[] {
  return newer == null ? [] : [
    `Run ${newer.run} is newer, but lacks ${
      newer.lacks.join(', ')
    }. With --run ${newer.run}, you get later records of the other streams, but groups and pipelines may skip work.`
  ]
}

function describeTorn ({ run, torn }: Pick<RestorePlan, 'run' | 'torn'>): string[] {
  return torn == null ? [] : [
    `Run ${run} is torn: it may have parts of transactions, because ${torn.reason}. ${
      torn.consistentRun == null ? 'No run is consistent' : `The newest consistent run is ${torn.consistentRun}`
    }.`
  ]
}

/**
 * Returns the lines that describe the result of a restore.
 *
 * @param planned - the streams that were already listed in the printed plan, and so get no line of their own here
 */
function describeReport (
  { run, moment, streams, backup }: RestoreReport,
  planned: ReadonlySet<string>
): string[] {
  const all = byStream(streams)

  return [
    ...all.filter(([name]) => !planned.has(name)).map(([name]) => `  ${name}: already restored`),
    `restored ${formatCount(all.length, 'stream')}${
      moment == null ? '' : ` as of ${moment.toISOString()},`
    } from run ${run}`,
    ...streams.some(({ recovery }) => recovery != null)
      ? ['Verifiers of later proofs need one more value. To print it, run: catenary stream recoveries STREAM']
      : [],
    ...backup == null ? [] : [
      'run' in backup ? `backed up the result as run ${backup.run}` : `back up the cluster soon: ${backup.omitted}`
    ]
  ]
}

/** @throws {Error} if the restore is incomplete. The message lists everything that wasn't restored */
function checkComplete ({ streams, skipped, damage }: RestoreReport): void {
  const divided = new Set(
    streams.filter(part => isPartition(part) && part.name !== part.partOf).map(part => part.partOf)
  )
  const problems = [
    ...skipped.map(({ name, reason }) => `${name} was skipped: ${reason}`),
    ...damage,
    ...streams.map(part => divided.has(part.name) ? { ...part, name: `${part.name}/0` } : part).flatMap((
      { name, missing }
    ) =>
      missing.map(({ from, to }) =>
        `${name} lacks the heights ${from} to ${to - 1}: restore them from another backup, or trim them`
      )
    )
  ]
  if (problems.length > 0) {
    throw new Error(problems.join('\n'))
  }
}

function whatIsRestored (name: string, parts: readonly PlannedStream[]): string {
  const [first, ...others] = parts.filter(part => isPartition(part) && part.action !== 'complete')
  if (first == null) {
    return parts.some(isPartition)
      ? 'the segments that no node has'
      : 'the state of its groups, pipelines or compactions'
  }
  if (others.length > 0) {
    return formatCount(others.length + 1, 'partition')
  }

  return `the blocks ${first.name === name ? '' : `of ${first.name} `}below height ${first.cut}`
}
