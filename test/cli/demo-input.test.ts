import { expect } from 'chai'
import { access } from 'node:fs/promises'
import { DEFAULT_INPUTS } from '../../src/cli/testnet/demo.js'

describe('what the demo appends without an input', () => {
  it('is in the package that is published, and found from the bundle as well', async () => {
    const root = new URL('../../../', import.meta.url)
    for (const folder of ['dist/src/bin/', 'dist/src/base/']) {
      const input = new URL(DEFAULT_INPUTS.at(-1)!, new URL(folder, root))
      expect(input.href.slice(root.href.length)).to.match(/^dist\/src\//)
      await access(input)
    }
  })
})
