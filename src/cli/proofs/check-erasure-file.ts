import { reportLines, reportOf, verifyErasureFile } from '../../chain/index.js'
import { countOf } from '../../chain/heights.js'
import { verifySignature } from '../../transport/signatures.js'
import { exitUnlessDone } from '../output/erasure-outcome.js'
import { describeRecovery, recoveryJson } from '../options/recoveries.js'
import { formatCount, formatTime } from '../syntax/sizes.js'
import { onlyGiven } from '../../base/undefined-options.js'
import { hasFoundNothing, NOTHING_FOUND } from '../../chain/proofs/erasure-report.js'
import type { ProvenErasures, VerifyProofOptions } from '../../chain/index.js'
import type { Output } from '../output/terminal.js'

/**
 * Verifies and prints a file of `stream erasures --statement`.
 *
 * @param expected - id of the stream, which must cover the whole file
 * @throws {InvalidProofError} if it is invalid
 * @throws as `exitUnlessDone`, after printing the report
 */
export async function checkErasureFile (
  file: string,
  bytes: Uint8Array,
  { stream: expected, ...options }: VerifyProofOptions,
  output: Output
): Promise<void> {
  const streams = await verifyErasureFile(bytes, verifySignature, onlyGiven({ ...options, stream: expected }))
  const isStreamConfirmed = expected != null
  const report = reportOf(streams.flatMap(({ statements }) => statements))
  const verdict = isStreamConfirmed ? 'valid' : 'consistent'
  const unchecked = 'not checked: the id of the stream. Anyone can create a cluster with a stream of any name. ' +
    'To check it, pass the id that you know: --stream <id>'

  await output.result(
    {
      isStreamConfirmed,
      state: report.state,
      places: report.places,
      streams: streams.map(({ report: _, ...proven }) => ({
        ...proven,
        recoveries: proven.recoveries.map(recoveryJson),
        statements: proven.statements.map(({ peerId, time }) => ({ peerId, time }))
      }))
    },
    [
      `${file} is ${verdict}${hasFoundNothing(report) ? `, but ${NOTHING_FOUND}` : ''}`,
      ...isStreamConfirmed ? [] : [unchecked],
      ...streams.flatMap(linesOf),
      ...reportLines(report),
      'not checked: whether the statements are true, and whether there are later erasures'
    ].join('\n')
  )
  exitUnlessDone(report)
}

function linesOf ({ stream, name, hasEarlier, erasures, statements, recoveries }: ProvenErasures): string[] {
  return [
    `stream    ${name}, ${stream}`,
    ...recoveries.map(recovery => `recovery  ${describeRecovery(recovery)}`),
    ...hasEarlier ? ["erasures  there are earlier ones, which this file doesn't list"] : [],
    ...erasures.map(({ height, reference, ranges, by, requestedAt }) => {
      const blocks = formatCount(countOf(ranges), 'record')
      return `erasure   ${height}${reference === '' ? '' : ` (${reference})`}: ${blocks}, requested at ${
        formatTime(requestedAt)
      } by ${by}`
    }),
    ...statements.map(({ peerId, time }) => `signed by ${peerId} at ${formatTime(time)}`)
  ]
}
