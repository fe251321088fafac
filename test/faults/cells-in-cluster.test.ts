/** Nodes with several cells, on virtual time: where streams go, and what counts as a node. */
import { expect } from 'chai'
import { BusyError, NodeNeededError } from '../../src/base/errors.js'
import { hostAmong } from '../../src/base/members.js'
import { RejectionLog } from '../../src/base/rejection-log.js'
import { CoreCluster } from '../../src/client/admin/cluster.js'
import { NodeAdminService } from '../../src/node/services/admin-service.js'
import { REPLICATE_PROTOCOL } from '../../src/protocols/replicate/codec.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { KafkaClient } from '../sequences/kafka-client.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'
import { signerOf } from '../../src/transport/keys.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { VirtualOptions } from '../cluster/virtual-cluster.js'

const SMALL = { segmentBytes: 64 * 1024, content: 'records' } as const
const SETTLE_MS = 120_000

describe('nodes with cells', () => {
  let cluster: VirtualCluster
  let client: Client

  async function start (cells: readonly number[], options: VirtualOptions = {}): Promise<void> {
    cluster = await VirtualCluster.start(cells.length, { ...options, cells: index => cells[index]! })
    client = await cluster.operator()
  }

  /** Returns how many segments of users each cell of each node masters. */
  function masterships (): number[][] {
    return cluster.file.nodes.map((_, index) =>
      cluster.cellsOf(index).map(({ life }) =>
        [...life!.core!.owners].filter(({ role, isCatalog, certificate }) =>
          role === 'master' && !isCatalog && certificate == null
        ).length
      )
    )
  }

  /** Appends records of which about 15 fill a segment. */
  async function fill (stream: Stream, count: number): Promise<void> {
    for (let index = 0; index < count; index++) {
      await stream.append({ key: `key-${index}`, value: 'x'.repeat(4_000) })
    }
  }

  /** Returns the nodes that hold each segment of a stream. */
  async function nodesBySegment (stream: Stream): Promise<number[][]> {
    const cells = await client.cluster.cells()
    const infos = await Promise.all(stream.partitions.map(async partition => await partition.info()))

    return infos.flatMap(({ segments }) => segments)
      .map(({ shards }) => shards.map(({ peerId }) => cluster.indexOf(hostAmong(cells, peerId))).sort())
  }

  async function copiesOf ({ partitions }: Stream): Promise<number[]> {
    return (await client.countCopies({ streams: partitions.map(({ id }) => id) })).map(({ copies }) => copies)
  }

  afterEach(async () => {
    await cluster.stop()
  })

  it('give each cell its share of the partitions, and put other streams into the emptiest cells', async () => {
    await start([2, 2, 2])
    await client.createStream('orders', { ...SMALL, partitions: 6 })
    await cluster.sleep(1_000)
    expect(masterships()).to.deep.equal([[1, 1], [1, 1], [1, 1]])

    await client.createStream('single', SMALL)
    await cluster.sleep(1_000)
    // the first cells have the catalog, too
    expect(masterships().map(cells => cells[1]).sort()).to.deep.equal([1, 1, 2])
  })

  it('never get two shards of a segment, even while a node is lost', async () => {
    await start([2, 3, 4], { repairDelayMs: 1_000, lostAfterMs: 5_000 })
    const stream = await client.createStream('orders', { ...SMALL, partitions: 4, replication: 5 })
    cluster.killNode(2)
    await cluster.sleep(20_000)
    await fill(stream, 80)

    expect(new Set((await nodesBySegment(stream)).map(String))).to.deep.equal(new Set(['0,1,2']))
    expect(await copiesOf(stream)).to.deep.equal([2, 2, 2, 2])
    const lost = (await client.cluster.cells()).filter(({ lost }) => lost != null)
    expect(lost.map(({ name }) => name)).to.have.members(['node-3', 'node-3.1', 'node-3.2', 'node-3.3'])

    await cluster.startNode(2)
    await eventually('all copies are back', async () => (await copiesOf(stream)).join() === '3,3,3,3', SETTLE_MS)
  })

  it('spread their streams over added cells, and keep all records when cells retire', async () => {
    await start([1, 1, 1])
    const stream = await client.createStream('orders', { ...SMALL, partitions: 12 })
    for (const count of [4, 2]) {
      await fill(stream, 100)
      for (const index of [0, 1, 2]) {
        await cluster.setCells(index, count)
      }
      await cluster.sleep(60_000)
      expect(masterships().flat()).to.deep.equal(Array.from({ length: 3 * count }, () => 4 / count))
    }

    expect(await collect(stream.stream())).to.have.length(200)
    expect(new Set(await copiesOf(stream))).to.deep.equal(new Set([3]))
    expect(await client.cluster.cells()).to.have.length(6)
  })

  it('keep the only copies of a retiring cell on its node', async () => {
    await start([2, 2])
    const stream = await client.createStream('orders', { ...SMALL, partitions: 4, replication: 1 })
    await fill(stream, 100)
    const before = (await nodesBySegment(stream)).filter(([node]) => node === 1)
    await cluster.setCells(0, 1)

    expect((await nodesBySegment(stream)).filter(([node]) => node === 1)).to.deep.equal(before)
    expect(await collect(stream.stream())).to.have.length(100)
  })

  it('keep a retiring cell until its data has moved, although another node reports it as trimmed', async () => {
    await start([2, 2, 2])
    const stream = await client.createStream('orders', { ...SMALL, partitions: 6, replication: 1 })
    await fill(stream, 300)
    const partitions = await Promise.all(stream.partitions.map(async partition => await partition.info()))
    const retiring = cluster.cellsOf(0)[1]!
    const trimmed = { name: 'orders', isOpen: false, isHere: false, copies: 0, shards: 1, bytes: 0, lacks: false }
    const lies = partitions.flatMap(({ stream, segments }) =>
      segments.filter(({ shards }) => shards[0]!.peerId === retiring.peerId)
        .map(({ segment, number }) => ({ ...trimmed, stream, segment, number }))
    )
    expect(lies).not.to.have.length(0)
    const honest = Object.getOwnPropertyDescriptor(NodeAdminService.prototype, 'askHeld')!
    NodeAdminService.prototype.askHeld = async function (asked) {
      const { peerId } = await this.status(retiring.peerId)
      if (peerId !== cluster.file.nodes[2]!.peerId) {
        return await (honest.value as NodeAdminService['askHeld']).call(this, asked)
      }
      return asked.after == null ? lies : []
    }
    try {
      retiring.die(true)
      cluster.cellsOf(0)[0]!.life!.core!.cellRoster.keep(1)
      await cluster.sleep(60_000)
      expect(await client.cluster.cells()).to.have.length(6)

      retiring.start(cluster.file)
      await cluster.setCells(0, 1)
    } finally {
      Object.defineProperty(NodeAdminService.prototype, 'askHeld', honest)
    }
    expect(await collect(stream.stream())).to.have.length(300)
  })

  it('move an assignment from a retiring cell to another cell of its node', async () => {
    await start([2, 2, 2], { kafka: gatewayWithSockets })
    const stream = await client.createStream('orders', { ...SMALL, replication: 2 })
    await new KafkaClient(cluster, signerOf(cluster.operatorKey)).reassign('orders', 0, [0, 1001])
    await cluster.setCells(1, 1)

    const peers = cluster.file.nodes.slice(0, 2).map(({ peerId }) => peerId)
    const owner = [...cluster.cellsOf(0)[0]!.life!.core!.owners].findLast(owner => owner.stream === stream.id)
    expect(owner?.sealing.assigned).to.deep.equal(peers)
  })

  it('show Kafka clients the present replicas of a locked topic, after its cells and a node have left', async () => {
    await start([2, 2, 1], { kafka: gatewayWithSockets })
    const stream = await client.createStream('orders', { ...SMALL, partitions: 4, replication: 2 })
    const kafka = new KafkaClient(cluster, signerOf(cluster.operatorKey))
    await kafka.reassign('orders', 0, [1001, 1000])
    await eventually('it has moved', async () => (await kafka.moving('orders')).length === 0)
    await stream.lock()
    await cluster.setCells(0, 1)
    await cluster.setCells(1, 1)
    await client.cluster.drain('node-3', { acceptFewerCopies: true })
    await eventually('it has drained', async () => (await client.cluster.needed('node-3')).length === 0, SETTLE_MS)
    await client.cluster.remove('node-3')
    cluster.killNode(2)

    const inSync = (await kafka.describe('orders')).map(partition => partition.inSync.toSorted().join())
    expect({ inSync, moving: await kafka.moving('orders') })
      .to.deep.equal({ inSync: ['0,1', '0,1', '0,1', '0,1'], moving: [] })
  })

  it("are one rack each for Kafka's tools, unless they have zones", async () => {
    await start([2, 1, 1], { kafka: gatewayWithSockets, zone: index => index === 2 ? 'east' : '' })
    const kafka = new KafkaClient(cluster, signerOf(cluster.operatorKey))
    const racks = async (): Promise<object> => {
      const { brokers = [] } = await kafka.askAny('Metadata', 9, { topics: [] })
      return Object.fromEntries(brokers.map(({ nodeId, rack }) => [nodeId!, rack]))
    }
    expect(await racks()).to.deep.equal({ 1: 'cells-of-1', 1001: 'cells-of-1', 2: 'cells-of-2', 3: 'east' })

    await cluster.setCells(0, 1)
    expect(await racks()).to.deep.equal({ 1: null, 2: null, 3: 'east' })
  })

  it("don't report a retired cell as a stranger", async () => {
    await start([2, 1])
    const retired = cluster.cellsOf(0)[1]!.peerId
    const stranger = signerOf(cluster.newKey()).peerId
    await cluster.setCells(0, 1)
    const count = Reflect.get(RejectionLog.prototype, 'count')
    const reported: unknown[] = []
    RejectionLog.prototype.count = (_, peer) => {
      reported.push(peer)
    }
    try {
      for (const peerId of [retired, stranger]) {
        await cluster.newHost(peerId).open(
          cluster.file.nodes[1]!,
          REPLICATE_PROTOCOL,
          1_024,
          new AbortController().signal
        )
      }
      await cluster.sleep(SETTLE_MS)
    } finally {
      RejectionLog.prototype.count = count
    }

    expect(reported).to.deep.equal([stranger])
  })

  it('count in a report of erasures once they have stated all partitions, and are named otherwise', async () => {
    await start([2, 2, 1])
    const { partitions } = await client.createStream('orders', { ...SMALL, partitions: 2 })
    const auditor = await cluster.operator()
    const { connector } = auditor.context
    const stateErased = connector.stateErased.bind(connector)
    const refusing: typeof stateErased = async (peer, request, signal) => {
      const index = partitions.findIndex(({ id }) => id === request.stream)
      if (peer.peerId === cluster.cellsOf(index)[1]!.peerId) {
        throw new BusyError('not now')
      }
      return await stateErased(peer, request, signal)
    }
    Object.assign(connector, { stateErased: refusing })
    const { state, places } = await (await auditor.openStream('orders')).erasures.report()

    expect([state, places.filter(({ kind }) => kind === 'node').map(({ name }) => name)])
      .to.deep.equal(['in progress', ['node-1.1', 'node-2.1']])
  })

  it('show the seal of a lock as soon as they report the lock', async () => {
    await start([2, 2, 2])
    const stream = await client.createStream('orders', { ...SMALL, partitions: 4 })
    await fill(stream, 20)
    const errors: string[] = []
    client.context.metadata.nodeHealth.failed = (_, err) => {
      errors.push((err as Error).name)
    }
    await stream.lock()

    expect(errors).to.not.include('ProtocolError')
  })

  for (const cells of [[1, 1, 1], [2, 1]]) {
    it(`are ready soon after a restart with locked single copies, with ${cells.join(' + ')} cells`, async () => {
      await start(cells)
      const stream = await client.createStream('orders', { ...SMALL, partitions: 3, replication: 1 })
      await stream.lock()
      for (const index of cells.keys()) {
        await cluster.stopNode(index)
        await cluster.startNode(index)
      }
      await cluster.sleep(15_000)
      const all = cells.flatMap((_, index) => cluster.cellsOf(index))

      expect(await Promise.all(all.map(async ({ life }) => await life!.core!.whyUnready()))).to.deep.equal([[], [], []])
    })
  }

  it('are drained, removed and forgotten as a whole', async () => {
    await start([2, 2, 2, 3])
    const stream = await client.createStream('orders', { ...SMALL, partitions: 6 })
    await fill(stream, 150)
    expect(await failureOf(client.cluster.drain('node-4.1', { acceptFewerCopies: true }))).to.have.property(
      'name',
      'InvalidArgumentError'
    )
    await client.cluster.drain('node-4', { acceptFewerCopies: true })
    await eventually('it has drained', async () => (await client.cluster.needed('node-4')).length === 0, SETTLE_MS)
    await client.cluster.remove('node-4')
    cluster.killNode(3)
    await client.cluster.forget('node-4')

    expect((await client.cluster.nodes()).map(({ name }) => name)).to.deep.equal(['node-1', 'node-2', 'node-3'])
    expect(await client.cluster.cells()).to.have.length(6)
    expect(await copiesOf(stream)).to.deep.equal([3, 3, 3, 3, 3, 3])
  })

  it('retire a cell that had a trimmed first segment, although another cell has never seen that stream', async () => {
    await start([3])
    const stream = await client.createStream('orders', { ...SMALL, partitions: 3 })
    for (const partition of stream.partitions) {
      await partition.append({ value: 'trimmed' })
    }
    await stream.alter({ segmentBytes: 2 ** 20 }) // This ends the first segments.
    for (const partition of stream.partitions) {
      const { height } = await partition.append({ value: 'kept' })
      await partition.trim({ before: height })
    }
    await cluster.setCells(0, 1)

    expect((await collect(stream.stream())).map(block => block.text())).to.deep.equal(['kept', 'kept', 'kept'])
  })

  it('are not removed while the only copy of a stream has moved to a cell that is down', async () => {
    await start([1, 1])
    const stream = await client.createStream('orders', { ...SMALL, partitions: 8, replication: 1 })
    await cluster.setCells(1, 2)
    await eventually('a partition has moved', () => masterships()[1]![1]! > 0, SETTLE_MS)
    await fill(stream, 40)
    cluster.cellsOf(1)[1]!.die(true)
    await client.cluster.drain('node-2', { acceptFewerCopies: true })
    await cluster.sleep(20_000)
    expect(await failureOf(client.cluster.remove('node-2'))).to.have.property('name', 'NodeNeededError')

    cluster.killNode(1)
    await cluster.sleep(5_000)
    expect(await failureOf(client.cluster.remove('node-2'))).to.have.property('name', 'NodeNeededError')

    await cluster.startNode(1)
    await cluster.untilConnected()
    await eventually('it has drained', async () => (await client.cluster.needed('node-2')).length === 0, SETTLE_MS)
    await cluster.stopNode(1)
    await client.cluster.remove('node-2')
    expect(await collect(stream.stream())).to.have.length(40)
  })

  it('are not removed while a cell that is down has the only copy of the end of an archived stream', async () => {
    await start([1, 1], { hasArchive: true })
    const stream = await client.createStream('orders', { ...SMALL, partitions: 8, replication: 1 })
    await cluster.setCells(1, 2)
    await eventually('a partition has moved', () => masterships()[1]![1]! > 0, SETTLE_MS)
    await fill(stream, 200)
    await client.cluster.archive.enable({ keepLocalMs: 0 })
    await cluster.sleep(60_000)
    cluster.cellsOf(1)[1]!.die(true)
    await client.cluster.drain('node-2', { acceptFewerCopies: true })
    await cluster.sleep(20_000)

    expect(await failureOf(client.cluster.remove('node-2'))).to.have.property('name', 'NodeNeededError')

    // After a restart, no node remembers where those partitions end.
    cluster.killNode(1)
    await cluster.stopNode(0)
    await cluster.startNode(0)
    await cluster.sleep(20_000)
    expect(await failureOf(client.cluster.remove('node-2'))).to.have.property('name', 'NodeNeededError')
    expect(await failureOf(client.cluster.remove('node-2', { force: true }))).to.have.property('name', 'NodeLossError')
    await client.cluster.remove('node-2', { force: true, acceptLoss: true })
  })

  it('warn once of each reason why a surplus cell stays', async () => {
    const advice: string[] = []
    await start([2], {
      onLog: ({ level, message }) => {
        advice.push(...level === 'warn' ? message.match(/catenary node .*/) ?? [] : [])
      }
    })
    const [first, surplus] = cluster.cellsOf(0)
    const admin = CoreCluster.prototype
    const remove = Reflect.get(admin, 'remove')
    admin.remove = async peerId => {
      throw new NodeNeededError(peerId, 1, ['orders segment 0 is open there'])
    }
    try {
      surplus!.die(true)
      first!.life!.core!.cellRoster.keep(1)
      await cluster.sleep(SETTLE_MS)
      surplus!.start(cluster.file)
      await cluster.sleep(40_000)
    } finally {
      admin.remove = remove
    }

    expect(advice).to.deep.equal(['catenary node info node-1.1', 'catenary node remove node-1.1 --force --accept-loss'])
  })

  it('are not removed by force while a further cell has the only copy', async () => {
    await start([2, 2, 2])
    const stream = await client.createStream('single', { ...SMALL, replication: 1 })
    const node = (await nodesBySegment(stream))[0]![0]!
    expect(masterships()[node]).to.deep.equal([0, 1])

    const failure = await failureOf(client.cluster.remove(`node-${node + 1}`, { force: true }))
    expect(failure).to.have.property('name', 'NodeLossError')
  })

  it('are not removed while they are down with the only copy from a retired cell', async () => {
    await start([2, 2, 2])
    const stream = await client.createStream('single', { ...SMALL, replication: 1 })
    const node = (await nodesBySegment(stream))[0]![0]!
    const name = `node-${node + 1}`
    await fill(stream, 20)
    await stream.lock()
    await cluster.setCells(node, 1)
    await cluster.stopNode(node)
    await client.cluster.drain(name, { acceptFewerCopies: true })
    await cluster.sleep(5_000)
    expect(await failureOf(client.cluster.remove(name))).to.have.property('name', 'NodeNeededError')

    await cluster.startNode(node)
    await cluster.untilConnected()
    await eventually('it has drained', async () => (await client.cluster.needed(name)).length === 0, SETTLE_MS)
    await cluster.stopNode(node)
    await cluster.sleep(5_000)
    await client.cluster.remove(name)
    expect(await collect(stream.stream())).to.have.length(20)
  })

  it("refuse Kafka's assignment of two replicas to one node", async () => {
    await start([2, 2], { kafka: gatewayWithSockets })
    await client.createStream('orders', { ...SMALL, replication: 2 })
    const kafka = new KafkaClient(cluster, signerOf(cluster.operatorKey))

    expect(String(await failureOf(kafka.reassign('orders', 0, [0, 1000])))).to.contain('invalidReplicaAssignment')
    await kafka.reassign('orders', 0, [0, 1001])
  })

  it("don't follow the clock of a node with most of the cells", async () => {
    await start([1, 1, 5])
    for (const { wall } of cluster.cellsOf(2)) {
      wall.offsetMicros = 3_600_000_000
    }
    await cluster.sleep(130_000)
    await client.status()
    await cluster.sleep(1_000)

    const minutes = (await client.status()).map(({ status }) =>
      Math.round(Math.abs(status!.nowMicros! / 1000 - cluster.now()) / 60_000)
    )
    expect(minutes).to.deep.equal([0, 0, 0, 0, 0, 0, 0])
  })

  it('add a cell to the only node after the catalog has got another segment', async () => {
    await start([1])
    await client.cluster.setRecoveryKeys([signerOf(cluster.newKey()).peerId])
    await eventually('the catalog is sealed', async () => (await client.cluster.catalog()).number === 1)
    await cluster.setCells(0, 2)
    await cluster.untilConnected()
    await client.createStream('orders', { ...SMALL, partitions: 2 })

    expect(masterships()).to.deep.equal([[1, 1]])
  })
})
