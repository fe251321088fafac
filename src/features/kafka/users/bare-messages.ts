/** After version 0 of SaslHandshake, the messages of a login have only their length, and no header. */
import { ProtocolError } from '../../../base/errors.js'
import { SaslAuthenticateApi } from '../wire/messages/sasl-authenticate.js'
import type { ResponseOf } from '../wire/apis.js'
import type { encodeResponse, RequestHeader } from '../wire/codec.js'

/** stands in for the request header, which the login messages after version 0 of SaslHandshake lack */
export const BARE_HEADER: RequestHeader = { key: SaslAuthenticateApi.key, version: 0, correlation: 0, clientId: '' }

/** @throws {ProtocolError} for a failed login, which the client can only learn from the end of the connection */
export function encodeBare (
  { errorCode, errorMessage, authBytes = new Uint8Array(0) }: ResponseOf<'SaslAuthenticate'>
): ReturnType<typeof encodeResponse> {
  if (errorCode != null) {
    throw new ProtocolError(errorMessage ?? 'The login has failed')
  }
  const length = Buffer.alloc(4)
  length.writeInt32BE(authBytes.length)

  return { parts: [length, authBytes], errors: [] }
}
