/**
 * A node's signed statement that it has destroyed all data of a stream whose erasure was due. Companies keep it as
 * evidence that a person's data was deleted.
 */
import { InvalidCertificateError } from '../../base/errors.js'
import { concat, fromText } from '../bytes.js'
import { decoded } from '../seals/decoding.js'
import { ErasureStatement as PbStatement, SignedErasureStatement as PbSigned } from '../pb/catalog.pb.js'
import { LEFT_MAX } from '../pb/options.pb.js'
import { sha256 } from '../platform/sha256.js'
import type { HeightRange } from '../frames/erased-form.js'
import type { Height, Timestamp } from '../numbers.js'
import type { Signer, VerifySignature } from '../seals/certificate.js'
import type { ErasureStatement } from '../pb/catalog.pb.js'

export type { ErasureStatement }

const DOMAIN = fromText('catenary/erased/1')

/** An entry of a statement's `left` with these words names data that only an operator can remove, and tells how. */
export const NEEDS_OPERATOR = 'needs an operator:'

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

/** Returns the hash that identifies a list of erasures (`docs/reference/formats.md`). */
export function digestOfErasures (erasures: readonly StatedErasure[]): Uint8Array {
  const rows = erasures.map(({ height, reference, by, requestedAt, ranges }) => [
    height,
    reference,
    by,
    Math.floor(requestedAt / 1000),
    ranges.map(({ from, to }) => [from, to])
  ])

  return sha256(fromText(JSON.stringify(rows)))
}

export async function signErasureStatement (
  { left, ...rest }: Omit<ErasureStatement, 'peerId'>,
  signer: Signer
): Promise<Uint8Array> {
  const statement = PbStatement.encode({
    ...rest,
    peerId: signer.peerId,
    left: left.length <= LEFT_MAX ? left : [...left.slice(0, LEFT_MAX - 1), 'more segments than a statement can name']
  })

  return PbSigned.encode({ statement, signature: await signer.sign(concat([DOMAIN, statement])) })
}

/**
 * @throws {InvalidCertificateError} if it isn't the expected one, or that node didn't sign it; {@link
 *   InvalidDescriptorError} if it can't be decoded
 */
export async function readErasureStatement (
  bytes: Uint8Array,
  expected: Partial<Pick<ErasureStatement, 'cluster' | 'peerId' | 'stream' | 'nonce'>>,
  verify: VerifySignature
): Promise<ErasureStatement> {
  const { statement, signature } = decoded(() => PbSigned.decode(bytes))
  const read = decoded(() => PbStatement.decode(statement))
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
