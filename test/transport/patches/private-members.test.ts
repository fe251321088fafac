import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { withPrivateMembers } from '../../../src/transport/patches/private-members.js'

const PATCHED = ['libp2p', '@libp2p/tcp', '@libp2p/tls', '@libp2p/utils', '@libp2p/yamux']

describe('the private members of other packages', () => {
  it('must all exist, with their types', () => {
    const patch = (object: unknown) => () =>
      withPrivateMembers('the muxer', object, { size: 'number', decoder: 'object' })
    const whole = { size: 0, decoder: {} }

    expect(patch(whole)()).to.equal(whole)
    expect(patch({ ...whole, size: '0' })).to.throw(TypeError, 'Could not patch the muxer: it has no number named size')
    expect(patch({ ...whole, decoder: null })).to.throw(TypeError, 'no object named decoder')
    expect(patch(undefined)).to.throw(TypeError, 'no number named size')
  })

  it('belong to packages whose exact versions package.json names', () => {
    const { devDependencies } = JSON.parse(
      readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8')
    ) as { devDependencies: Record<string, string> }

    expect(PATCHED.filter(name => !/^\d+\.\d+\.\d+$/.test(devDependencies[name] ?? ''))).to.deep.equal([])
  })
})
