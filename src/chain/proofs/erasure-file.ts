/**
 * The file that shows a third party that data was destroyed (`docs/reference/formats.md`): readable JSON with the
 * erasures of one or more streams, the nodes' signed statements about them, and the seals that tie these nodes to each
 * stream's id.
 */
import { InvalidProofError } from '../../base/errors.js'
import { bytesEqual, fromText, toBase64, toText } from '../bytes.js'
import { majority } from '../seals/descriptor.js'
import { digestOfErasures, readErasureStatement } from './erasure-statement.js'
import { decodeGenesis } from '../seals/genesis.js'
import { Fields, jsonOf, linkIn, linkToJson, sealsOf, sealToJson } from './proof-file.js'
import { confirmStream, verifySeals } from './proof.js'
import { firstSegment } from '../seals/seal-chain.js'
import { trusting } from '../seals/certificate.js'
import { acceptedRecoveries } from '../seals/recovery.js'
import type { VerifySignature } from '../seals/certificate.js'
import type { ErasureStatement, StatedErasure } from './erasure-statement.js'
import type { StreamId } from '../ids.js'
import type { PartitionLink } from './partition-link.js'
import type { CertifiedSeal } from '../seals/seal-chain.js'
import { checkProofOptions } from './proof.js'
import type { VerifyProofOptions } from './proof.js'

const TYPE = 'catenary-erasure-statement'
const VERSION = 1
/** number of bytes that `isErasureFile` needs */
export const ERASURE_FILE_START_BYTES = 256

/** The evidence that the due erasures of a stream are complete. */
export interface ErasureEvidence {
  /** the stream's genesis: its hash is the stream's id */
  readonly genesisBytes: Uint8Array
  /** the seals that lead to its newest segment, as in a `Proof` */
  readonly seals: readonly CertifiedSeal[]
  /** only for a partition after the first */
  readonly link?: PartitionLink
  /** in the order of their requests */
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
  /** false if the signers don't include a majority of its newest segment's shards: then they could be anyone */
  readonly isSignedByShards: boolean
  readonly erasures: readonly StatedErasure[]
  /** the nodes that have destroyed the data of all of them */
  readonly statements: readonly ErasureStatement[]
  /** peer ids of the cluster's other nodes */
  readonly missing: readonly string[]
  /** peer ids of removed nodes, whose data directories may still exist */
  readonly removed: readonly string[]
}

/** Encodes the evidence for one or more streams as a file. */
export function encodeErasureFile (streams: readonly ErasureEvidence[]): Uint8Array {
  return fromText(`${JSON.stringify(fileOf(streams), null, 2)}\n`)
}

/** Returns true if a file with this beginning is meant to be one of `encodeErasureFile`. */
export function isErasureFile (start: Uint8Array): boolean {
  return new TextDecoder().decode(start.subarray(0, ERASURE_FILE_START_BYTES)).includes(`"${TYPE}"`)
}

/**
 * Verifies a file of `encodeErasureFile`, without a cluster. Pass a stream's id, and check `isStreamConfirmed`.
 *
 * @throws {InvalidProofError} {@link InvalidCertificateError} {@link InvalidDescriptorError} naming the invalid part
 * @throws {RecoveryNotAcceptedError} if a stream's shards were named by a recovery whose id wasn't given
 */
export async function verifyErasureFile (
  bytes: Uint8Array,
  verify: VerifySignature,
  options: VerifyProofOptions = {}
): Promise<ProvenErasures[]> {
  checkProofOptions('verifyErasureFile', options)

  return await Promise.all(
    (await readErasureFile(bytes, verify)).map(async evidence =>
      await verifyErasures(evidence, trusting(verify, options.trustKeys), options)
    )
  )
}

/**
 * Decodes a file of `encodeErasureFile`, and verifies only that the nodes have signed its erasures: not who they are,
 * and not that they have finished. @throws as `verifyErasureFile`
 */
export async function readErasureFile (bytes: Uint8Array, verify: VerifySignature): Promise<ErasureEvidence[]> {
  const json = jsonOf(bytes)
  const file = new Fields(json, 'the file')
  if (file.integer('version') !== VERSION) {
    throw new InvalidProofError(`version ${file.integer('version')} is not ${VERSION}`)
  }
  const streams = await Promise.all(file.list('streams').map(async stream => await evidenceOf(stream, verify)))
  // this also rejects a repeated field, of which a person could read the one that a program ignores
  if (streams.length === 0 || withoutLayout(toText(bytes)) !== JSON.stringify(fileOf(streams))) {
    throw new InvalidProofError('its text does not match what the nodes have signed')
  }

  for (const { genesisBytes, erasures, statements } of streams) {
    const { stream } = firstSegment(genesisBytes)
    const digest = digestOfErasures(erasures)
    const other = statements.find(each => each.stream !== stream || !bytesEqual(each.erasuresDigest, digest))
    if (other != null) {
      throw new InvalidProofError(`the statement of ${other.peerId} is about other erasures than the file lists`)
    }
  }

  return streams
}

/** Verifies the chain of one stream's evidence, and that its statements leave no data. */
async function verifyErasures (
  { genesisBytes, seals, link, erasures, statements }: ErasureEvidence,
  verify: VerifySignature,
  { stream: expected, recoveries: accepted }: VerifyProofOptions
): Promise<ProvenErasures> {
  const first = firstSegment(genesisBytes)
  const { shards } = (await verifySeals(first, seals, verify)).descriptor
  const isStreamConfirmed = expected != null &&
    [first.stream, decodeGenesis(genesisBytes).partitionOf].includes(expected)
  const linking = isStreamConfirmed ? await confirmStream(expected, { genesisBytes, seals, link }, verify) : []
  acceptedRecoveries([...linking, ...seals], accepted)
  const signers = new Set(statements.map(({ peerId }) => peerId))
  if (signers.size === 0 || signers.size < statements.length) {
    throw new InvalidProofError('it must have statements, and only one of each node')
  }
  for (const { peerId, left } of statements) {
    if (left.length > 0) {
      throw new InvalidProofError(`${peerId} states that it still has data in ${left.join(', ')}`)
    }
  }

  return {
    stream: first.stream,
    isStreamConfirmed,
    name: first.descriptor.settings.name,
    isSignedByShards: shards.filter(({ peerId }) => signers.has(peerId)).length >= majority(shards.length),
    erasures,
    statements,
    missing: [...new Set(statements.flatMap(({ members }) => members))].filter(peerId => !signers.has(peerId)),
    removed: [...new Set(statements.flatMap(({ removed }) => removed))]
  }
}

function fileOf (streams: readonly ErasureEvidence[]): object {
  return {
    type: TYPE,
    version: VERSION,
    streams: streams.map(({ genesisBytes, seals, link, erasures, statements }) => {
      const { stream, descriptor } = firstSegment(genesisBytes)
      return {
        name: descriptor.settings.name,
        stream,
        erasures: erasures.map(({ height, reference, by, requestedAt, ranges }) => ({
          erasure: height,
          reference,
          requestedBy: by,
          requestedAt: timeToText(requestedAt),
          heights: ranges.map(({ from, to }) => to === from + 1 ? `${from}` : `${from}-${to - 1}`).join(', ')
        })),
        destroyedBy: statements.map(({ peerId, time, signed }) => ({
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

async function evidenceOf (fields: Fields, verify: VerifySignature): Promise<ErasureEvidence> {
  return {
    genesisBytes: fields.bytes('genesis'),
    seals: sealsOf(fields, fields.id('stream')),
    ...linkIn(fields),
    erasures: fields.list('erasures').map(erasure => ({
      height: erasure.integer('erasure'),
      reference: erasure.text('reference'),
      by: erasure.text('requestedBy'),
      requestedAt: Date.parse(erasure.text('requestedAt')) * 1000,
      ranges: erasure.text('heights').split(', ').map(range => {
        const [from, last = from] = range.split('-').map(Number) as [number, number?]
        return { from, to: last + 1 }
      })
    })),
    statements: await Promise.all(
      fields.list('destroyedBy').map(async node => {
        const signed = node.bytes('statement')
        return { ...await readErasureStatement(signed, {}, verify), signed }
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
