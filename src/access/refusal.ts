/** Explains why a client lacks a right, and what would help. */
import { NotAllowedError } from '../base/errors.js'
import { aclNeedOf, nativeRightsOf } from './acl-needs.js'
import { hostInWords, operationInWords } from './acls.js'
import { NEEDED } from './rights.js'
import { ANONYMOUS, isUserId, USER_PREFIX } from './users.js'
import type { Acl } from '../chain/pb/catalog.pb.js'
import type { Caller, Right } from './rights.js'

export interface Refused {
  readonly caller: Caller | string
  readonly right: Right
  /** the object, as the error names it */
  readonly what: string
  /** the name that an ACL would have to cover; undefined if the caller hasn't named the object */
  readonly name: string | undefined
  /** the ACL that denies the right, if there is one */
  readonly denial: Acl | undefined
}

export function refusalOf ({ caller, right, what, name, denial }: Refused): NotAllowedError {
  const { peer, principal = peer, host }: Caller = typeof caller === 'string' ? { peer: caller, host: '' } : caller
  const native = NEEDED[nativeRightsOf(right)[0]]
  const { words = native.words, allowedBy: [operation] = [] } = aclNeedOf(right)
  const [granted] = native.granted
  const err = new NotAllowedError(principal, words, what, denial == null ? granted : undefined)
  const who = peer === ANONYMOUS ? 'a client that has not logged in' : principal
  const refused = `Permission denied: ${who}${host === '' ? '' : ` at ${host}`} may not ${words} ${what}`
  if (denial != null) {
    const denied = `${operationInWords(denial, denial.pattern)} to ${USER_PREFIX}${denial.user}${hostInWords(denial)}`
    err.message = `${refused}, because an ACL denies ${denied}. Delete that ACL`
  } else if (isUserId(peer) && operation != null) {
    err.message = `${refused}. It needs an ACL for ${operationInWords(operation, name)}, or a grant of '${granted}'`
  } else if (peer === ANONYMOUS) {
    err.message = native.byName === true
      ? `${refused}. Log in`
      : `${refused}. Log in, or grant '${granted}' to everyone`
  }

  return err
}
