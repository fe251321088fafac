import { expect } from 'chai'
import { BusyError, InvalidArgumentError } from '../../src/base/errors.js'
import { decodeGenesis, encodeGenesis, fromHex } from '../../src/chain/index.js'
import { shards } from '../chain/examples.js'
import { apply, closedCatalog, hashOf, NODE, OPERATOR, signed, streamGenesis, streamNamed } from './commands.js'
import type { Settings, Shard } from '../../src/chain/index.js'

describe('the shards of a new stream', () => {
  it('must be as many active members as it should have, with their incarnations', () => {
    const state = closedCatalog()
    const [first, , third] = shards as [Shard, Shard, Shard]
    const { peerId, incarnation } = third
    apply(
      state,
      signed(OPERATOR, {
        nodeAdmitted: { peerId, incarnation: fromHex(incarnation), name: '', zone: '', addresses: [] }
      })
    )
    const genesis = decodeGenesis(streamGenesis(OPERATOR, 'orders'))
    const nameOn = (...shards: Shard[]): unknown => {
      const geneses = [encodeGenesis({ ...genesis, descriptor: { ...genesis.descriptor, shards } })]
      return apply(state, { change: { streamsNamed: { geneses } } })[0]
    }

    expect(nameOn(first)).to.be.instanceOf(BusyError)
    expect(nameOn(first, shards[1]!)).to.be.instanceOf(BusyError)
    expect(nameOn(first, { ...third, incarnation: first.incarnation })).to.be.instanceOf(BusyError)
    expect(nameOn(first, third)).to.equal(undefined)
  })
})

describe('a new companion', () => {
  /** Names a companion with these settings for a stream with three shards, and returns the reason for a refusal. */
  function refusalOf (changed: Partial<Settings>): Error | undefined {
    const state = closedCatalog()
    const source = streamGenesis(OPERATOR, 'orders')
    apply(state, streamNamed(OPERATOR, 'orders'))
    const { descriptor, ...genesis } = { ...decodeGenesis(source), creator: NODE, companionOf: hashOf(source).id }
    const settings = { ...descriptor.settings, name: 'orders/compacted', ...changed }
    const geneses = [encodeGenesis({ ...genesis, descriptor: { ...descriptor, settings } })]

    return apply(state, { change: { streamsNamed: { geneses } } })[0]
  }

  it("can't have a retention", () => {
    expect(refusalOf({ retention: { bytes: 1, ageMs: 0, segments: 0 } })).to.be.instanceOf(InvalidArgumentError)
    expect(refusalOf({})).to.equal(undefined)
  })

  it("can't begin with one shard, if its stream began with several", () => {
    expect(refusalOf({ replication: 1 })).to.be.instanceOf(InvalidArgumentError)
    expect(refusalOf({ replication: 2 })).to.equal(undefined)
  })
})
