import { fromText, sha256, toHex } from '../../../chain/index.js'

/** the number of bytes at the start of a listed session id that are a hash of the member's session and its peer id */
const HASHED_BYTES = 12

/**
 * Returns the session under which a coordinator lists a member. It depends on the peer id, so that a peer can only act
 * for its own members. The last four bytes stay as the member has chosen them.
 *
 * @param session - 32 hex digits
 */
export function listedSession (session: string, peer: string): string {
  return toHex(sha256(fromText(`${session} ${peer}`)).subarray(0, HASHED_BYTES)) + session.slice(2 * HASHED_BYTES)
}
