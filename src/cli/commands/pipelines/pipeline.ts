import { InvalidArgumentError, StreamNotFoundError, StreamRemovedError } from '../../../base/errors.js'
import { peerInTable } from '../../output/addresses.js'
import { textOption } from '../../syntax/arguments.js'
import { defineCommand } from '../../command.js'
import { loadMap, mapOption } from './map-module.js'
import { formatCount, formatDuration } from '../../syntax/sizes.js'
import { makeTable } from '../../output/table.js'
import { authorOption, authorsOf } from '../../options/authors.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import { shell } from '../../../base/shell.js'
import type { AuthorsOption, Client, PipelineReport } from '../../../api/surface.js'
import type { Output, Terminal } from '../../output/terminal.js'
import type { Syntax } from '../../syntax/syntax.js'

const withStream = (cli: Syntax): Syntax<{ stream: string }> =>
  cli.positional('stream', { type: 'string', demandOption: true, describe: 'the target stream' })
const withPipeline = (cli: Syntax): Syntax<{ stream: string, pipeline: string }> =>
  withStream(cli).positional('pipeline', { type: 'string', demandOption: true, describe: 'name of the pipeline' })

export const command = defineCommand('pipeline', 'list, verify and delete pipelines', {
  commands: [
    defineCommand('list <stream>', 'list the pipelines that write to a stream, with their positions', {
      example: 'invoices',
      options: withStream,
      run: ({ stream: name }) => async ({ client, terminal, output }) => {
        const signal = terminal.interrupt
        const target = await client.openStream(name, { signal })
        const found = await Promise.all(
          (await target.pipelines({ signal })).map(async pipeline =>
            await target.pipeline(pipeline).info({ signal }).catch((err: unknown) => {
              // The pipeline was stopped before it had started, or it was just deleted.
              if (!(err instanceof StreamNotFoundError)) {
                throw err
              }
            })
          )
        )
        const reports = found.flatMap(report => report?.partitions ?? [])
        const hasPartitions = reports.some(({ partition }) => partition > 0)
        const table = makeTable([
          'pipeline',
          ...hasPartitions ? ['from partition'] : [],
          'state',
          'position',
          'lag',
          'open erasures',
          'runs',
          'peer',
          'last seen'
        ])
        for (const report of reports) {
          table.push([report.name, ...hasPartitions ? [report.partition] : [], ...rowOf(report, output)])
        }
        await output.result(reports, reports.length === 0 ? `no pipelines write to ${name}` : table.toString())
      }
    }),
    defineCommand(
      'verify <stream> <pipeline>',
      'verify that each record comes from one record of the source, in order and without duplicates',
      {
        example: 'invoices billing --map invoice.js',
        options: cli =>
          withPipeline(cli)
            .option('map', mapOption)
            .option('author', authorOption)
            .option(
              'source-peer',
              textOption(
                "nodes of the source's cluster, if it is another one: HOST:PORT or multiaddrs, separated by commas"
              )
            ),
        run: ({ stream, pipeline, map, author, sourcePeer }) => async ({ client, withOther, terminal, output }) => {
          await withOther(sourcePeer, '--source-peer', async other => {
            const accepted = await authorsOf(author, { client, terminal, output })
            await verifyPipeline(client, { stream, pipeline, map, ...accepted }, other, terminal, output)
          })
        }
      }
    ),
    defineCommand(
      'delete <stream> <pipeline>',
      'delete a pipeline and its position; the records that it wrote are kept',
      {
        example: 'invoices billing',
        options: withPipeline,
        run: ({ stream, pipeline }) => async ({ client, terminal: { interrupt: signal }, output }) => {
          await (await client.openStream(stream, { signal })).pipeline(pipeline).delete({ signal })
          await output.summary({ pipeline, deleted: true }, [
            `deleted pipeline ${pipeline}; the records that it wrote were kept`
          ])
        }
      }
    )
  ]
})

function rowOf (
  { isRunning, isDeadLetters, upTo, lag, openErasures, runs, peer, notedAt }: PipelineReport,
  output: Output
): Array<string | number> {
  return [
    ...isDeadLetters === true
      ? ['dead letters', '-', '-']
      : [isRunning ? 'running' : 'stopped', upTo, lag ?? '?'],
    openErasures,
    runs,
    peerInTable(peer, output),
    `${formatDuration(Math.max(0, Date.now() - notedAt / 1000))} ago`
  ]
}

/** @param other - the client for the source's cluster, if that is not the target's cluster */
async function verifyPipeline (
  client: Client,
  { stream, pipeline, map, ...accepted }:
    & { readonly stream: string, readonly pipeline: string, readonly map?: string }
    & AuthorsOption,
  other: Client | undefined,
  terminal: Terminal,
  output: Output
): Promise<void> {
  const signal = terminal.interrupt
  const handle = (await client.openStream(stream, { signal })).pipeline(pipeline)
  const source = await other?.openStream((await handle.info({ signal })).source, { signal })
  const report = await handle.verify(onlyGiven({
    source,
    ...accepted,
    map: map == null ? undefined : await loadMap(map, terminal),
    signal
  }))
  const { records, leftOut, notCheckable, ofLostRecords, erased, isMapChecked } = report
  await output.result(
    report,
    [
      `verified ${
        formatCount(records, 'record')
      } of ${stream}: each comes from one record of the source, in order and without duplicates`,
      `${formatCount(leftOut, 'record')} of the source left out`,
      ...erased > 0 ? [`the data of ${formatCount(erased, 'record')} was erased`] : [],
      ...notCheckable > 0
        ? [`${formatCount(notCheckable, 'record')} not checked, because their source records were trimmed`]
        : [],
      ...ofLostRecords > 0
        ? [`${formatCount(ofLostRecords, 'record')} not checked, because a recovery has cut off their source records`]
        : [],
      isMapChecked ? 'the data matches the output of the map' : 'the data was not checked: give the map with --map'
    ].join('\n')
  )
}

/** Verifies all pipelines that write to a stream, one at a time. */
export async function verifyPipelines (
  client: Client,
  stream: string,
  terminal: Terminal,
  output: Output
): Promise<void> {
  const pipelines = await (await client.openStream(stream, { signal: terminal.interrupt })).pipelines({
    signal: terminal.interrupt
  })
  if (pipelines.length === 0) {
    output.note(`no pipelines write to ${stream}`)
  }
  const unchecked: string[] = []
  for (const pipeline of pipelines) {
    output.note(`pipeline ${pipeline}:`)
    try {
      await verifyPipeline(client, { stream, pipeline }, undefined, terminal, output)
    } catch (err) {
      if (!(err instanceof StreamNotFoundError) && !(err instanceof StreamRemovedError)) {
        throw err
      }
      unchecked.push(pipeline)
      output.note(
        `not verified: ${err.message}. If the source is in another cluster: ${shell`catenary pipeline verify ${stream} ${pipeline} --source-peer HOST:PORT`}`
      )
    }
  }
  if (unchecked.length > 0) {
    throw new InvalidArgumentError(
      `not verified, because the source is not in this cluster: ${unchecked.join(', ')}. All other pipelines are valid`
    )
  }
}
