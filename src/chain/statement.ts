/**
 * A node's signed statement that it holds certain sealed segments, so that other nodes can delete their copies. It is
 * signed because it is passed on: to the client that removes a node, and later to anyone who checks why nothing was
 * lost.
 */
import { InvalidCertificateError } from '../base/errors.js'
import { concat, fromHex, fromText, toHex } from './bytes.js'
import { decoded, hashIdOf, integer } from './decoding.js'
import { idToHash } from './ids.js'
import { SignedStatement as PbSigned, Statement as PbStatement } from './pb/catalog.pb.js'
import { STATED_MAX } from './pb/options.pb.js'
import type { Signer, VerifySignature } from './certificate.js'
import type { SegmentId, StreamId } from './ids.js'
import type { Height } from './numbers.js'

const DOMAIN = fromText('catenary/statement/1')

/**
 * The node has complete copies of these segments, has read them recently, and is one of the nodes that have to store
 * them.
 */
export interface Statement {
  readonly cluster: StreamId
  /** peer id of the node */
  readonly peerId: string
  /** incarnation of its data directory, 32 hex digits */
  readonly incarnation: string
  /** height in the catalog after the last change of the members that the node has applied */
  readonly asOf: Height
  /** chosen by the requester, 32 hex digits: proves that the statement is new */
  readonly nonce: string
  readonly segments: readonly SegmentId[]
}

/** The requester's expectations. */
export type ExpectedStatement = Pick<Statement, 'cluster' | 'peerId' | 'nonce'>

export async function signStatement (statement: Omit<Statement, 'peerId'>, signer: Signer): Promise<Uint8Array> {
  const { cluster, incarnation, asOf, nonce, segments } = statement
  const bytes = PbStatement.encode({
    cluster: idToHash(cluster),
    peerId: signer.peerId,
    incarnation: fromHex(incarnation),
    asOf: BigInt(asOf),
    nonce: fromHex(nonce),
    segments: segments.map(id => idToHash(id))
  })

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
  const { cluster, peerId, incarnation, asOf, nonce, segments } = decoded(() =>
    PbStatement.decode(statement, { limits: { segments: STATED_MAX } })
  )
  const read: Statement = {
    cluster: hashIdOf(cluster, 'cluster'),
    peerId,
    incarnation: toHex(incarnation),
    asOf: integer(asOf, 'as of'),
    nonce: toHex(nonce),
    segments: segments.map(id => hashIdOf(id, 'segment'))
  }
  if (read.cluster !== expected.cluster || peerId !== expected.peerId || read.nonce !== expected.nonce) {
    throw new InvalidCertificateError(`a statement of ${peerId} is for another request`)
  }
  if (!await verify(peerId, concat([DOMAIN, statement]), signature)) {
    throw new InvalidCertificateError(`a statement is not signed by ${peerId}`)
  }

  return read
}
