/**
 * A node's signed statement that it holds certain sealed segments, so that other nodes can delete their copies. It is
 * signed because it is passed on: to the client that removes a node, and later to anyone who checks why nothing was
 * lost.
 */
import { InvalidCertificateError } from '../../base/errors.js'
import { concat, fromText } from '../bytes.js'
import { decoded } from '../seals/decoding.js'
import { SignedStatement as PbSigned, Statement as PbStatement } from '../pb/catalog.pb.js'
import type { Signer, VerifySignature } from '../seals/certificate.js'
import type { Statement } from '../pb/catalog.pb.js'

export type { Statement }

const DOMAIN = fromText('catenary/statement/1')

/** The requester's expectations. */
export type ExpectedStatement = Pick<Statement, 'cluster' | 'peerId' | 'nonce'>

export async function signStatement (statement: Omit<Statement, 'peerId'>, signer: Signer): Promise<Uint8Array> {
  const bytes = PbStatement.encode({ ...statement, peerId: signer.peerId })

  return PbSigned.encode({ statement: bytes, signature: await signer.sign(concat([DOMAIN, bytes])) })
}

/**
 * @throws {InvalidCertificateError} if it differs from the expected one, or that node didn't sign it; {@link
 *   InvalidDescriptorError} if it can't be decoded
 */
export async function readStatement (
  bytes: Uint8Array,
  expected: ExpectedStatement,
  verify: VerifySignature
): Promise<Statement> {
  const { statement, signature } = decoded(() => PbSigned.decode(bytes))
  const read = decoded(() => PbStatement.decode(statement))
  const { peerId } = read
  if (read.cluster !== expected.cluster || peerId !== expected.peerId || read.nonce !== expected.nonce) {
    throw new InvalidCertificateError(`a statement of ${peerId} is for another request`)
  }
  if (!await verify(peerId, concat([DOMAIN, statement]), signature)) {
    throw new InvalidCertificateError(`a statement is not signed by ${peerId}`)
  }

  return read
}
