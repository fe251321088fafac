/** The command that shows how far erasures are, and writes the nodes' statements as evidence. */
import { writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { BusyError } from '../../base/errors.js'
import { systemClock } from '../../base/clock.js'
import { retry } from '../../base/retry.js'
import { describePlace, encodeErasureFile, recoveryOf, reportLines, toBase64, toHex } from '../../chain/index.js'
import { lackingPartitions, wholeStreamOf } from '../../chain/proofs/erasure-file.js'
import { joinedReport, settledTogether } from '../../client/admin/erasure-reports.js'
import { erasureStateOf } from '../../client/admin/erasure-state.js'
import { textOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { formatTime } from '../syntax/sizes.js'
import { exitUnlessDone } from '../output/erasure-outcome.js'
import { makeTable } from '../output/table.js'
import { learnKeyNames } from '../options/key-arguments.js'
import { openErased } from './erased-partitions.js'
import { hasFoundNothing } from '../../chain/proofs/erasure-report.js'
import { shell } from '../../base/shell.js'
import type { ErasureReport, GoneOptions } from '../../api/surface.js'
import type { ErasureEvidence } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { Output } from '../output/terminal.js'
import type { ErasedPartition } from './erased-partitions.js'

/** The nodes' statements differ if an erasure becomes due between them. They are then asked again. */
const STATEMENT_ATTEMPTS = 5

interface PartitionReport {
  readonly name: string
  readonly erasures: readonly Erasure[]
  readonly report: ErasureReport
  /** only if it was asked for, and the partition has an erasure that isn't canceled */
  readonly evidence: ErasureEvidence | undefined
}

export const erasuresCommand = defineCommand(
  'erasures <stream>',
  "list a stream's erasures, and report each place that has, or had, their data",
  {
    example: 'orders --reference TICKET-9 --wait --statement erased.json',
    options: cli =>
      cli
        .positional('stream', {
          type: 'string',
          demandOption: true,
          describe: "the stream's name or id"
        })
        .option('reference', textOption('only the erasures that were requested with this reference'))
        .option('wait', {
          type: 'boolean',
          default: false,
          describe: 'wait until they are done. Exits with 1 if only actions of people remain, and with 2 for kept data'
        })
        .option('statement', textOption('write the signed report to this file, which verify-proof --erasures checks')),
    run: ({ stream: name, reference, wait, statement }) => async ({ client, terminal, output }) => {
      const { cwd, interrupt: signal } = terminal
      const reportOnAll = async (onProgress?: GoneOptions['onProgress']): Promise<PartitionReport[]> => {
        const reports: PartitionReport[] = []
        for (const partition of (await openErased(client, name, signal)).partitions) {
          reports.push(await reportOn(partition, { reference, onProgress, signal }, statement != null))
        }
        return reports
      }
      const all = wait ? await settledTogether(reportOnAll, progressNotes(output)) : await reportOnAll()
      const reported = all.filter(({ erasures }) => erasures.some(({ canceled }) => canceled == null))
      if (reference != null && all.every(({ erasures }) => erasures.length === 0)) {
        throw new Error(`${name} has no erasure with the reference ${reference}. To list all, omit --reference`)
      }
      const report = reported.length === 0 ? undefined : joinedReport(reported.map(({ report }) => report))
      await learnKeyNames({ client, terminal, output })
      const parts = [tablesOf(name, all, output), report == null ? [] : reportLines(report)]
      await output.result(
        all.length === 1 ? jsonOf(all[0]!) : { ...reportJson(report), partitions: all.map(jsonOf) },
        (report != null && hasFoundNothing(report) ? parts.reverse() : parts).flat().join('\n')
      )
      if (report == null && (wait || statement != null) && all.some(({ erasures }) => erasures.length > 0)) {
        throw new Error('nothing is erased, because these erasures were canceled')
      }
      if (statement != null) {
        if (report == null) {
          throw new Error(`no statement was written, because ${name} has no erasure`)
        }
        const evidence = reported.map(({ evidence }) => evidence!)
        if (lackingPartitions(evidence) > 0) {
          throw new Error(
            'no statement was written, because other partitions have such erasures too, or have just got one. ' +
              'Repeat the command with the name of the whole stream'
          )
        }
        await writeFile(resolve(cwd, statement), encodeErasureFile(evidence))
        const [first] = evidence
        const which = first!.genesisBytes.length === 0 ? ['--any-stream'] : ['--stream', wholeStreamOf(first!)]
        const recoveries = new Set(evidence.flatMap(({ seals }) => seals.flatMap(seal => recoveryOf(seal)?.id ?? [])))
        const trustOptions = [...which, ...[...recoveries].flatMap(id => ['--recovery', id])]
        output.note(
          `wrote ${statement}. To check it: ${shell`catenary verify-proof ${statement} --erasures ${trustOptions}`}`
        )
      }
      if (wait && report != null) {
        exitUnlessDone(report)
      }
    }
  }
)

/** Reports on one partition. With `onProgress`, it waits until no place is waiting. */
async function reportOn (
  { name, erasures: handle }: ErasedPartition,
  { reference, onProgress, signal }: GoneOptions,
  withEvidence: boolean
): Promise<PartitionReport> {
  const isFinal = (err: unknown): boolean => !(err instanceof BusyError)

  return await retry(async () => {
    // The list comes first, so that the report covers all of it.
    const isSelected = (erasure: Erasure): boolean => erasure.reference === (reference ?? erasure.reference)
    const wanted = (await handle.list({ signal })).filter(isSelected)
    const isActive = wanted.some(({ canceled }) => canceled == null)
    const report = onProgress == null || !isActive
      ? await handle.report({ reference, signal })
      : await handle.settled({ reference, onProgress, signal })
    const erasures = onProgress == null ? wanted : (await handle.list({ signal })).filter(isSelected)
    if (erasures.some(({ canceled }) => canceled == null) && report.statements.every(isEmpty)) {
      throw new Error(`the erasures of ${name} with this reference are too old to be reported alone. Omit --reference`)
    }
    const evidence = withEvidence && isActive ? await handle.evidence(report, { signal }) : undefined

    return { name, erasures, report, evidence }
  }, { clock: systemClock, attempts: STATEMENT_ATTEMPTS, isFinal, signal })
}

function isEmpty ({ reference, places }: ErasureReport['statements'][number]): boolean {
  return reference != null && places.length === 0
}

/** Returns a function that prints what is being waited for, whenever that changes. */
function progressNotes (output: Output): (report: ErasureReport) => void {
  let printed: readonly string[] = []

  return ({ places }) => {
    const notes = places.filter(({ state }) => state === 'waiting').map(place => `waiting for ${describePlace(place)}`)
    for (const note of notes.filter(note => !printed.includes(note))) {
      output.note(note)
    }
    printed = notes
  }
}

function tablesOf (name: string, all: readonly PartitionReport[], output: Output): string[] {
  const listed = all.filter(({ erasures }) => erasures.length > 0)
  if (listed.length === 0) {
    return [`no data of ${name} was erased`]
  }

  return listed.flatMap(one => [...all.length > 1 ? [`${one.name}:`] : [], tableOf(one, output)])
}

function tableOf ({ erasures, report }: PartitionReport, output: Output): string {
  const table = makeTable(['erasure', 'state', 'records', 'requested', 'by', 'reference'])
  for (const erasure of erasures) {
    const { height, dueAt, records: blocks, requestedAt, by, reference } = erasure
    const state = erasureStateOf(erasure, report)
    const shown = state === 'pending' ? `pending until ${formatTime(dueAt)}` : state
    table.push([height, shown, blocks, formatTime(requestedAt), output.named(by), reference])
  }

  return table.toString()
}

function jsonOf ({ name, erasures, report }: PartitionReport): object {
  return {
    name,
    erasures: erasures.map(erasure => ({ ...erasure, state: erasureStateOf(erasure, report) })),
    ...reportJson(report),
    statements: report.statements.map(statement => ({
      ...statement,
      erasuresDigest: toHex(statement.erasuresDigest),
      signed: toBase64(statement.signed)
    }))
  }
}

function reportJson (report: ErasureReport | undefined): object {
  const { state = 'done', places = [], groups = [] } = report ?? {}

  return { state, places, groups }
}
