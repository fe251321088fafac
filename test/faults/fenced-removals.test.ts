/**
 * A stream moves to a node, any node freezes at any step of that move, and an operator removes the move's target. The
 * frozen node wakes up around one of the operator's commands. If the removal succeeds, every acknowledged record must
 * be readable, and every stream writable. `CATENARY_TEST_RUNS` sets the number of random runs.
 */
import { expect } from 'chai'
import * as fc from 'fast-check'
import { CatenaryError } from '../../src/base/errors.js'
import { idToHash } from '../../src/chain/index.js'
import { isPlacedOn } from '../../src/placement/holders.js'
import { eventually } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { NodeRuntime } from '../../src/node/runtime.js'

const RUNS = Number(process.env.CATENARY_TEST_RUNS ?? 10)
const NODES = 5
/** the master of the stream before its move */
const SOURCE = 3
const LEAVING = 4
/** A stream with n copies moves from the first n of these nodes to the first n of `AFTER`. */
const BEFORE = [SOURCE, 2, 1]
const AFTER = [LEAVING, 0, 1]
/** A step is a message, a timer or a disk operation. The source takes about 50 to move a stream with one copy. */
const STEPS_MAX = 75
/** how long a write may take while a node is frozen, in ms */
const WRITE_MS = 2_000
/** how long a move may take to continue after the node has woken up, in ms */
const MOVE_MS = 7_000

const plan = fc.record({
  copies: fc.constantFrom(1, 1, 2, 3),
  frozen: fc.constantFrom(SOURCE, LEAVING, SOURCE, LEAVING, 0, 1, 2),
  /** the number of steps that the node takes before it freezes */
  steps: fc.noBias(fc.nat(STEPS_MAX)),
  wakes: fc.constantFrom('before the removal', 'before the removal', 'before the drain', 'before the count', 'last'),
  /** whether the source reads nothing in the catalog after the order to move */
  isSourceBehind: fc.boolean(),
  /** whether the source's votes for its seal only arrive when the frozen node wakes up */
  areVotesLate: fc.boolean(),
  force: fc.boolean()
})

type Plan = typeof plan extends fc.Arbitrary<infer T> ? T : never
type Bug = 'no drain' | 'no unknown ends' | 'no barrier'

/** One cluster, and what its writers were told. */
class Run {
  readonly #cluster: VirtualCluster
  readonly #client: Client
  readonly #plan: Plan
  readonly #acknowledged = new Map<Stream, string[]>()
  #written = 0
  #thaw = (): void => {}

  constructor (cluster: VirtualCluster, client: Client, plan: Plan) {
    this.#cluster = cluster
    this.#client = client
    this.#plan = plan
  }

  /** Returns whether the node was removed, and what is wrong afterwards. */
  async play (bug: Bug | undefined): Promise<{ isRemoved: boolean, harm: string[] }> {
    const { copies, isSourceBehind } = this.#plan
    // The leaving node gets no segment before the move.
    await this.#client.cluster.drain(this.#peerOf(LEAVING), { acceptFewerCopies: true })
    const orders = await this.#client.createStream('orders', { content: 'bytes', replication: copies })
    await this.#client.cluster.resume(this.#peerOf(LEAVING))
    this.#acknowledged.set(orders, [])
    const before = await this.#assign(orders, BEFORE)
    await eventually('the stream is placed', () => {
      return isPlacedOn(this.#runtimeOf(SOURCE).heads.of(orders.id)!.descriptor.shards, before)
    })
    await this.#write()
    await this.#cluster.sleep(4_000)

    const resume = isSourceBehind ? this.#withholdCatalog() : undefined
    this.#freezeLater()
    await this.#assign(orders, AFTER).catch(ignoreRefusal)
    await this.#cluster.sleep(4_000)
    await this.#remove(orders, bug).catch(ignoreRefusal)

    this.#thaw()
    const isRemoved = await this.#killIfRemoved()
    resume?.()
    await this.#cluster.sleep(5_000)

    return { isRemoved, harm: await this.#harm() }
  }

  #peerOf (index: number): string {
    return this.#cluster.file.nodes[index]!.peerId
  }

  #runtimeOf (index: number): NodeRuntime {
    return this.#cluster.world.machines[index]!.life!.core!.runtime
  }

  async #assign (stream: Stream, nodes: readonly number[]): Promise<string[]> {
    const peers = nodes.slice(0, this.#plan.copies).map(index => this.#peerOf(index))
    await this.#client.admin[2].command({ shardsAssigned: { streamId: idToHash(stream.id), peers } })

    return peers
  }

  /** Lets the source read only the next command of the catalog. Returns a function that ends this. */
  #withholdCatalog (): () => void {
    const { catalog } = this.#runtimeOf(SOURCE)
    const tell = catalog.tell.bind(catalog)
    const last = catalog.state.end
    const held: Array<Parameters<typeof tell>[0]> = []
    catalog.tell = message => {
      if (message.type === 'block' && message.block.height > last) {
        held.push(message)
      } else {
        tell(message)
      }
    }

    return () => {
      catalog.tell = tell
      held.forEach(message => tell(message))
    }
  }

  /** Counts the node's steps from the first message of the move, which is a reservation, and then freezes the node. */
  #freezeLater (): void {
    const { process } = this.#cluster.world.machines[this.#plan.frozen]!.life!
    const { peers, sealVoter } = this.#runtimeOf(SOURCE)
    const collectVotes = sealVoter.collect.bind(sealVoter)
    let deliverVotes = (): void => {}
    const delivered = new Promise<void>(resolve => {
      deliverVotes = resolve
    })
    sealVoter.collect = async (...args) => {
      const votes = await collectVotes(...args)
      if (this.#plan.areVotesLate) {
        await delivered
      }
      return votes
    }
    const reserve = peers.reserve.bind(peers)
    const run = process.run.bind(process)
    let left = this.#plan.steps
    peers.reserve = async (...args) => {
      peers.reserve = reserve
      process.run = act => {
        if (left-- === 0) {
          process.stop()
        }
        run(act)
      }
      return await reserve(...args)
    }
    this.#thaw = () => {
      peers.reserve = reserve
      process.run = run
      process.goOn()
      deliverVotes()
    }
  }

  async #remove (orders: Stream, bug: Bug | undefined): Promise<void> {
    const { force, wakes } = this.#plan
    const leaving = this.#peerOf(LEAVING)
    const operator = await this.#cluster.operator()
    const catalog = operator.admin[2]
    const command = catalog.command.bind(catalog)
    catalog.command = async (change, signal) => {
      const isDrain = change.nodeDraining != null
      if (wakes === (isDrain ? 'before the drain' : 'before the removal')) {
        await this.#wakeAndWrite(orders)
      }
      const isUnfenced = bug === 'no drain' && change.nodeRemoved != null
      const height = await command(isUnfenced ? { nodeRemoved: { peerId: leaving, draining: 0 } } : change, signal)
      if (isDrain && bug === 'no drain') {
        await command({ nodeResumed: { peerId: leaving } }, signal)
      }
      if (isDrain && wakes === 'before the count') {
        this.#thaw()
      }
      return height
    }
    this.#breakCensus(bug)

    if (!force) {
      await operator.cluster.drain(leaving, { acceptFewerCopies: true })
      await this.#cluster.sleep(6_000)
    }
    await operator.cluster.remove(leaving, { force })
  }

  #breakCensus (bug: Bug | undefined): void {
    for (const index of this.#cluster.file.nodes.keys()) {
      const { census, peers } = this.#runtimeOf(index)
      const pageWithout = census.pageWithout.bind(census)
      census.pageWithout = async request => {
        const page = await pageWithout(bug === 'no barrier' ? { ...request, drain: undefined } : request)
        const isTrusted = bug === 'no unknown ends' && peers.isUp(request.node)
        return isTrusted ? { ...page, counts: page.counts.filter(({ isUnconfirmed }) => !isUnconfirmed) } : page
      }
    }
  }

  /** Gives the frozen node the time to finish the move, and then writes to the stream and to new streams. */
  async #wakeAndWrite (orders: Stream): Promise<void> {
    const cluster = this.#cluster
    const { shards } = this.#runtimeOf(LEAVING)
    this.#thaw()
    for (let waitedMs = 0; waitedMs < MOVE_MS && shards.ownersOf(orders.id).length === 0; waitedMs += 20) {
      await cluster.sleep(20)
    }
    await this.#write()
    await Promise.all(['a', 'b', 'c'].map(async name => {
      const options = { content: 'bytes', replication: 1, signal: cluster.time.clock.timeout(WRITE_MS) } as const
      await this.#client.createStream(name, options).then(stream => this.#acknowledged.set(stream, []), ignoreRefusal)
    }))
    await this.#write()
  }

  async #write (): Promise<void> {
    await Promise.all([...this.#acknowledged].map(async ([stream, values]) => {
      const value = `record ${this.#written++}`
      const signal = this.#cluster.time.clock.timeout(WRITE_MS)
      await stream.append(value, { signal }).then(() => values.push(value), ignoreRefusal)
    }))
  }

  /** The catalog decides, because a command whose answer was lost may have been applied. */
  async #killIfRemoved (): Promise<boolean> {
    const isRemoved = (await this.#client.cluster.nodes()).every(({ peerId }) => peerId !== this.#peerOf(LEAVING))
    if (isRemoved) {
      this.#cluster.killNode(LEAVING)
    }

    return isRemoved
  }

  async #harm (): Promise<string[]> {
    const reader = await this.#cluster.operator()
    const harm = await Promise.all([...this.#acknowledged].map(async ([{ name }, values]) => {
      try {
        const stream = await reader.openStream(name)
        await stream.append('last')
        const texts = (await collect(stream.stream({ follow: false }))).map(record => record.text())
        return values.filter(value => !texts.includes(value)).map(value => `${name} lacks ${value}`)
      } catch (err) {
        ignoreRefusal(err)
        return [`${name} is unavailable`]
      }
    }))

    return harm.flat()
  }
}

function ignoreRefusal (err: unknown): void {
  if (!(err instanceof CatenaryError || err instanceof DOMException)) {
    throw err
  }
}

async function play (plan: Plan, bug?: Bug): ReturnType<Run['play']> {
  const cluster = await VirtualCluster.start(NODES, { gossipLoss: 1, seed: 1 })
  try {
    return await new Run(cluster, await cluster.operator(), plan).play(bug)
  } finally {
    await cluster.stop()
  }
}

describe('the removal of a node while a stream moves there, and any node freezes', () => {
  const timely = { isSourceBehind: false, areVotesLate: false }

  it('loses no acknowledged record, and leaves every stream writable', async () => {
    const outcomes = new Set<boolean>()
    const property = fc.property(plan, async one => {
      const { isRemoved, harm } = await play(one)
      outcomes.add(isRemoved)
      expect(harm).to.deep.equal([])
    })
    const calm = { copies: 3, frozen: 0, steps: 0, wakes: 'before the drain' } as const
    await fc.assert(property, { numRuns: RUNS, examples: [[{ ...calm, ...timely, force: false }]], endOnFailure: true })

    expect([...outcomes], 'whether the node was removed').to.include(true)
  })

  const base = { copies: 1, steps: 0, wakes: 'before the removal', ...timely, force: false } as const
  const traps: Array<[Bug, Plan]> = [
    ['no drain', { ...base, frozen: LEAVING, copies: 2, force: true }],
    ['no unknown ends', { ...base, frozen: SOURCE, steps: 45 }],
    ['no barrier', { ...base, frozen: LEAVING, steps: -1, isSourceBehind: true, areVotesLate: true }]
  ]
  for (const [bug, trap] of traps) {
    it(`does harm with the deliberate bug "${bug}", and none without it`, async () => {
      const broken = await play(trap, bug)
      expect(broken.isRemoved).to.equal(true)
      expect(broken.harm).not.to.deep.equal([])
      expect((await play(trap)).harm).to.deep.equal([])
    })
  }
})

describe('the removal of a node to which a stream with one copy is assigned', () => {
  let cluster: VirtualCluster
  let client: Client
  let orders: Stream

  const peerOf = (index: number): string => cluster.file.nodes[index]!.peerId
  const runtimeOf = (index: number): NodeRuntime => cluster.world.machines[index]!.life!.core!.runtime
  const isOn = (index: number): boolean =>
    isPlacedOn(runtimeOf(index).heads.of(orders.id)!.descriptor.shards, [peerOf(index)])

  async function assign (index: number): Promise<void> {
    await client.admin[2].command({ shardsAssigned: { streamId: idToHash(orders.id), peers: [peerOf(index)] } })
  }

  beforeEach(async () => {
    cluster = await VirtualCluster.start(NODES, { gossipLoss: 1 })
    client = await cluster.operator()
    await client.cluster.drain(peerOf(LEAVING), { acceptFewerCopies: true })
    orders = await client.createStream('orders', { content: 'bytes', replication: 1 })
    await client.cluster.resume(peerOf(LEAVING))
    await assign(SOURCE)
    await eventually('the stream is placed', () => isOn(SOURCE))
    await orders.append('one')
  })
  afterEach(async () => {
    await cluster.stop()
  })

  it('succeeds with force if the node is dead, and another node has the sealed segments', async () => {
    await orders.alter({ erasable: !orders.settings.erasable })
    cluster.killNode(LEAVING)
    await cluster.sleep(15_000)
    await assign(LEAVING)
    await cluster.sleep(1_000)
    await client.cluster.remove(peerOf(LEAVING), { force: true })

    expect((await orders.poll()).map(record => record.text())).to.deep.equal(['one'])
  })

  it("is not undermined by a node that gets the stream after the count, and hasn't read the drain", async () => {
    const behind = 2
    const { catalog } = runtimeOf(behind)
    await cluster.sleep(4_000)
    // This node believes that the stream is assigned to the leaving node, and reads nothing further.
    const assignedTo = catalog.assignedTo.bind(catalog)
    catalog.assignedTo = stream => stream === orders.id ? [peerOf(LEAVING)] : assignedTo(stream)
    const tell = catalog.tell.bind(catalog)
    catalog.tell = message => {
      if (message.type !== 'block') {
        tell(message)
      }
    }
    await client.cluster.drain(peerOf(LEAVING), { acceptFewerCopies: true })
    await assign(behind)
    await eventually('the stream has moved', () => runtimeOf(behind).shards.ownersOf(orders.id).length > 0)
    await cluster.sleep(2 * MOVE_MS)
    await orders.alter({ erasable: !orders.settings.erasable }).catch(ignoreRefusal)
    await cluster.sleep(MOVE_MS)

    expect(runtimeOf(LEAVING).segments.newest(orders.id)?.shards.map(({ peerId }) => peerId) ?? [])
      .not.to.include(peerOf(LEAVING))
    expect(runtimeOf(behind).segments.newest(orders.id)!.shards.map(({ peerId }) => peerId))
      .to.deep.equal([peerOf(behind)])
  })
})
