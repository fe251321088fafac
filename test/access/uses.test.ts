/** Walks the declarations of all calls, streams of messages and APIs of Kafka. It finds new tables on its own. */
import { expect } from 'chai'
import { companionName, groupStreamName, kindOf, parentOf, pipelineStreamName } from '../../src/chain/index.js'
import { API_USES } from '../../src/features/kafka/server/api-uses.js'
import { TRANSACTION_STREAMS } from '../../src/features/transactions/rules/coordinator-streams.js'
import { guardOf } from '../../src/node/components/guard.js'
import { allCalls, passes } from './all-calls.js'
import { accessTo, rulesOf } from './open-access.js'
import type { Use } from '../../src/access/rights.js'
import type { GuardOptions } from '../../src/node/components/guard.js'
import type { NativeCall } from './all-calls.js'

const ORDERS = 'the id of orders'
/** has the fields from which any call takes its object */
const STREAMS = { stream: ORDERS, source: ORDERS, target: ORDERS }
const REQUEST = { ...STREAMS, id: 'orders', settings: { name: 'new' }, change: {}, start: true }
/** Nodes judge these by the signature in the request, and not by the caller. */
const SIGNED = ['command', 'present']

const access = accessTo(rulesOf(
  [
    ['observer', 'observe', '*'],
    ['reader', 'read', '*'],
    ['backup', 'observe', '*'],
    ['backup', 'read', '*'],
    ['partial', 'observe', '*'],
    ['partial', 'read', 'orders'],
    ['operator', 'operate', '*']
  ],
  { [ORDERS]: { name: 'orders', writers: [], readers: [], admins: [] } }
))

describe('the calls of all protocols', () => {
  const uses = new Map<string, NativeCall>(Object.entries(API_USES))

  /** Returns true if a peer's request gets past the node's checks. */
  async function isAllowed (peer: string, name: string): Promise<boolean> {
    const { table } = uses.get(name)!
    if (table == null) {
      return [{ stream: ORDERS }, { name: 'orders' }].some(asked => access.may(peer, uses.get(name)!.right, asked))
    }

    return await passes(table, name, REQUEST, peer, guardOf({ access } as GuardOptions))
  }
  async function allowed (peer: string, isChosen: (use: Use) => boolean): Promise<string[]> {
    const names = [...uses].flatMap(([name, use]) => isChosen(use) ? name : [])
    const answers = await Promise.all(names.map(async name => await isAllowed(peer, name)))

    return names.filter((_, index) => answers[index])
  }

  before(async () => {
    for (const [name, call] of await allCalls()) {
      uses.set(name, call)
    }
    expect([...uses.keys()]).to.include.members(['find', 'claimArchive', '/catenary/subscribe/1', 'Produce'])
  })

  it('let a key that only observes get nothing but reports', async () => {
    expect(await allowed('observer', ({ does }) => does !== 'report')).to.have.members(SIGNED)
  })

  it('let a key that only reads change nothing, unless it makes a backup of what it delays', async () => {
    const changes = ({ does }: Use): boolean => does === 'store' || does === 'change'

    expect(await allowed('reader', changes)).to.have.members(SIGNED)
    expect(await allowed('partial', changes)).to.have.members([...SIGNED, 'holdCompaction'])
    expect(await allowed('backup', changes)).to.have.members([...SIGNED, 'holdCompaction', 'pauseCommits'])
  })

  it('charge what a client reads or stores to a quota or a share, and only nodes and operators to the cluster', () => {
    const CHARGES = { read: ['rate'], store: ['records', 'room', 'changes', 'share'] }
    for (const [name, { right, does, charge }] of uses) {
      if (charge === 'cluster') {
        expect(right, name).to.be.oneOf(['replicate', 'maintain'])
      } else if (does === 'read' || does === 'store') {
        expect(charge, name).to.be.oneOf(CHARGES[does])
      }
    }
  })
})

describe('an internal stream', () => {
  it('belongs to a stream, unless only operators may use it', () => {
    const names = [groupStreamName('orders', 'g'), pipelineStreamName('orders', 'p'), companionName('orders')]

    expect([...names, TRANSACTION_STREAMS[0]!].map(name => [parentOf(name), kindOf(name).chargedTo])).to.deep.equal([
      ['orders', 'parent'],
      ['orders', 'itself'],
      ['orders', 'contents'],
      ['', 'contents']
    ])
    expect(kindOf(TRANSACTION_STREAMS[0]!).permissions).to.equal('operators')
  })
})
