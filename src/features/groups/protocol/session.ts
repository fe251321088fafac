import { fromText, sha256, toHex } from '../../../chain/index.js'

/**
 * A coordinator lists a member under a session id that begins with a hash of the member's own session id and its peer
 * id. This is the length of that hash, in bytes.
 */
const HASHED_BYTES = 12

/**
 * Returns the session id under which a coordinator lists a member. That id depends on the member's peer id, so that a
 * peer can only act for its own members. Its last four bytes are those of `session`.
 *
 * @param session - the session id that the member has chosen, 32 hex digits
 */
export function listedSession (session: string, peer: string): string {
  return toHex(sha256(fromText(`${session} ${peer}`)).subarray(0, HASHED_BYTES)) + session.slice(2 * HASHED_BYTES)
}
