import { expect } from 'chai'
import { encodeRuns } from '../../src/chain/run-codec.js'
import { foundCatalog, partOf } from '../../src/cluster/state/catalog-state.js'
import { copiers } from '../../src/cluster/state/copiers.js'
import { ALICE, applyAt, catalogGenesis, hashOf, NODE, OPERATOR, signed, START, streamGenesis } from './commands.js'
import type { CatalogChange } from '../../src/chain/index.js'

describe("the catalog's targets", () => {
  it('attribute confirmed copies to their own originals, and not to the last search of their witness', () => {
    const state = foundCatalog(catalogGenesis({ operators: [OPERATOR], open: false }))
    const give = (change: CatalogChange, author: string): void => {
      expect(applyAt(state, START, signed(author, change, START))).to.equal(undefined)
    }
    const geneses = ['orders', 'invoices'].map(name => streamGenesis(OPERATOR, name))
    const [orders, invoices] = geneses.map(genesis => hashOf(genesis))
    for (const genesis of geneses) {
      applyAt(state, START, { change: { streamsNamed: { geneses: [genesis] } } })
    }
    const second = { peerId: ALICE, incarnation: new Uint8Array(16), zone: '', addresses: [], name: '' }
    give({ nodeAdmitted: second }, OPERATOR)
    give({ copierAdded: { source: orders!.id, target: invoices!.id, name: 'bill', kind: 'pipeline' } }, NODE)
    const found = encodeRuns([{ from: 0, to: 1 }])
    const earlierSearch = { since: 1, below: 2, end: 0, untraced: [], kept: [], keptEnd: 0 }
    give({ copiesSearched: { ...earlierSearch, target: invoices!.id, found, foundSince: 3 } }, ALICE)
    const request = { streamId: invoices!.streamId, runs: found, delayMs: 0, lastHash: new Uint8Array(0) }
    give({ erasureRequested: { ...request, reference: 'copies', copiesSince: 4 } }, NODE)

    expect(partOf(state, copiers).targets.get(invoices!.id)!.passes.map(({ value }) => value)).to.deep.equal([3])
  })

  it('adds the producers of dead letters in steps, and never forgets any', () => {
    const state = foundCatalog(catalogGenesis({ operators: [OPERATOR], open: false }))
    const geneses = ['orders', 'dead'].map(name => streamGenesis(OPERATOR, name))
    const [source, target] = geneses.map(genesis => hashOf(genesis).id)
    for (const genesis of geneses) {
      applyAt(state, START, { change: { streamsNamed: { geneses: [genesis] } } })
    }
    const height = state.end
    const refusals = [0, 128, 64, 128, 0].map(usedProducers => {
      const copierAdded = {
        source: source!,
        target: target!,
        name: 'ship',
        kind: 'deadLetters',
        usedProducers
      } as const
      return applyAt(state, START, signed(NODE, { copierAdded }, START))?.name
    })

    expect(refusals).to.deep.equal([undefined, 'InvalidArgumentError', undefined, undefined, undefined])
    expect([...partOf(state, copiers).all.values()].map(one => [one.height, one.usedProducers]))
      .to.deep.equal([[height, 128]])
  })
})
