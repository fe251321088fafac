/**
 * A node's signed statement that it has destroyed all data whose erasure was due. Companies keep it as evidence that a
 * person's data was deleted.
 */
import { InvalidCertificateError } from '../base/errors.js'
import { concat, fromText } from './bytes.js'
import { decoded } from './decoding.js'
import { ErasureStatement as PbStatement, SignedErasureStatement as PbSigned } from './pb/catalog.pb.js'
import { LEFT_MAX } from './pb/options.pb.js'
import type { Signer, VerifySignature } from './certificate.js'
import type { ErasureStatement } from './pb/catalog.pb.js'

export type { ErasureStatement }

const DOMAIN = fromText('catenary/erased/1')

export async function signErasureStatement (
  { left, ...rest }: Omit<ErasureStatement, 'peerId'>,
  signer: Signer
): Promise<Uint8Array> {
  const statement = PbStatement.encode({
    ...rest,
    peerId: signer.peerId,
    // an entry without a stream counts for all of them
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
  expected: Partial<Pick<ErasureStatement, 'cluster' | 'peerId' | 'nonce'>>,
  verify: VerifySignature
): Promise<ErasureStatement> {
  const { statement, signature } = decoded(() => PbSigned.decode(bytes))
  const read = decoded(() => PbStatement.decode(statement))
  const { peerId } = read
  if (
    read.cluster !== (expected.cluster ?? read.cluster) || peerId !== (expected.peerId ?? peerId) ||
    read.nonce !== (expected.nonce ?? read.nonce)
  ) {
    throw new InvalidCertificateError(`a statement of ${peerId} is for another request`)
  }
  if (!await verify(peerId, concat([DOMAIN, statement]), signature)) {
    throw new InvalidCertificateError(`a statement is not signed by ${peerId}`)
  }

  return read
}
