import { expect } from 'chai'
import { partOf } from '../../src/cluster/state/catalog-state.js'
import { caveatsOf } from '../../src/cluster/state/caveats.js'
import { members } from '../../src/cluster/state/members.js'
import { JOIN_SECRET } from '../../src/cluster/state/tickets.js'
import { ALICE, apply, BOB, closedCatalog, grant, NODE, OPERATOR, revoke, signed, START, STRANGER } from './commands.js'

describe('the caveats of a catalog', () => {
  it('name too few nodes, a single founder, the join secret, and nodes that are admins', () => {
    const state = closedCatalog()
    const { members: all, tickets } = partOf(state, members)
    const found = (): string[] => caveatsOf(state, START).map(caveat => caveat.split(' ').slice(0, 3).join(' '))
    expect(found()).to.deep.equal(['Only 1 of'])

    ;[ALICE, BOB].forEach(peerId => all.set(peerId, { ...all.get(NODE)!, peerId }))
    expect(found()).to.deep.equal([])
    const { descriptor } = state.genesis
    const genesis = { ...state.genesis, descriptor: { ...descriptor, shards: descriptor.shards.slice(0, 1) } }
    expect(caveatsOf({ ...state, genesis }, START).join()).to.match(/^The catalog began on one node/)

    tickets.set(STRANGER, { key: STRANGER, ...JOIN_SECRET })
    for (const subject of ['@nodes', BOB]) {
      apply(state, grant(OPERATOR, subject, 'admin', 'a*'))
      expect(found()).to.deep.equal(['Any node that', 'Nodes are admins'])
      apply(state, revoke(OPERATOR, subject, 'a*'))
    }
    apply(state, signed(OPERATOR, { ticketWithdrawn: { key: STRANGER } }))
    expect(found()).to.deep.equal([])
  })
})
