import { statSync } from 'node:fs'
import { expect } from 'chai'
import { needs } from '../needs.js'

describe('the built command', () => {
  it('is executable, so that npx can still run it after another build', function () {
    needs(this, 'file modes')

    expect(statSync(new URL('../../src/bin/catenary.js', import.meta.url)).mode & 0o777).to.equal(0o755)
  })
})
