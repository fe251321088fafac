/**
 * A node's signed statement that it has destroyed all data whose erasure was due. Companies keep it as evidence that a
 * person's data was deleted.
 */
import { InvalidCertificateError } from '../base/errors.js'
import { concat, fromHex, fromText, toHex } from './bytes.js'
import { decoded, hashIdOf, integer } from './decoding.js'
import { idToHash } from './ids.js'
import { ErasureStatement as PbStatement, SignedErasureStatement as PbSigned } from './pb/catalog.pb.js'
import type { Signer, VerifySignature } from './certificate.js'
import type { StreamId } from './ids.js'
import type { Height } from './numbers.js'

/** most segments and files, and most removed nodes, that a statement names */
export const LEFT_MAX = 1024
const DOMAIN = fromText('catenary/erased/1')

export interface ErasureStatement {
  readonly cluster: StreamId
  /** peer id of the node */
  readonly peerId: string
  /** incarnation of its data folder, 32 hex digits */
  readonly incarnation: string
  /** all data that became due below this height in the catalog is destroyed, except in `left` */
  readonly asOf: Height
  /** chosen by the requester, 32 hex digits: proves that the statement is new */
  readonly nonce: string
  /** segments and files that may still contain such data */
  readonly left: readonly string[]
  /** peer ids of the last removed nodes for which no operator has confirmed that their directories were deleted */
  readonly removed: readonly string[]
}

export async function signErasureStatement (
  { cluster, incarnation, asOf, nonce, left, removed }: Omit<ErasureStatement, 'peerId'>,
  signer: Signer
): Promise<Uint8Array> {
  const statement = PbStatement.encode({
    cluster: idToHash(cluster),
    peerId: signer.peerId,
    incarnation: fromHex(incarnation),
    asOf: BigInt(asOf),
    nonce: fromHex(nonce),
    // an entry without a stream counts for all of them
    left: left.length <= LEFT_MAX
      ? [...left]
      : [...left.slice(0, LEFT_MAX - 1), 'more segments than a statement can name'],
    removed: removed.slice(0, LEFT_MAX)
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
  const { cluster, peerId, incarnation, asOf, nonce, left, removed } = decoded(() =>
    PbStatement.decode(statement, { limits: { left: LEFT_MAX, removed: LEFT_MAX } })
  )
  const read: ErasureStatement = {
    cluster: hashIdOf(cluster, 'cluster'),
    peerId,
    incarnation: toHex(incarnation),
    asOf: integer(asOf, 'as of'),
    nonce: toHex(nonce),
    left,
    removed
  }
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
