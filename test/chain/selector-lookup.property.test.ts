import { expect } from 'chai'
import * as fc from 'fast-check'
import { encodeRecord, fromText } from '../../src/chain/index.js'
import { headerTerm, keyTerm, matches, RecordTerms, SelectorLookup } from '../../src/chain/records/selector.js'

describe('a lookup of selectors', () => {
  it('returns each selector that a record matches, once', async () => {
    const bytes = fc.constantFrom('a', 'b').map(fromText)
    const header = fc.record({ name: fc.constantFrom('x', 'y'), value: bytes })
    const term = fc.oneof(bytes.map(keyTerm), header.map(({ name, value }) => headerTerm(name, value)))
    const selector = fc.array(fc.array(term, { maxLength: 3 }), { maxLength: 3 })

    await fc.assert(fc.property(fc.array(selector), bytes, fc.array(header), (selectors, key, headers) => {
      const record = new RecordTerms(encodeRecord({ key, headers }))
      const places = [...selectors.keys()].filter(place => matches(selectors[place]!, record))

      expect(new SelectorLookup(selectors).matchedBy(record)).to.have.members(places)
    }))
  })
})
