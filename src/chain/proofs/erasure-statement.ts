/**
 * A node's signed statement about the places that have, or had, the data of a stream's erasures. Companies keep the
 * statements of all nodes as evidence that a person's data was deleted.
 */
import { InvalidCertificateError } from '../../base/errors.js'
import { concat, fromText } from '../bytes.js'
import { decoded } from '../seals/decoding.js'
import { ErasureStatement as PbStatement, SignedErasureStatement as PbSigned } from '../pb/catalog.pb.js'
import { HASH_BYTES, sha256 } from '../platform/sha256.js'
import type { HeightRange } from '../frames/erased-form.js'
import type { Height, Timestamp } from '../numbers.js'
import type { Signer, VerifySignature } from '../seals/certificate.js'
import type { ErasureStatement, StatedPlace } from '../pb/catalog.pb.js'

export type { ErasureStatement, StatedPlace }

const DOMAIN = fromText('catenary/erased/1')

/** The part of an erasure that a statement covers. */
export interface StatedErasure {
  /** height of the request in the catalog, which identifies the erasure */
  readonly height: Height
  readonly reference: string
  /** peer id of the requester */
  readonly by: string
  /** microseconds since 1970, of which whole milliseconds are covered */
  readonly requestedAt: Timestamp
  readonly ranges: readonly HeightRange[]
}

/** the running hash before the first erasure */
const NO_ERASURES: Uint8Array = new Uint8Array(HASH_BYTES)

/**
 * Returns the running hash that identifies a list of erasures (`docs/reference/formats.md`).
 *
 * @param erasures - in the order in which they became due
 * @param earlier - the result for the erasures before these
 */
export function digestOfErasures (erasures: readonly StatedErasure[], earlier = NO_ERASURES): Uint8Array {
  let digest = earlier
  for (const erasure of erasures) {
    digest = sha256(concat([digest, fromText(JSON.stringify(rowOfErasure(erasure)))]))
  }

  return digest
}

/** Returns the values of an erasure that a statement's digest covers. */
export function rowOfErasure ({ height, reference, by, requestedAt, ranges }: StatedErasure): unknown[] {
  return [height, reference, by, Math.floor(requestedAt / 1000), ranges.map(({ from, to }) => [from, to])]
}

/** What differs between the files of statements of different versions. */
export interface StatementForm {
  /** the name of the field that lists a stream's statements */
  readonly field: string
  readonly hasReport: boolean
  readonly digestOf: typeof digestOfErasures
  /** @param name - the stream's name, which the statement may lack */
  readonly decode: (statement: Uint8Array, name: string) => ErasureStatement
}

export const STATEMENTS: StatementForm = {
  field: 'statements',
  hasReport: true,
  digestOf: digestOfErasures,
  decode: bytes => PbStatement.decode(bytes)
}

export async function signErasureStatement (
  stated: Omit<ErasureStatement, 'peerId'>,
  signer: Signer
): Promise<Uint8Array> {
  const statement = PbStatement.encode({ ...stated, peerId: signer.peerId })

  return PbSigned.encode({ statement, signature: await signer.sign(concat([DOMAIN, statement])) })
}

/**
 * @throws {InvalidCertificateError} if it isn't the expected one, or that node didn't sign it; {@link
 *   InvalidDescriptorError} if it can't be decoded
 */
export async function readErasureStatement (
  bytes: Uint8Array,
  expected: Partial<Pick<ErasureStatement, 'cluster' | 'peerId' | 'stream' | 'nonce'>>,
  verify: VerifySignature,
  decode: (statement: Uint8Array) => ErasureStatement = PbStatement.decode
): Promise<ErasureStatement> {
  const { statement, signature } = decoded(() => PbSigned.decode(bytes))
  const read = decoded(() => decode(statement))
  const { peerId } = read
  if (
    read.cluster !== (expected.cluster ?? read.cluster) || peerId !== (expected.peerId ?? peerId) ||
    read.stream !== (expected.stream ?? read.stream) || read.nonce !== (expected.nonce ?? read.nonce)
  ) {
    throw new InvalidCertificateError(`a statement of ${peerId} is for another request`)
  }
  if (!await verify(peerId, concat([DOMAIN, statement]), signature)) {
    throw new InvalidCertificateError(`a statement is not signed by ${peerId}`)
  }

  return read
}
