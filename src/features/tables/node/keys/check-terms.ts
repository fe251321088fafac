import { InvalidArgumentError } from '../../../../base/errors.js'
import { REQUEST_TERMS_MAX } from '../../../../chain/pb/options.pb.js'
import { countTerms } from '../../../../chain/records/selector.js'
import type { Selector, Term } from '../../../../chain/records/selector.js'

/** @throws {InvalidArgumentError} if these clauses have an invalid term, or more terms than one request may have */
export function checkTerms (clauses: Selector): void {
  if (!clauses.every(clause => clause.every(isValid))) {
    throw new InvalidArgumentError('Each term of a selector needs either a digest, or a time without a header')
  }
  const count = countTerms(clauses)
  if (count > REQUEST_TERMS_MAX) {
    throw new InvalidArgumentError(
      `The selectors of a request have ${count} terms, but at most ${REQUEST_TERMS_MAX} are allowed. Send several requests`
    )
  }
}

function isValid ({ header, digest, time }: Term): boolean {
  return time == null ? digest != null : digest == null && header == null
}
