/** Converts between selectors and the fields of requests. */
import { InvalidArgumentError } from '../../../../base/errors.js'
import { fromHex, toHex } from '../../../../chain/index.js'
import { REQUEST_TERMS_MAX } from '../../../../chain/pb/options.pb.js'
import { countTerms } from '../../../../chain/records/selector.js'
import type { Selector } from '../../../../chain/records/selector.js'
import type { FindRequest } from '../../../../protocols/find/service.js'

type SelectorFields = Pick<FindRequest, 'key' | 'selector'>

/** @throws {InvalidArgumentError} unless the request has either a key, or a selector within the limit */
export function selectorOfRequest ({ key, selector = [] }: SelectorFields): Selector {
  if ((key == null) === (selector.length === 0)) {
    throw new InvalidArgumentError('A search needs either a key, or a selector with at least one clause')
  }
  checkTermCount(selector)

  return key == null ? selector : [[{ digest: toHex(key) }]]
}

/** Returns the fields of a request. A single key gets the field that nodes accept at every level. */
export function fieldsOfSelector (selector: Selector): SelectorFields {
  const first = selector[0]?.[0]
  const isOneKey = first != null && first.header == null && countTerms(selector) === 1

  return isOneKey ? { key: fromHex(first.digest) } : { selector }
}

/** @throws {InvalidArgumentError} if these clauses have more terms than one request may have */
export function checkTermCount (clauses: Selector): void {
  const count = countTerms(clauses)
  if (count > REQUEST_TERMS_MAX) {
    throw new InvalidArgumentError(
      `The selectors of a request have ${count} terms, but at most ${REQUEST_TERMS_MAX} are allowed. Send several requests`
    )
  }
}
