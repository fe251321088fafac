import { isAbsolute, resolve } from 'node:path'
import { realPathOf, resolveLocation } from '../../../features/archive/store/open-store.js'
import { InvalidArgumentError, InvalidBackupError } from '../../../base/errors.js'
import { backup, listBackupRuns, verifyBackup } from '../../../features/backup/index.js'
import { lackedBy } from '../../../features/backup/folder/manifest.js'
import { parseHttpAddress } from '../../../observe/http-address.js'
import { peerIdOf } from '../../../transport/keys.js'
import { durationOption, numberOption, sizeOption, textOption } from '../../syntax/arguments.js'
import { defineCommand } from '../../command.js'
import { keyOf } from '../../options/files.js'
import { Progress } from '../../output/progress.js'
import { formatCount, formatSize } from '../../syntax/sizes.js'
import { makeTable } from '../../output/table.js'
import { UsageError } from '../../syntax/usage-error.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import { shell } from '../../../base/shell.js'
import { describeRepair } from './describe-repair.js'
import type { BackupHole } from '../../../features/backup/index.js'
import type { HttpAddress } from '../../../observe/http-address.js'
import type { LocalContext } from '../../command.js'
import type { Syntax } from '../../syntax/syntax.js'

const RATE_MAX = 2 ** 40

export const directoryArgument = (cli: Syntax): Syntax<{ directory: string }> =>
  cli.positional('directory', {
    type: 'string',
    demandOption: true,
    describe: 'directory or s3://BUCKET/PREFIX of the backup'
  })

export const runOption = numberOption(
  { min: 1, max: Number.MAX_SAFE_INTEGER, whole: true },
  'number of an earlier run [default: the newest one]'
)

/** an option for the rate of a transfer */
export const rateOption = (describe: string): ReturnType<typeof sizeOption> => sizeOption(1024, RATE_MAX, describe)

export const command = defineCommand(
  'backup <directory>',
  'back up all streams, groups and permissions of a running cluster: what changed since the last backup there',
  {
    example: 's3://bucket/backups --keep 7',
    commands: [
      defineCommand('list <directory>', 'list the runs of a backup, which needs no cluster', {
        example: 's3://bucket/backups',
        options: directoryArgument,
        runLocally: ({ directory }) => async ({ terminal, output }) => {
          const runs = await listBackupRuns(resolveLocation(terminal.cwd, directory))
          const table = makeTable(['run', 'as of', 'streams', 'groups', 'missing'])
          table.push(...runs.map(run =>
            'error' in run
              ? [run.run, { content: run.error, colSpan: 4 }]
              : [
                run.torn == null ? run.run : `${run.run} (may have parts of transactions)`,
                run.moment?.toISOString() ?? 'incomplete',
                run.streams,
                run.groups,
                lackedBy(run).join(', ')
              ]
          ))
          await output.result(runs, runs.length === 0 ? 'no completed runs' : table.toString())
          const unreadable = runs.find(run => 'error' in run)
          if (unreadable != null) {
            throw new InvalidBackupError(unreadable.error)
          }
        }
      }),
      defineCommand('forget <backup>', 'confirm that a backup was deleted, so that erasures no longer wait for it', {
        example: 's3://bucket/backups',
        options: cli =>
          cli.positional('backup', {
            type: 'string',
            demandOption: true,
            describe: 'its directory, URL or id, as the report of an erasure shows it'
          }),
        run: ({ backup: given }) => async ({ client, terminal, output }) => {
          const backup = /^[0-9a-f]{32}$/.test(given) ? given : resolveLocation(terminal.cwd, given)
          const options = { signal: terminal.interrupt }
          // The cluster may know a directory by the path that a link leads to.
          await client.cluster.forgetBackup(backup, options).catch(async (err: unknown) => {
            const real = isAbsolute(backup) ? realPathOf(backup) : backup
            if (!(err instanceof InvalidArgumentError) || real === backup) {
              throw err
            }
            await client.cluster.forgetBackup(real, options)
          })
          await output.summary({ forgotten: backup }, [`forgot the backup ${backup}`])
        }
      }),
      defineCommand(
        'verify <directory>',
        'verify a backup, which needs no cluster; with --key also that this key can restore it',
        {
          example: 's3://bucket/backups --key operator.key',
          options: cli => directoryArgument(cli).option('run', runOption),
          runLocally: ({ directory, run: chosen }) => async ({ options: { key, trustKey }, terminal, output }) => {
            const recoveryKey = key == null ? undefined : peerIdOf(await keyOf(key, terminal.cwd))
            const progress = new Progress(terminal, output, 'verified {value} MiB', 0)
            const verified = await verifyBackup(
              resolveLocation(terminal.cwd, directory),
              onlyGiven({
                run: chosen,
                recoveryKey,
                trustKeys: trustKey,
                signal: terminal.interrupt,
                onProgress: bytes => {
                  progress.update(Math.round(bytes / 1024 ** 2))
                }
              })
            ).finally(() => {
              progress.stop()
            })
            const { run, moment, streams, groups, bytes, unsigned, torn, errors } = verified
            await output.summary(
              { ...verified, errors: errors.map(({ message }) => message) },
              [
                ...torn == null ? [] : [`run ${run} is incomplete: it may have parts of transactions, because ${torn}`],
                ...errors.map(({ message }) => message),
                `run ${run}${moment == null ? '' : ` of ${moment.toISOString()}`}: ${formatCount(streams, 'stream')}, ${
                  formatCount(groups, 'group')
                }, ${formatSize(bytes)}; ${
                  errors.length === 0
                    ? `its hashes and signatures are valid${key == null ? '' : `, and ${key} can restore it`}`
                    : `${formatCount(errors.length, 'problem')}, so it can't be restored completely`
                }`,
                ...uncheckedLines(directory, unsigned, key != null)
              ]
            )
            if (errors.length > 0) {
              throw errors[0]!
            }
          }
        }
      )
    ],
    options: cli =>
      directoryArgument(cli)
        .option('from-data', {
          type: 'string',
          array: true,
          describe: "read a stopped node's data directory instead of a running cluster; repeat it for each node"
        })
        .option('follow', {
          type: 'boolean',
          default: false,
          describe: 'keep the backup seconds behind the cluster, as a standby; Ctrl-C ends it with one more run'
        })
        .option(
          'every',
          durationOption({ min: '1s', max: '1h' }, 'least time between two runs of --follow [default: 2s]')
        )
        .option('metrics', textOption('[HOST:]PORT at which --follow serves its metrics', addressOf))
        .option('rate', rateOption('bytes to read per second at most [default: 16MiB, and unlimited with --follow]'))
        .option(
          'pause-max',
          durationOption({ min: '1ms', max: '30s' }, 'most time for which commits of transactions wait [default: 5s]')
        )
        .option(
          'keep',
          numberOption(
            { min: 1, max: 1_000_000, whole: true },
            'number of runs to keep, each of which can be restored [default: 30]'
          )
        ),
    runLocally: ({ directory, fromData, follow, every, metrics, rate, keep, pauseMax }) => {
      if (fromData != null && follow) {
        throw new UsageError("--from-data can't be combined with --follow: stopped nodes get no new records")
      }
      if (!follow && (every != null || metrics != null)) {
        throw new UsageError(`${every == null ? '--metrics' : '--every'} needs --follow`)
      }
      if (fromData != null && pauseMax != null) {
        throw new UsageError("--from-data can't be combined with --pause-max: stopped nodes commit nothing")
      }
      if (fromData != null && (rate != null || keep != null)) {
        throw new UsageError("--from-data can't be combined with --rate or --keep: it deletes no earlier run")
      }
      return fromData == null ? undefined : async context => await backUpData(directory, fromData, context)
    },
    needs: ({ follow }) => ({ isBulk: true, isBackground: !follow }),
    run: ({ directory, follow, every, metrics, rate: bytesPerSecond, keep, pauseMax: pauseMaxMs }) => async context => {
      const { client, terminal, output } = context
      const location = resolveLocation(terminal.cwd, directory)
      if (follow) {
        const { runStandby } = await import('./standby.js')
        await runStandby(location, { everyMs: every, metrics, bytesPerSecond, keep, pauseMaxMs }, context)
        return
      }
      const progress = new Progress(terminal, output, '{bar} streams: {value} of {total}, {read}', 0)
      const report = await backup(
        client,
        location,
        {
          bytesPerSecond,
          keep,
          pauseMaxMs,
          signal: terminal.interrupt,
          onProgress: ({ streams, of, bytes }) => {
            progress.update(streams, of, { read: formatSize(bytes) })
          }
        }
      ).finally(() => {
        progress.stop()
      })
      const { run, moment, streams, groups, bytes, removed, repaired, retained, recoveryKeys, outdated } = report
      if (run === 1) {
        output.note(
          `A restore needs one of these recovery keys: ${
            recoveryKeys.join(', ')
          }. Keep it on another machine than the nodes, and test it with ${shell`catenary backup verify ${directory} --key FILE`}`
        )
      }
      await output.summary(report, [
        ...outdated.map(({ name, recoveryKeys }) =>
          `${name} doesn't have the current recovery keys yet, so this run needs one of these for it: ${
            recoveryKeys.join(', ')
          }`
        ),
        ...removed.map(name => `${name} was removed during the backup, and isn't in it`),
        ...repaired.map(describeRepair),
        ...retained === 0 ? [] : [
          `the bucket still keeps versions of ${formatCount(retained, 'deleted file')}. ` +
          'A later run deletes them, once no lock or policy forbids it'
        ],
        `backed up ${formatCount(streams, 'stream')} and ${
          formatCount(groups, 'group')
        } as of ${moment.toISOString()}: run ${run}, ${formatSize(bytes)} were new`
      ])
    }
  }
)

function addressOf (text: string): HttpAddress {
  try {
    return parseHttpAddress(text)
  } catch (err) {
    throw new UsageError((err as Error).message, { cause: err })
  }
}

function describeHole ({ name, from, to }: BackupHole): string {
  return `${name} lacks the heights ${from} to ${to - 1} in this run, because no node had their segments`
}

/** Adds a run to a backup from the data directories of stopped nodes, and reports what the run lacks. */
async function backUpData (
  directory: string,
  data: readonly string[],
  { options: { trustKey: trustKeys }, terminal: { cwd, interrupt: signal }, output }: LocalContext
): Promise<void> {
  const { backupFromData } = await import('../../../features/backup/from-data.js')
  const report = await backupFromData(resolveLocation(cwd, directory), data.map(path => resolve(cwd, path)), {
    trustKeys,
    signal
  })
  const { run, newestBlockAt, streams, groups, bytes, missing, holes, archived, isCatalogBehind, isTorn } = report
  await output.summary(report, [
    ...report.missingCells.map(path =>
      `${path} doesn't have its cell's data, so any stream may lack its newest records in this run. If you still have that directory, put it back and repeat this`
    ),
    ...missing.map(({ name, reason }) => `${name} isn't in this run: ${reason}`),
    ...holes.map(describeHole),
    ...archived.map(name =>
      `${name} has segments in the archive, which this command doesn't read. Restore it with --archive URL`
    ),
    ...isTorn ? ['this run can tear transactions: a restore of it may have only some of their records'] : [],
    ...isCatalogBehind
      ? [
        'the catalog had later entries than these nodes store. If another node is left, add its directory and repeat this'
      ]
      : [],
    `backed up ${formatCount(streams, 'stream')} and ${
      formatCount(groups, 'group')
    }, whose newest record is from ${newestBlockAt.toISOString()}: run ${run}, ${formatSize(bytes)} were new`
  ])
  if (missing.length > 0) {
    throw new Error(
      `Run ${run} lacks streams, so cluster init --restore only uses it with --run ${run}. If another node is left, add its directory and repeat this`
    )
  }
  if (report.missingCells.length > 0 || holes.some(({ name }) => !archived.includes(name))) {
    throw new Error(`Run ${run} is incomplete. If another node is left, add its directory and repeat this`)
  }
}

/** Returns what `backup verify` doesn't show. */
function uncheckedLines (directory: string, unsigned: readonly string[], hasKey: boolean): string[] {
  const lines: string[] = []
  if (unsigned.length > 0) {
    lines.push(`not checked: the last records of ${unsigned.join(', ')}, which no majority of the nodes has signed`)
  }
  if (!hasKey) {
    lines.push('not checked: whether your recovery key can restore it. To check that, pass --key FILE')
  }
  lines.push(
    `not checked: other runs, and whether records were rewritten, or stripped of their data. To check a stream: ${shell`catenary stream verify STREAM --archive ${directory} --has TOKEN`}`
  )

  return lines
}
