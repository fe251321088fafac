/** Shows that the simulation of erasures can fail. */
import { expect } from 'chai'
import { ERASURE_MISTAKES, noticeMistake } from './erasure-mistakes.js'

describe('the simulation of erasures notices a mistake', () => {
  for (const [name, mistake] of Object.entries(ERASURE_MISTAKES)) {
    it(`${name}, by the invariant "${mistake.breaks}"`, async () => {
      expect(await noticeMistake(mistake)).not.to.equal(undefined)
    })
  }
})
