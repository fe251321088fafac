import { Events } from '../../src/base/events.js'
import { expect } from 'chai'
import { CatalogFullError, InvalidArgumentError, NodeNotFoundError, NotAllowedError } from '../../src/base/errors.js'
import { decodeState, encodeState, partOf } from '../../src/cluster/state/catalog-state.js'
import { MemberList } from '../../src/cluster/member-list.js'
import { MemberSync } from '../../src/cluster/membership.js'
import { members } from '../../src/cluster/state/members.js'
import { validTickets } from '../../src/cluster/state/tickets.js'
import { memoryLog } from '../actors/fixtures.js'
import { ManualClock } from '../manual-clock.js'
import {
  ALICE,
  apply,
  applyAt,
  BOB,
  closedCatalog,
  grant,
  NODE,
  OPERATOR,
  revoke,
  SECOND,
  signed,
  START,
  STRANGER
} from './commands.js'
import type { CatalogCommand } from '../../src/chain/index.js'
import type { MemberSyncOptions } from '../../src/cluster/membership.js'
import type { CatalogState } from '../../src/cluster/state/catalog-state.js'

/** whose key a ticket has */
const TICKET = BOB
const FOLDER = 'ab'.repeat(16)
const OTHER_FOLDER = 'cd'.repeat(16)

const told = (
  incarnation = FOLDER,
  zone = 'left',
  name = ''
): { incarnation: Uint8Array, name: string, zone: string, addresses: string[] } => ({
  name,
  incarnation: Buffer.from(incarnation, 'hex'),
  zone,
  addresses: ['/dns/a/tcp/1']
})
const ticket = (uses = 1, until = START + 60 * SECOND): CatalogCommand =>
  signed(OPERATOR, { ticketIssued: { key: TICKET, uses, until } })
const admit = (author: string, peerId: string, incarnation?: string): CatalogCommand =>
  signed(author, { nodeAdmitted: { peerId, ...told(incarnation) } })
const drain = (author: string, peerId: string): CatalogCommand => signed(author, { nodeDraining: { peerId } })
const remove = (author: string, peerId: string, draining: number): CatalogCommand =>
  signed(author, { nodeRemoved: { peerId, draining } })

describe('the members of a cluster, in its catalog', () => {
  let state: CatalogState
  const names = (): string[] => [...partOf(state, members).members.keys()].sort()
  const messages = (errors: ReadonlyArray<Error | undefined>): Array<string | undefined> =>
    errors.map(err => err?.message)

  beforeEach(() => {
    state = closedCatalog()
  })

  it('are those of its genesis at first, and announce their own addresses', () => {
    expect(names()).to.deep.equal([NODE])
    expect(apply(state, signed(NODE, { nodeDescribed: told() }), signed(STRANGER, { nodeDescribed: told() }))[1]).to.be
      .instanceOf(NodeNotFoundError)
    expect(partOf(state, members).members.get(NODE)).to.deep.equal({
      peerId: NODE,
      name: 'node-1',
      number: 1,
      incarnation: FOLDER,
      zone: 'left',
      addresses: ['/dns/a/tcp/1'],
      height: 0,
      version: '',
      levelMax: 1
    })
    expect(apply(state, signed(NODE, { nodeDescribed: told('ab') }))[0]).to.be.instanceOf(InvalidArgumentError)
  })

  describe('have names', () => {
    const join = (peerId: string, name: string, zone = ''): CatalogCommand =>
      signed(TICKET, { nodeAdmitted: { peerId, ...told(FOLDER, zone, name) } })
    const listed = (): string[] =>
      [...partOf(decodeState(encodeState(state)), members).members.values()]
        .sort((a, b) => a.number - b.number)
        .map(({ number, name, peerId, zone, draining, replacedBy }) =>
          [number, name, peerId, zone, draining == null ? '' : 'draining', replacedBy].filter(Boolean).join(' ')
        )
    const drainOf = (peerId: string): number => partOf(state, members).members.get(peerId)!.draining!

    beforeEach(() => {
      apply(state, signed(NODE, { nodeDescribed: told(FOLDER, '') }), ticket(5), join(ALICE, 'pod-1', 'left'))
    })

    it('and numbers, which a node without a name is called by', () => {
      apply(state, signed(NODE, { nodeDescribed: told(FOLDER, '', 'node-3') }), join(STRANGER, ''))
      expect(listed()).to.deep.equal([`1 node-3 ${NODE}`, `2 pod-1 ${ALICE} left`, `3 node-3-2 ${STRANGER}`])
    })

    it('that must be valid, and that no member can take from another one', () => {
      for (const name of ['two words', '-dash', NODE, 'x'.repeat(254)]) {
        expect(apply(state, join(STRANGER, name))[0], name).to.be.instanceOf(InvalidArgumentError)
      }
      apply(state, signed(NODE, { nodeDescribed: told(FOLDER, '', 'pod-1') }))
      expect(listed()).to.deep.equal([`1 node-1 ${NODE}`, `2 pod-1 ${ALICE} left`])
    })

    it("under which a new node drains a member, and only that node may then remove it in an operator's place", () => {
      apply(state, join(STRANGER, 'pod-1'))
      expect(listed()).to.deep.equal([
        `1 node-1 ${NODE}`,
        `2 pod-1 ${STRANGER} left`,
        `3 pod-1-replaced ${ALICE} left draining ${STRANGER}`
      ])
      for (const refused of apply(state, remove(NODE, ALICE, drainOf(ALICE)), remove(STRANGER, NODE, 0))) {
        expect(refused).to.be.instanceOf(NotAllowedError)
      }
      apply(state, remove(STRANGER, ALICE, drainOf(ALICE)))
      expect(listed()).to.deep.equal([`1 node-1 ${NODE}`, `2 pod-1 ${STRANGER} left`])
    })

    it('that a member gets back if it returns before it was removed', () => {
      apply(state, join(STRANGER, 'pod-1'))
      const late = remove(STRANGER, ALICE, drainOf(ALICE))
      expect(apply(state, signed(ALICE, { nodeDescribed: told() }), late)[1]).to.be.instanceOf(NotAllowedError)
      expect(listed()).to.deep.equal([`1 node-1 ${NODE}`, `2 pod-1 ${ALICE} left`, `3 pod-1-2 ${STRANGER} left`])
    })

    it('whose newest owner completes all takeovers under that name', () => {
      apply(state, join(STRANGER, 'pod-1'), join(OPERATOR, 'pod-1'))
      expect(listed().slice(1)).to.deep.equal([
        `2 pod-1 ${OPERATOR} left`,
        `3 pod-1-replaced ${ALICE} left draining ${OPERATOR}`,
        `4 pod-1-replaced-2 ${STRANGER} left draining ${OPERATOR}`
      ])
    })
  })

  it("are admitted by a ticket as often as it allows, and a retry doesn't count as a use", () => {
    expect(apply(state, admit(TICKET, ALICE))[0]).to.be.instanceOf(NotAllowedError)
    expect(apply(state, ticket(), admit(TICKET, ALICE), admit(TICKET, ALICE))).to.deep.equal([
      undefined,
      undefined,
      undefined
    ])
    expect(names()).to.deep.equal([NODE, ALICE].sort())

    expect(messages(apply(state, admit(TICKET, STRANGER))).join()).to.match(/already used/)
    expect(applyAt(state, START + 60 * SECOND, admit(TICKET, ALICE))).to.equal(undefined)
    // otherwise the holder of a ticket could replace the identity of existing nodes
    expect(applyAt(state, START + 60 * SECOND, admit(TICKET, ALICE, OTHER_FOLDER))).to.be.instanceOf(
      InvalidArgumentError
    ).with.property('message').that.includes('only the node itself can report its data directory')
    expect(apply(state, signed(ALICE, { nodeDescribed: told(OTHER_FOLDER) }, START + 60 * SECOND))).to.deep.equal([
      undefined
    ])
    expect(partOf(state, members).tickets.get(TICKET)?.uses).to.equal(0)
  })

  it('are not admitted by a ticket that has expired, or whose issuer lacked the permission', () => {
    expect(
      apply(
        state,
        signed(ALICE, { ticketIssued: { key: TICKET, uses: 1, until: START + SECOND } })
      )[0]
    ).to.be.instanceOf(NotAllowedError)
    expect(apply(state, ticket(0))[0]).to.be.instanceOf(InvalidArgumentError)
    apply(state, ticket())

    expect(applyAt(state, START + 60 * SECOND, admit(TICKET, ALICE))).to.have.property('message').that.includes(
      'expired'
    )
  })

  it('are not admitted by a ticket whose issuer is no longer an operator', () => {
    apply(
      state,
      grant(OPERATOR, ALICE, 'operate', '*'),
      signed(ALICE, { ticketIssued: { key: TICKET, uses: 2, until: START + 60 * SECOND } })
    )
    expect(apply(state, admit(TICKET, STRANGER), revoke(OPERATOR, ALICE, '*'))).to.deep.equal([undefined, undefined])
    expect(apply(state, admit(TICKET, ALICE))[0]).to.be.instanceOf(InvalidArgumentError).with.property('message').that
      .includes('no longer an operator')
  })

  it('are not admitted by a withdrawn ticket, but those that it admitted before stay', () => {
    const withdraw = (author: string): CatalogCommand => signed(author, { ticketWithdrawn: { key: TICKET } })
    apply(state, ticket(2), admit(TICKET, ALICE))
    expect(validTickets(partOf(state, members), START).map(({ key, uses }) => [key, uses])).to.deep.equal([[TICKET, 1]])
    expect(apply(state, withdraw(ALICE), withdraw(OPERATOR), withdraw(OPERATOR)).map(err => err?.name)).to.deep.equal([
      'NotAllowedError',
      undefined,
      'InvalidArgumentError'
    ])

    expect(validTickets(partOf(state, members), START)).to.deep.equal([])
    expect(apply(state, admit(TICKET, STRANGER))[0]).to.be.instanceOf(InvalidArgumentError)
    expect(names()).to.deep.equal([NODE, ALICE].sort())
  })

  it('are forgotten only after their removal, by an operator, and snapshots keep that', () => {
    const forget = (by: typeof OPERATOR): ReturnType<typeof signed> => signed(by, { nodeForgotten: { peerId: ALICE } })
    apply(state, ticket(2), admit(TICKET, ALICE))
    expect(apply(state, forget(OPERATOR))[0]).to.be.instanceOf(InvalidArgumentError)
    apply(state, remove(OPERATOR, ALICE, 0))
    expect(apply(state, forget(STRANGER))[0]).to.be.instanceOf(NotAllowedError)
    expect(apply(state, forget(OPERATOR))).to.deep.equal([undefined])

    const { removed, forgotten } = members.decode(members.encode(partOf(state, members)))
    expect([[...removed.keys()], [...forgotten]]).to.deep.equal([[ALICE], [ALICE]])
  })

  it('are forgotten by their former name or by part of their peer id, also after a snapshot', () => {
    const forget = (node: string): string | undefined =>
      apply(state, signed(OPERATOR, { nodeForgotten: { peerId: node } }))[0]?.message
    const join = (peerId: string): CatalogCommand =>
      signed(OPERATOR, { nodeAdmitted: { peerId, ...told(FOLDER, 'left', 'pod') } })
    apply(state, join(ALICE))
    expect(forget('pod')).to.equal('pod is still a node of the cluster: remove it first')
    apply(state, join(BOB), remove(BOB, ALICE, 0), join(STRANGER), remove(STRANGER, BOB, 0))
    const part = partOf(state, members)
    expect(members.decode(members.encode(part)).formerNames).to.deep.equal(new Map([[ALICE, 'pod'], [BOB, 'pod']]))

    expect(forget('pod')).to.equal(`2 removed nodes were called pod: give a peer id, such as ${ALICE}`)
    expect(forget(ALICE.slice(-6))).to.equal(undefined)
    expect([...part.forgotten]).to.deep.equal([ALICE])
    expect(forget('pod')).to.equal(undefined)
    expect([...part.forgotten]).to.deep.equal([ALICE, BOB])
    expect(forget('other')).to.equal('other is not a removed node of this cluster, or was forgotten already')
  })

  it('leave after a drain that was not canceled, and no ticket admits them again', () => {
    expect(apply(state, drain(OPERATOR, NODE))[0]).to.be.instanceOf(InvalidArgumentError).with.property('message').that
      .includes('no other node')
    apply(state, ticket(2), admit(TICKET, ALICE))
    expect(apply(state, drain(STRANGER, ALICE))[0]).to.be.instanceOf(NotAllowedError)
    expect(apply(state, drain(OPERATOR, ALICE), drain(OPERATOR, ALICE))).to.deep.equal([undefined, undefined])
    const { draining } = partOf(state, members).members.get(ALICE)!

    expect(apply(state, signed(OPERATOR, { nodeResumed: { peerId: ALICE } }), remove(OPERATOR, ALICE, draining!))[1]).to
      .have.property('message').that.includes('was not removed')
    apply(state, drain(ALICE, ALICE))
    expect(apply(state, remove(OPERATOR, ALICE, partOf(state, members).members.get(ALICE)!.draining!))).to.deep.equal([
      undefined
    ])
    expect(names()).to.deep.equal([NODE])

    expect(apply(state, admit(TICKET, ALICE))[0]).to.have.property('message').that.includes('was removed')
    expect(apply(state, admit(OPERATOR, ALICE))).to.deep.equal([undefined])
  })

  it('number at least one, and at most the limit of a cluster', () => {
    expect(apply(state, remove(OPERATOR, NODE, 0))[0]).to.have.property('message').that.includes('is the last node')
    expect(apply(state, remove(OPERATOR, STRANGER, 0))[0]).to.be.instanceOf(NodeNotFoundError)
    const part = partOf(state, members)
    for (let index = 0; part.members.size < 256; index++) {
      part.members.set(`filler ${index}`, part.members.get(NODE)!)
    }
    expect(apply(state, admit(OPERATOR, ALICE))[0]).to.be.instanceOf(CatalogFullError)
  })

  it("can't all drain: some node must take over their data", () => {
    apply(state, ticket(), admit(TICKET, ALICE), drain(OPERATOR, ALICE))
    expect(apply(state, remove(OPERATOR, NODE, 0))[0]).to.be.instanceOf(InvalidArgumentError).with.property('message')
      .that.includes('resume another node')
  })

  it('are lost if other nodes declare it, a third of them at most, until they send a command themselves', () => {
    const lose = (author: string, peerId: string): CatalogCommand => signed(author, { nodeLost: { peerId } })
    const lost = (): string[] =>
      [...partOf(state, members).members.values()].filter(({ lost }) => lost != null).map(({ peerId }) => peerId)
    apply(state, ticket(3), admit(TICKET, ALICE))
    expect(apply(state, lose(NODE, ALICE))[0]).to.have.property('message').that.includes('other nodes')
    apply(state, admit(TICKET, STRANGER))

    expect(apply(state, lose(BOB, ALICE), lose(NODE, BOB), lose(NODE, NODE)).map(err => err?.name)).to.deep.equal([
      'NodeNotFoundError',
      'NodeNotFoundError',
      'NodeNotFoundError'
    ])
    const before = partOf(state, members).changedAt
    expect(apply(state, lose(NODE, ALICE), lose(NODE, ALICE), lose(NODE, STRANGER)).map(err => err?.name)).to.deep
      .equal([undefined, undefined, 'InvalidArgumentError'])
    expect(lost()).to.deep.equal([ALICE])
    expect(partOf(state, members).changedAt).to.be.above(before)
    expect(partOf(decodeState(encodeState(state)), members)).to.deep.equal(partOf(state, members))

    apply(state, signed(ALICE, { nodeDescribed: told() }))
    expect(lost()).to.deep.equal([])
    expect(partOf(state, members).changedAt).to.equal(state.end)
  })

  it('are the same after a snapshot', () => {
    apply(
      state,
      ticket(3),
      admit(TICKET, ALICE),
      drain(OPERATOR, ALICE),
      admit(TICKET, STRANGER),
      remove(OPERATOR, STRANGER, 0)
    )
    const again = decodeState(encodeState(state))

    expect(partOf(again, members)).to.deep.equal(partOf(state, members))
  })
})

describe('a node that has just joined', () => {
  it('uses the member list that it was given, until it has read its own admission from the catalog', () => {
    const state = closedCatalog()
    const admittedAt = 7
    const list = new MemberList([NODE, ALICE].map(peerId => ({ peerId, incarnation: FOLDER, zone: '', addresses: [] })))
    const follow = (end: number): string[] => {
      const events = new Events<{ 'catalog:changed': unknown, 'node:removed': string }>()
      makeMembership(list, { ...state, end }, admittedAt, events)
      events.emit('catalog:changed', undefined)
      return list.cells().map(({ peerId }) => peerId).sort()
    }

    expect(follow(1)).to.deep.equal([NODE, ALICE].sort())
    expect(follow(admittedAt)).to.deep.equal([NODE, ALICE].sort())
    expect(follow(admittedAt + 1)).to.deep.equal([NODE])
  })
})

function makeMembership (
  list: MemberList,
  state: CatalogState,
  asOf: number,
  events: MemberSyncOptions['events']
): MemberSync {
  return new MemberSync({
    cluster: state.cluster,
    signer: { peerId: ALICE, sign: async () => new Uint8Array(0) },
    catalog: { state, reached: async () => {} },
    members: list,
    clusterFile: { nodes: [], asOf },
    host: { addresses: () => [] },
    storage: { incarnation: FOLDER },
    catalogStream: { append: async () => 0, submit: async () => 0 },
    events,
    clock: new ManualClock(),
    log: memoryLog()
  })
}
