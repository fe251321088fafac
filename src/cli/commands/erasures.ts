/** The command that shows how far erasures are, and writes the evidence that they are complete. */
import { writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { encodeErasureFile, toBase64, toHex } from '../../chain/index.js'
import { erasureStateOf } from '../../client/admin/erasure-state.js'
import { textOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { formatCount, formatTime } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { learnKeyNames } from '../options/key-arguments.js'
import type { ErasureProgress, ErasureReport, Stream } from '../../api/surface.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { Output } from '../output/terminal.js'

interface StreamReport {
  readonly stream: Stream
  readonly erasures: readonly Erasure[]
  readonly report: ErasureReport
}

export const erasuresCommand = defineCommand(
  'erasures <stream>',
  "list a stream's erasures, and the nodes that have destroyed the data",
  {
    example: 'orders --wait --statement erased.json',
    options: cli =>
      cli
        .positional('stream', {
          type: 'string',
          demandOption: true,
          describe: "the stream's name or id"
        })
        .option('wait', {
          type: 'boolean',
          default: false,
          describe: 'wait until all of them are due, and every node has destroyed the data'
        })
        .option('statement', textOption("write the nodes' signed statements to this file, which verify-proof checks")),
    run: ({ stream: name, wait, statement }) => async ({ client, terminal, output }) => {
      const { cwd, interrupt: signal } = terminal
      const all: StreamReport[] = []
      const streams = (await client.openStream(name, { signal })).partitions
      for (const stream of streams) {
        const report = wait
          ? await stream.erasures.gone({ onProgress: progressNotes(stream, output), signal })
          : await stream.erasures.report({ signal })
        all.push({ stream, report, erasures: await stream.erasures.list({ signal }) })
      }
      await learnKeyNames({ client, terminal, output })
      await output.result(
        streams.length === 1 ? jsonOf(all[0]!) : { partitions: all.map(jsonOf) },
        all.flatMap(one => [...all.length > 1 ? [`${one.stream.name}:`] : [], ...linesOf(one, output)]).join('\n')
      )
      if (statement != null) {
        await writeStatement(resolve(cwd, statement), all, signal)
        output.note(`wrote ${statement}. To check it: catenary verify-proof ${statement}`)
        if (all.some(({ erasures, report }) => erasures.some(one => erasureStateOf(one, report) === 'in progress'))) {
          throw new Error(`${statement} is incomplete, because not all nodes have destroyed the data. Add --wait`)
        }
      }
    }
  }
)

/** Returns a function that prints what is being waited for, whenever that changes. */
function progressNotes ({ name }: Stream, output: Output): (progress: ErasureProgress) => void {
  let printed: readonly string[] = []

  return ({ pending, missing }) => {
    const notes = [
      ...pending.map(({ height, dueAt }) =>
        `waiting for erasure ${height} of ${name}, which is due at ${formatTime(dueAt)}`
      ),
      ...missing.map(({ peerId, reason }) => `waiting for ${output.named(peerId)}: ${reason}`)
    ]
    notes.filter(note => !printed.includes(note)).forEach(note => {
      output.note(note)
    })
    printed = notes
  }
}

async function writeStatement (path: string, all: readonly StreamReport[], signal: AbortSignal): Promise<void> {
  const erased = all.filter(({ erasures }) => erasures.some(({ due }) => due != null))
  if (erased.length === 0) {
    throw new Error('no statement was written, because no erasure is due yet')
  }
  const evidence = await Promise.all(
    erased.map(async ({ stream, report }) => await stream.erasures.evidence(report, { signal }))
  )
  await writeFile(path, encodeErasureFile(evidence))
}

function linesOf ({ stream, erasures, report }: StreamReport, output: Output): string[] {
  if (erasures.length === 0) {
    return [`no data of ${stream.name} was erased`]
  }
  const table = makeTable(['erasure', 'state', 'blocks', 'requested', 'by', 'reference'])
  for (const erasure of erasures) {
    const { height, dueAt, blocks, requestedAt, by, reference } = erasure
    const state = erasureStateOf(erasure, report)
    const shown = state === 'pending' ? `pending until ${formatTime(dueAt)}` : state
    table.push([height, shown, blocks, formatTime(requestedAt), output.named(by), reference])
  }

  return erasures.every(({ due }) => due == null) ? [table.toString()] : [
    table.toString(),
    `${formatCount(report.nodes, 'node')} stated that all due data is destroyed`,
    ...report.missing.map(({ peerId, reason }) => `missing: ${output.named(peerId)}: ${reason}`),
    ...report.removed.map(peerId =>
      `removed: ${peerId} may still have the data. Delete its data directory, then run: catenary node forget ${peerId}`
    )
  ]
}

function jsonOf ({ stream, erasures, report }: StreamReport): object {
  return {
    name: stream.name,
    erasures: erasures.map(erasure => ({ ...erasure, state: erasureStateOf(erasure, report) })),
    statements: report.statements.map(statement => ({
      ...statement,
      erasuresDigest: toHex(statement.erasuresDigest),
      signed: toBase64(statement.signed)
    })),
    missing: report.missing,
    removed: report.removed
  }
}
