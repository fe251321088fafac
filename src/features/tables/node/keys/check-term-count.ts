import { InvalidArgumentError } from '../../../../base/errors.js'
import { REQUEST_TERMS_MAX } from '../../../../chain/pb/options.pb.js'
import { countTerms } from '../../../../chain/records/selector.js'
import type { Selector } from '../../../../chain/records/selector.js'

/** @throws {InvalidArgumentError} if these clauses have more terms than one request may have */
export function checkTermCount (clauses: Selector): void {
  const count = countTerms(clauses)
  if (count > REQUEST_TERMS_MAX) {
    throw new InvalidArgumentError(
      `The selectors of a request have ${count} terms, but at most ${REQUEST_TERMS_MAX} are allowed. Send several requests`
    )
  }
}
