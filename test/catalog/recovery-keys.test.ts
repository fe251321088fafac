import { expect } from 'chai'
import { BusyError, InvalidArgumentError, InvalidDescriptorError, NotAllowedError } from '../../src/base/errors.js'
import { decodeGenesis, encodeGenesis } from '../../src/chain/index.js'
import { decodeState, encodeState, foundCatalog, partOf } from '../../src/cluster/state/catalog-state.js'
import { recoveryKeys } from '../../src/cluster/state/recovery-keys.js'
import {
  ALICE,
  apply,
  BOB,
  catalogGenesis,
  closedCatalog,
  NODE,
  OPERATOR,
  SECOND,
  signed,
  START,
  STRANGER,
  streamNamed
} from './commands.js'
import type { CatalogCommand } from '../../src/chain/index.js'

const set = (author: string, ...keys: string[]): CatalogCommand => signed(author, { recoveryKeysSet: { keys } })

describe("the catalog's recovery keys", () => {
  it('are replaced by an operator, and are kept in snapshots', () => {
    const state = closedCatalog()
    expect(apply(state, set(OPERATOR, ALICE, BOB), set(OPERATOR, BOB, ALICE))).to.deep.equal([undefined, undefined])
    const part = partOf(decodeState(encodeState(state)), recoveryKeys)

    expect(part).to.deep.equal({ current: [ALICE, BOB] })
  })

  it("can't be set by a node or a temporary operator, or to an invalid list", () => {
    const state = closedCatalog()
    const until = START + 1000 * SECOND
    apply(state, signed(OPERATOR, { granted: { subject: ALICE, rights: ['operate'], pattern: '*', until } }))

    expect(apply(state, set(NODE, NODE))[0]).to.be.instanceOf(NotAllowedError)
    expect(apply(state, set(ALICE, ALICE))[0]).to.be.instanceOf(InvalidArgumentError)
    for (const keys of [[], ['*'], [BOB, BOB], [ALICE, BOB, NODE, OPERATOR, STRANGER]]) {
      expect(apply(state, set(OPERATOR, ...keys))[0]).to.be.instanceOf(InvalidArgumentError)
    }
    expect(partOf(state, recoveryKeys).current).to.deep.equal([OPERATOR])
  })

  it('must be in the genesis of a new stream', () => {
    const state = closedCatalog()
    expect(apply(state, streamNamed(OPERATOR, 'before'), set(OPERATOR, ALICE))).to.deep.equal([undefined, undefined])

    expect(apply(state, streamNamed(OPERATOR, 'after'))[0]).to.be.instanceOf(BusyError)
  })

  it('are required in the genesis', () => {
    const genesis = decodeGenesis(catalogGenesis())
    const bytes = encodeGenesis({ ...genesis, descriptor: { ...genesis.descriptor, recoveryKeys: undefined } })

    expect(() => foundCatalog(bytes)).to.throw(InvalidDescriptorError, 'has no recovery keys')
  })
})
