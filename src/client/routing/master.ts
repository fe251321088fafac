import type { Height } from '../../chain/index.js'
import type { LookupAnswer, PeerAddresses } from '../../protocols/directory/service.js'

/** The probable master of a stream's open segment. */
export interface Master {
  readonly peer: PeerAddresses
  /**
   * the first height of the master's segment. Together with `epoch`, it tells which of two masters is newer. The
   * segment's number can't tell that, because a recovery may use a number again
   */
  readonly baseHeight: Height
  readonly epoch: number
}

/** A master that has failed, or has denied being master. */
export interface Suspect extends Master {
  /**
   * true if the suspected master doesn't answer at all. It is then avoided even if it is reported as the master of a
   * later segment
   */
  readonly isSilent: boolean
}

/** Returns true if the answer names the master that is suspected to have failed, or an even earlier master. */
export function isSuspect (answer: LookupAnswer, suspect: Suspect | undefined): boolean {
  if (suspect == null) {
    return false
  }
  const order = answer.tail.baseHeight - suspect.baseHeight || answer.epoch - suspect.epoch

  return answer.master?.peerId === suspect.peer.peerId ? suspect.isSilent || order <= 0 : order < 0
}
