/**
 * The file that shows a third party how far erasures are (`docs/reference/formats.md`): readable JSON with the report,
 * the erasures of one or more streams, the nodes' signed statements about them, and the seals that tie these nodes to
 * each stream's id.
 */
import { InvalidProofError } from '../../base/errors.js'
import { bytesEqual, fromText, toBase64, toText } from '../bytes.js'
import { majority } from '../seals/descriptor.js'
import { reportLines, reportOf } from './erasure-report.js'
import { readErasureStatement, STATEMENTS } from './erasure-statement.js'
import { decodeGenesis } from '../seals/genesis.js'
import { Fields, jsonOf, linkIn, linkToJson, sealsOf, sealToJson } from './proof-file.js'
import { confirmStream, verifySeals } from './proof.js'
import { firstSegment } from '../seals/seal-chain.js'
import { acceptedRecoveries } from '../seals/recovery.js'
import { FORMER_STATEMENTS } from '../../former/chain/former-statements.js'
import type { VerifySignature } from '../seals/certificate.js'
import type { JoinedReport } from './erasure-report.js'
import type { ErasureStatement, StatedErasure, StatementForm } from './erasure-statement.js'
import type { StreamId } from '../ids.js'
import type { PartitionLink } from './partition-link.js'
import type { Recovery } from '../seals/recovery.js'
import type { CertifiedSeal } from '../seals/seal-chain.js'
import { checkProofOptions, trustingKeysOf } from './proof.js'
import { toUtf8 } from '../../base/saved-text.js'
import type { VerifyProofOptions } from './proof.js'

const TYPE = 'catenary-erasure-statement'
const VERSION = 1
/** number of bytes that `isErasureFile` needs */
export const ERASURE_FILE_START_BYTES = 256

/** The evidence of how far the erasures of a stream are. */
export interface ErasureEvidence {
  /** the stream's genesis, whose hash is the stream's id; empty for a removed stream, whose chain can't be read */
  readonly genesisBytes: Uint8Array
  /** the seals that lead to its newest segment, as in a `Proof` */
  readonly seals: readonly CertifiedSeal[]
  /** only for a partition after the first */
  readonly link?: PartitionLink
  /** only in an archive's files: the running hash of the erasures before the listed ones, which other files have */
  readonly earlierDigest?: Uint8Array | undefined
  /** those that are due, in the order in which they became due */
  readonly erasures: readonly StatedErasure[]
  readonly statements: ReadonlyArray<ErasureStatement & { readonly signed: Uint8Array }>
}

/** What the evidence for one stream establishes. */
export interface ProvenErasures {
  readonly stream: StreamId
  /** true if it is the stream that the caller named, or one of its partitions */
  readonly isStreamConfirmed: boolean
  /** the name in its genesis, which doesn't prove which stream it is */
  readonly name: string
  /** false if the signers don't include a majority of its newest segment's copies: then they could be anyone */
  readonly isSignedByMajority: boolean
  readonly erasures: readonly StatedErasure[]
  /** true if the statements also cover earlier erasures, which the file doesn't list */
  readonly hasEarlier: boolean
  readonly statements: readonly ErasureStatement[]
  /** the accepted recoveries on which the evidence rests, the oldest first */
  readonly recoveries: readonly Recovery[]
  /** what the statements say together. The data is only gone if its `state` is `done` */
  readonly report: JoinedReport
}

/** Encodes evidence as a file. It must include each of a stream's partitions that has such erasures. */
export function encodeErasureFile (streams: readonly ErasureEvidence[]): Uint8Array {
  return fromText(`${JSON.stringify(fileOf(streams, STATEMENTS), null, 2)}\n`)
}

/** Returns true if a file with this beginning is meant to be one of `encodeErasureFile`. */
export function isErasureFile (start: Uint8Array): boolean {
  return new TextDecoder().decode(toUtf8(start).subarray(0, ERASURE_FILE_START_BYTES)).includes(`"${TYPE}"`)
}

/**
 * Verifies a file of `encodeErasureFile`, without a cluster. Pass the stream's id, and check the report's `state`
 * of every partition. With an id, the whole file must be of that stream, and a majority of each partition's copies must
 * have signed. Without an id, the result only says that the file is consistent.
 *
 * @throws {InvalidProofError} {@link InvalidCertificateError} {@link InvalidDescriptorError} naming the invalid part
 * @throws {RecoveryNotAcceptedError} if a stream's copies were named by a recovery whose id wasn't given
 */
export async function verifyErasureFile (
  bytes: Uint8Array,
  verify: VerifySignature,
  options: VerifyProofOptions = {}
): Promise<ProvenErasures[]> {
  checkProofOptions('verifyErasureFile', options)
  const streams = await readErasureFile(bytes, verify)
  const lacking = lackingPartitions(streams)
  if (lacking > 0) {
    throw new InvalidProofError(`it lacks ${lacking} of the partitions that have such erasures`)
  }

  return await Promise.all(
    streams.map(async evidence => await verifyErasures(evidence, trustingKeysOf(verify, options), options))
  )
}

/** Returns the number of partitions that have erasures by the nodes' statements, and that this evidence lacks. */
export function lackingPartitions (streams: readonly ErasureEvidence[]): number {
  let lacking = 0
  for (const partitions of Map.groupBy(streams, wholeStreamOf).values()) {
    const stated = partitions.flatMap(({ statements }) => statements)
      .reduce((most, { erasedPartitions }) => Math.max(most, erasedPartitions), 0)
    // A partition without such erasures can't stand in for one that has them.
    const erased = partitions.filter(({ statements }) => statements.every(one => one.erasedPartitions > 0))
    const present = new Set(erased.map(evidence => identityOf(evidence).stream))
    lacking += Math.max(0, stated - present.size)
  }

  return lacking
}

/** Returns the id of the stream that a partition belongs to. For a removed stream, it returns the name. */
export function wholeStreamOf (evidence: ErasureEvidence): string {
  const { stream, name } = identityOf(evidence)

  return evidence.genesisBytes.length === 0 ? name : decodeGenesis(evidence.genesisBytes).partitionOf ?? stream
}

/**
 * Decodes a file of `encodeErasureFile`, and verifies only that the nodes have signed its erasures: not who they are,
 * and not that they have finished. @throws as `verifyErasureFile`
 */
export async function readErasureFile (bytes: Uint8Array, verify: VerifySignature): Promise<ErasureEvidence[]> {
  const text = toUtf8(bytes)
  const file = new Fields(jsonOf(text), 'the file')
  if (file.integer('version') !== VERSION) {
    throw new InvalidProofError(`version ${file.integer('version')} is not ${VERSION}`)
  }
  const listed = file.list('streams')
  const form = listed[0]?.has(FORMER_STATEMENTS.field) === true ? FORMER_STATEMENTS : STATEMENTS
  const streams = await Promise.all(listed.map(async stream => await evidenceOf(stream, form, verify)))
  if (streams.some(({ statements }) => !hasOneOfEach(statements))) {
    throw new InvalidProofError('it must have statements, and only one of each node')
  }
  // this also rejects a repeated field, of which a person could read the one that a program ignores
  if (streams.length === 0 || withoutLayout(toText(text)) !== JSON.stringify(fileOf(streams, form))) {
    throw new InvalidProofError('its text does not match what the nodes have signed')
  }

  const { reference } = streams[0]!.statements[0]!
  for (const { genesisBytes, earlierDigest, erasures, statements } of streams) {
    const { stream } = identityOf({ genesisBytes, statements })
    const digest = form.digestOf(erasures, earlierDigest)
    const other = statements.find(each =>
      each.stream !== stream || each.reference !== reference || !bytesEqual(each.erasuresDigest, digest)
    )
    if (other != null) {
      throw new InvalidProofError(`the statement of ${other.peerId} is about other erasures than the file lists`)
    }
  }

  return streams
}

function hasOneOfEach (statements: readonly ErasureStatement[]): boolean {
  return statements.length > 0 && new Set(statements.map(({ peerId }) => peerId)).size === statements.length
}

/** Verifies the chain of one stream's evidence. */
async function verifyErasures (
  { genesisBytes, seals, link, earlierDigest, erasures, statements }: ErasureEvidence,
  verify: VerifySignature,
  { stream: expected, ...accepted }: VerifyProofOptions
): Promise<ProvenErasures> {
  const listed = { erasures, hasEarlier: earlierDigest != null }
  const stated = { ...identityOf({ genesisBytes, statements }), ...listed, statements, report: reportOf(statements) }
  if (genesisBytes.length === 0) {
    if (expected != null) {
      throw new InvalidProofError("its stream is removed, so nothing ties the signers to the stream's id")
    }
    return { ...stated, isStreamConfirmed: false, isSignedByMajority: false, recoveries: [] }
  }
  const first = firstSegment(genesisBytes)
  const { shards } = (await verifySeals(first, seals, verify)).descriptor
  const linking = await confirmStream(expected, { genesisBytes, seals, link }, verify)
  const recoveries = acceptedRecoveries([...linking, ...seals], accepted)
  const signers = new Set(statements.map(({ peerId }) => peerId))
  const isSignedByMajority = shards.filter(({ peerId }) => signers.has(peerId)).length >= majority(shards.length)
  if (expected != null && !isSignedByMajority) {
    throw new InvalidProofError("the nodes that signed it don't include a majority of the stream's last copies")
  }

  return { ...stated, isStreamConfirmed: expected != null, isSignedByMajority, recoveries }
}

/** Returns the id and the name of a partition. Those of a removed one are only the nodes' word. */
function identityOf (
  { genesisBytes, statements }: Pick<ErasureEvidence, 'genesisBytes' | 'statements'>
): Pick<ProvenErasures, 'stream' | 'name'> {
  if (genesisBytes.length === 0) {
    const { stream, name } = statements[0]!
    return { stream, name }
  }
  const { stream, descriptor } = firstSegment(genesisBytes)

  return { stream, name: descriptor.settings.name }
}

function fileOf (streams: readonly ErasureEvidence[], form: StatementForm): object {
  return {
    type: TYPE,
    version: VERSION,
    report: form.hasReport ? reportLines(reportOf(streams.flatMap(({ statements }) => statements))) : undefined,
    streams: streams.map(({ genesisBytes, seals, link, earlierDigest, erasures, statements }) => {
      const { stream, name } = identityOf({ genesisBytes, statements })
      return {
        name,
        stream,
        earlierErasures: earlierDigest && toBase64(earlierDigest),
        erasures: erasures.map(({ height, reference, by, requestedAt, ranges }) => ({
          erasure: height,
          reference,
          requestedBy: by,
          requestedAt: timeToText(requestedAt),
          heights: ranges.map(({ from, to }) => to === from + 1 ? `${from}` : `${from}-${to - 1}`).join(', ')
        })),
        [form.field]: statements.map(({ peerId, time, signed }) => ({
          node: peerId,
          statedAt: timeToText(time),
          statement: toBase64(signed)
        })),
        genesis: toBase64(genesisBytes),
        seals: seals.map(sealToJson),
        link: link && linkToJson(link)
      }
    })
  }
}

async function evidenceOf (fields: Fields, form: StatementForm, verify: VerifySignature): Promise<ErasureEvidence> {
  const decode = (statement: Uint8Array): ErasureStatement => form.decode(statement, fields.text('name'))

  return {
    genesisBytes: fields.bytes('genesis'),
    seals: sealsOf(fields, fields.id('stream')),
    ...linkIn(fields),
    earlierDigest: fields.has('earlierErasures') ? fields.bytes('earlierErasures') : undefined,
    erasures: fields.list('erasures').map(erasure => ({
      height: erasure.integer('erasure'),
      reference: erasure.text('reference'),
      by: erasure.text('requestedBy'),
      requestedAt: Date.parse(erasure.text('requestedAt')) * 1000,
      ranges: erasure.text('heights').split(', ').filter(range => range !== '').map(range => {
        const [from, last = from] = range.split('-').map(Number) as [number, number?]
        return { from, to: last + 1 }
      })
    })),
    statements: await Promise.all(
      fields.list(form.field).map(async node => {
        const signed = node.bytes('statement')
        return { ...await readErasureStatement(signed, {}, verify, decode), signed }
      })
    )
  }
}

/** Returns null for an invalid time. */
function timeToText (micros: number): string | null {
  return new Date(Math.floor(micros / 1000)).toJSON()
}

/** Removes the white space outside of strings from valid JSON. */
function withoutLayout (json: string): string {
  return json.replaceAll(/("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g, '$1')
}
