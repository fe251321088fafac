/**
 * An admin signs each request that changes a stream, so that the shards can verify it, and needn't trust their master.
 */
import { InvalidArgumentError } from '../../base/errors.js'
import { concat, fromText, idToHash, isPeerId } from '../../chain/index.js'
import { SignedRequest, StreamRequest } from './admin.pb.js'
import type { DescribedSegment, Signer, StreamId, VerifySignature } from '../../chain/index.js'
import type { SettingsChange } from './field-types.js'

const DOMAIN = fromText('catenary/request/1')
/**
 * the maximum size of a signed request, in bytes. The request is stored in a seal, for which a segment reserves only
 * limited space
 */
const SIGNED_BYTES_MAX = 512

/**
 * Signs a request to change a stream. The request can be used only once, in the seal of the segment that the first
 * argument describes, or of a later segment.
 */
export async function signRequest (
  { stream, descriptor: { number, lastRecovery } }: Pick<DescribedSegment, 'stream' | 'descriptor'>,
  asked: Pick<StreamRequest, 'lock' | 'trimBefore' | 'change'>,
  signer: Signer
): Promise<Uint8Array> {
  const request = StreamRequest.encode({ ...asked, author: signer.peerId, number, gaps: lastRecovery?.gaps ?? 0 })

  return SignedRequest.encode({ request, signature: await signer.sign(concat([DOMAIN, idToHash(stream), request])) })
}

/**
 * Decodes a signed request, and verifies its signature.
 *
 * @throws {InvalidArgumentError} unless its author has signed it for this stream; `ProtocolError` if it can't be
 * decoded
 */
export async function readRequest (
  bytes: Uint8Array,
  stream: StreamId,
  verify: VerifySignature
): Promise<StreamRequest> {
  if (bytes.length > SIGNED_BYTES_MAX) {
    throw new InvalidArgumentError(`A signed request has at most ${SIGNED_BYTES_MAX} bytes, not ${bytes.length}`)
  }
  const { request, signature } = SignedRequest.decode(bytes)
  const read = StreamRequest.decode(request)
  if (!isPeerId(read.author) || !await verify(read.author, concat([DOMAIN, idToHash(stream), request]), signature)) {
    throw new InvalidArgumentError(`The request is not signed by its author for stream ${stream}`)
  }

  return read
}

/**
 * Returns the right that a change of settings needs. A change of retention or compaction needs `trim`, because these
 * settings make the nodes delete data.
 */
export function rightToChange ({ retention, compact }: SettingsChange): 'alter' | 'trim' {
  return retention == null && compact == null ? 'alter' : 'trim'
}
