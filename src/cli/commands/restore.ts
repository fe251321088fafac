import { resolve } from 'node:path'
import { restore } from '../../backup/index.js'
import { textOption } from '../arguments.js'
import { defineCommand } from '../command.js'
import { Progress } from '../progress.js'
import { formatCount, formatSize } from '../sizes.js'
import { directoryArgument, rateOption, runOption } from './backup.js'

export const command = defineCommand(
  'restore <directory>',
  'restore a backup into this cluster, which may be another one',
  {
    options: cli =>
      directoryArgument(cli)
        .option('run', runOption)
        .option('stream', {
          type: 'string',
          array: true,
          describe: 'name of a stream to restore with its groups; can be repeated [default: all, and all permissions]'
        })
        .option(
          'prefix',
          textOption('text before the names of restored streams, such as restored/, to keep existing ones')
        )
        .option('rate', rateOption('bytes to write per second at most [default: unlimited]')),
    run:
      ({ directory, run: chosen, stream: names, prefix, rate: bytesPerSecond }) =>
      async ({ client, terminal, output }) => {
        const progress = new Progress(terminal, output, '{bar} {value} of {total} streams, {read}', 0)
        const report = await restore(client, resolve(terminal.cwd, directory), {
          run: chosen,
          streams: names,
          prefix,
          bytesPerSecond,
          signal: terminal.interrupt,
          onProgress: ({ streams, of, bytes }) => {
            progress.update(streams, of, { read: formatSize(bytes) })
          }
        }).finally(() => {
          progress.stop()
        })
        const { run, moment, streams, groups, permissions, missing, pipelines } = report
        await output.summary(report, [
          `restored ${formatCount(streams, 'stream')}, ${formatCount(groups, 'group')} and ${
            formatCount(permissions, 'permission')
          } as of ${moment.toISOString()}, from run ${run}`,
          ...missing.map(name =>
            `${name} was unavailable during run ${run}, and was not restored. To find an earlier run: catenary backup list ${directory}`
          ),
          ...pipelines.map(({ name, source, target, from }) =>
            `to continue pipeline ${name}, start it with --from ${from}: catenary pipe ${source} ${target} --name ${name} --from ${from}`
          )
        ])
      }
  }
)
