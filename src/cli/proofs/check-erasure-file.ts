import { InvalidProofError } from '../../base/errors.js'
import { verifyErasureFile } from '../../chain/index.js'
import { countOf } from '../../chain/heights.js'
import { verifySignature } from '../../transport/signatures.js'
import { formatCount, formatTime } from '../syntax/sizes.js'
import { onlyGiven } from '../../base/undefined-options.js'
import { isMerged } from '../../protocols/admin/merged-erasure.js'
import type { ProvenErasures, VerifyProofOptions } from '../../chain/index.js'
import type { Output } from '../output/terminal.js'

/**
 * Verifies and prints a file of `stream erasures --statement`.
 *
 * @param expected - id of one of its streams. Only that one and its partitions are reported
 * @throws {InvalidProofError} if it is invalid, or a node's statement is missing
 */
export async function checkErasureFile (
  file: string,
  bytes: Uint8Array,
  { stream: expected, ...options }: VerifyProofOptions,
  output: Output
): Promise<void> {
  const all = await verifyErasureFile(bytes, verifySignature, onlyGiven({ ...options, stream: expected }))
  const streams = all.filter(({ isStreamConfirmed }) => isStreamConfirmed || expected == null)
  if (streams.length === 0) {
    throw new InvalidProofError(`it is of stream ${all.map(({ stream }) => stream).join(', ')}, not of ${expected}`)
  }
  const isStreamConfirmed = expected != null
  if (isStreamConfirmed && !streams.every(({ isSignedByShards }) => isSignedByShards)) {
    throw new InvalidProofError("the nodes that signed it don't include a majority of the stream's last shards")
  }
  const missing = new Set(streams.flatMap(({ missing }) => missing))
  const verdictIfComplete = isStreamConfirmed ? 'valid' : 'consistent'
  const verdict = missing.size > 0 ? 'incomplete' : verdictIfComplete
  const unchecked = 'not checked: the id of the stream. Anyone can create a cluster with a stream of any name. ' +
    'To check it, pass the id that you know: --stream <id>'
  const others = all.length === streams.length
    ? []
    : [`not checked: ${formatCount(all.length - streams.length, 'other stream')} of the file. Pass each id in turn`]

  await output.result(
    {
      isStreamConfirmed,
      isComplete: missing.size === 0,
      streams: streams.map(proven => ({
        ...proven,
        statements: proven.statements.map(({ peerId, time }) => ({ peerId, time }))
      }))
    },
    [
      `${file} is ${verdict}`,
      ...isStreamConfirmed ? [] : [unchecked],
      ...others,
      ...streams.flatMap(linesOf),
      "not checked: whether the nodes' statements are true, and whether the data has copies elsewhere"
    ].join('\n')
  )
  if (missing.size > 0) {
    throw new InvalidProofError(`it lacks ${formatCount(missing.size, 'statement')} of the cluster's nodes`)
  }
}

function linesOf ({ stream, name, erasures, statements, missing, removed }: ProvenErasures): string[] {
  return [
    `stream    ${name}, ${stream}`,
    ...erasures.map(({ height, reference, ranges, by, requestedAt }) => {
      const blocks = formatCount(countOf(ranges), 'block')
      if (isMerged({ height })) {
        return `erasures  ${reference}: ${blocks}, requested from ${formatTime(requestedAt)} on`
      }
      return `erasure   ${height}${reference === '' ? '' : ` (${reference})`}: ${blocks}, requested at ${
        formatTime(requestedAt)
      } by ${by}`
    }),
    ...statements.map(({ peerId, time }) => `destroyed by ${peerId}, as stated at ${formatTime(time)}`),
    ...missing.map(peerId => `missing   ${peerId} has not stated it`),
    ...removed.map(peerId => `removed   ${peerId} has left the cluster, and may still have the data`)
  ]
}
