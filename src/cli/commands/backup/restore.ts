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
import { LaterRecordsError } from '../../../features/backup/restore/later-records.js'
import { UnfinishedError } from '../../output/unfinished-error.js'
import { shell } from '../../../base/shell.js'
import type {
  FormerLists,
  LaterRecords,
  PlannedStream,
  RestorePlan,
  RestoreReport,
  StreamPart
} from '../../../features/backup/index.js'

const ARCHIVE_UNCHECKED =
  "not checked: whether the archive's objects are intact. Keep the backup until each stream has passed: catenary stream verify STREAM"

export const command = defineCommand(
  'restore <directory>',
  "restore this cluster's streams from its backup, with their ids, tokens and times",
  {
    example: 's3://bucket/backups --stream orders',
    options: cli =>
      directoryArgument(cli)
        .option('run', {
          ...runOption,
          describe: 'with --stream: number of the run [default: the recorded one, or else the newest one]'
        })
        .option('stream', {
          type: 'string',
          array: true,
          describe:
            'name of a stream to restore with its groups and pipelines, even if it is purged; can be repeated [default: all that wait for a restore, or are damaged]'
        })
        .option(
          'archive',
          textOption(
            "the cluster's archive, which it takes over: its segments stay there"
          )
        )
        .option('check-archive', {
          type: 'boolean',
          default: true,
          describe: 'once the streams accept writes, read the segments that stay in the archive, to find damaged ones'
        })
        .option('take-over', {
          type: 'boolean',
          default: false,
          describe: 'take the archive although the cluster was restored with --new-key, as in a drill'
        })
        .option('accept-erased', {
          type: 'boolean',
          default: false,
          describe: 'request the erasure of the records whose data was erased in the archive after the backup'
        })
        .option('accept-loss', {
          type: 'boolean',
          default: false,
          describe:
            'continue without records that are newer than the run, and that the archive has or an earlier restore had'
        })
        .option('recovery-key', {
          type: 'string',
          array: true,
          describe:
            'file with a recovery key that signs, if that is not the one of --key; repeat it if streams name different keys'
        })
        .option('retention', {
          type: 'boolean',
          default: true,
          describe: 'keep the retention of the restored streams; --no-retention removes it, so that old records stay'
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
        checkArchive,
        takeOver,
        acceptErased,
        acceptLoss,
        recoveryKey,
        retention,
        skip,
        yes,
        rate: bytesPerSecond
      }
    ) => {
      if (archive == null && takeOver) {
        throw new UsageError('--take-over needs --archive')
      }
      if (archive == null && acceptErased) {
        throw new UsageError('--accept-erased needs --archive')
      }
      return async ({ client, terminal, output }) => {
        const progress = new Progress(terminal, output, '{bar} {percentage}%, {read}', 0)
        let plans = 0
        const report = await restore(
          client,
          resolveLocation(terminal.cwd, directory),
          onlyGiven({
            run,
            streams,
            archive: archive == null ? undefined : resolveLocation(terminal.cwd, archive),
            checkArchive,
            takeOver,
            acceptErased,
            acceptLoss,
            recoveryKeys: await Promise.all(
              (recoveryKey ?? []).map(async file => await recoveryKeyOf(file, terminal.cwd))
            ),
            retention,
            skip,
            bytesPerSecond,
            signal: terminal.interrupt,
            onPlan: async plan => {
              const isFirst = plans++ === 0
              output.say({ plan }, describePlan(plan, archive))
              if (!yes && !await isConfirmed('Restore them?', terminal)) {
                throw new Error(`nothing ${isFirst ? '' : 'more '}was restored: it was not confirmed`)
              }
            },
            onArchiveCheck: segments => {
              progress.stop()
              output.note(
                `checking ${formatCount(segments, 'segment')} in the archive. The streams don't wait for that`
              )
            },
            onProgress: ({ streams, of, bytes }) => {
              progress.update(streams, of, { read: formatSize(bytes) })
            }
          })
        ).catch((err: unknown) => {
          throw err instanceof LaterRecordsError
            ? new UnfinishedError(err, describeLeftOut(err.leftOut), { leftOut: err.leftOut })
            : err
        }).finally(() => {
          progress.stop()
        })
        await output.summary({
          ...report,
          streams: report.streams.map(({ recovery, ...stream }) => ({
            ...stream,
            recovery: recovery == null ? undefined : recoveryJson(recovery)
          }))
        }, [...describeReport(report), ...archive == null || checkArchive ? [] : [ARCHIVE_UNCHECKED]])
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
  const { run, streams, skipped, leftOut, formerLists, later } = plan
  const tearing = streams.filter(({ mayTear }) => mayTear).map(({ name, partOf }) => partOf === '' ? name : partOf)
  const skipping = streams.filter(({ maySkip }) => maySkip).map(({ partOf }) => partOf)
  const line = ([name, parts]: [string, PlannedStream[]]): string => {
    const sum = (of: (part: PlannedStream) => number): number => parts.reduce((sum, part) => sum + of(part), 0)
    const archived = sum(({ archived }) => archived)
    const trimmed = sum(({ trimmedBytes }) => trimmedBytes)
    const erased = sum(({ erased }) => countOf(erased))
    const remedy = parts.some(({ isResumed }) => isResumed === true) ? '' : ' unless you pass --no-retention'
    const runs = new Set(parts.map(({ run }) => run))

    return [
      `  ${name}: restore ${whatIsRestored(name, parts)}`,
      ...[...runs].filter(from => from !== run).map(from =>
        `${runs.size > 1 ? 'a part is ' : ''}${from == null ? 'in no run' : `from run ${from}`}`
      ),
      ...archived === 0 ? [] : [`leave ${formatCount(archived, 'segment')} in the archive`],
      ...erased === 0 ? [] : [`erase ${formatCount(erased, 'record')} again`],
      ...trimmed === 0 ? [] : [`its retention will trim ${formatSize(trimmed)}${remedy}`]
    ].join('; ')
  }

  return [
    headingOf(plan),
    ...byStream(streams).map(line),
    ...skipped.map(({ name }) => `  ${name}: skip`),
    ...describeLeftOut(leftOut),
    ...formerLists.flatMap(describeFormerLists),
    ...archive == null ? [] : [describeArchive(archive, plan)],
    ...streams.some(({ action, isResumed }) => action === 'recover' && isResumed !== true)
      ? ['Records that neither a node, the backup nor the archive has are lost.']
      : [],
    ...run == null ? [] : ['Writes and locks after the run are lost, and groups repeat their later work.'],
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
    ...later == null ? [] : [
      `These streams come first, because they were written last. Once they accept writes, another plan follows. Partitions and internal streams that are left: ${later}.`
    ]
  ]
}

function describeArchive (archive: string, { copiesArchive }: RestorePlan): string {
  return copiesArchive === true
    ? `The archive ${archive} is of 0.4.0, so it is only read, and the nodes get its segments.`
    : `This cluster takes over the archive ${archive}. Any other one that uses it can only read it then.`
}

function headingOf ({ run, moment, streams }: RestorePlan): string {
  if (run == null) {
    return streams.every(({ isResumed }) => isResumed === true)
      ? 'The plan for the rest of an interrupted restore:'
      : 'The plan for a repair:'
  }

  return `The plan for run ${run}, which ${
    moment == null ? 'may lack records of any age' : `restores everything from before ${moment.toISOString()}`
  }:`
}

function describeFormerLists ({ name, writers, readers, admins }: FormerLists): string[] {
  const commands = [
    ...admins.length === 0
      ? []
      : [`  ${shell`catenary stream alter ${name} ${admins.flatMap(peer => ['--admins', peer])}`}`],
    ...writers.map(peer => `  ${shell`catenary grant ${peer} append ${name}`}`),
    ...readers.map(peer => `  ${shell`catenary grant ${peer} read ${name}`}`)
  ]

  return commands.length === 0 ? [] : [
    `${name} returns without its permissions. Review those that it had in the run, and then set them with:`,
    ...commands
  ]
}

/** Returns lines that count the records which stay in the archive, with the commands that append them again. */
function describeLeftOut (leftOut: readonly LaterRecords[]): string[] {
  return leftOut.flatMap(({ name, isRestored, records, command }) => {
    const advice = isRestored ? 'After the restore,' : 'The restored cluster lacks it, so first create it. Then'
    return [
      `${name} has ${formatCount(records, 'later record')}, which the archive keeps. ${advice} append them with:`,
      `  ${command}`
    ]
  })
}

function describeTorn ({ run, torn }: Pick<RestorePlan, 'run' | 'torn'>): string[] {
  return torn == null ? [] : [
    `Run ${run} is incomplete: it may have parts of transactions, because ${torn.reason}. ${
      torn.consistentRun == null ? 'No run is consistent' : `The newest consistent run is ${torn.consistentRun}`
    }.`
  ]
}

/** Returns the lines that describe the result of a restore. */
function describeReport ({ run, moment, streams, skipped, damage, untraced = [], backup }: RestoreReport): string[] {
  if (streams.length === 0 && skipped.length + damage.length > 0) {
    return ['nothing was restored']
  }
  const restored = streams.filter(({ action }) => action === 'restore' || action === 'return')
  const others = streams.filter(stream => !restored.includes(stream))
  const repaired = others.filter(({ isResumed }) => isResumed !== true)
  // A stream counts only once, even if the interrupted restore had reached some of its partitions.
  const counted = new Set(restored.map(({ partOf }) => partOf))
  const resumed = others.filter(({ isResumed, partOf }) => isResumed === true && !counted.has(partOf))
  const countIn = (parts: readonly StreamPart[]): string => formatCount(byStream(parts).length, 'stream')
  const asOf = moment == null ? '' : ` as of ${moment.toISOString()},`

  return [
    ...streams.length === 0 ? ['nothing to do: no stream waits for a restore or is damaged'] : [],
    ...restored.length === 0 ? [] : [`restored ${countIn(restored)}${asOf} from run ${run}`],
    ...resumed.length === 0 ? [] : [`finished the interrupted restore of ${countIn(resumed)}`],
    ...repaired.length === 0 ? [] : [`repaired ${countIn(repaired)}`],
    ...streams.some(({ recovery }) => recovery != null)
      ? ['Verifiers of later proofs need one more value. To print it, run: catenary stream recoveries STREAM']
      : [],
    ...untraced.map(name =>
      `${name} has results of a pipeline whose source is purged or unknown. Erase there too when you erase a person.`
    ),
    ...backup == null ? [] : [
      'run' in backup
        ? `backed up the result as run ${backup.run}`
        : `back up the cluster soon. This command hasn't: ${backup.omitted}`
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
    // Each problem gets its own line, because it may end with a command.
    throw new UnfinishedError(new Error(problems[0]), problems.slice(1), {})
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

  return `the records ${first.name === name ? '' : `of ${first.name} `}below height ${first.cut}`
}
