import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { connect } from '../../src/api/connect.js'
import {
  InvalidArgumentError,
  NodeLossError,
  NodeNeededError,
  NotAllowedError,
  StreamUnavailableError,
  WrongDirectoryError
} from '../../src/base/errors.js'
import { readStatement } from '../../src/chain/index.js'
import { readTicket } from '../../src/client/admin/ticket.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { createNode } from '../../src/api/node/create-node.js'
import { foundCluster, joinCluster } from '../../src/node/start/join.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { eventually } from '../cluster/eventually.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { NodeStatus } from '../../src/protocols/admin/service.js'
import type { Node } from '../../src/api/node/create-node.js'

const SEGMENT_BYTES = 64 * 1024

describe('a cluster that grows and shrinks', () => {
  let root: string
  let operator: Client
  /** the name of the stream whose only node fails permanently */
  let lostStream: string
  const nodes: Node[] = []
  const startAgain = new Map<Node, () => Promise<Node>>()
  const folder = (index: number): string => join(root, `node-${index}`)

  async function start (index: number, join?: string): Promise<Node> {
    const cluster = join == null ? await foundCluster(folder(index)) : await joinCluster(folder(index), join)
    const again = async (): Promise<Node> => await createNode({ cluster, data: folder(index), repairDelayMs: 2_000 })
    const node = await again()
    nodes.push(node)
    startAgain.set(node, again)

    return node
  }

  async function statusOf (index: number): Promise<NodeStatus> {
    return await eventually(
      `node ${index + 1} reports its status`,
      async () => (await operator.status()).find(({ peerId }) => peerId === nodes[index]!.peerId)?.status
    )
  }

  /** how many nodes have an open shard of the stream's newest segment */
  async function shardsOf (name: string): Promise<number> {
    const open = (await operator.status()).flatMap(({ status }) => status?.shards ?? []).filter(shard =>
      shard.name === name && shard.state === 'opened'
    )
    const newest = Math.max(...open.map(({ number }) => number))

    return open.filter(({ number }) => number === newest).length
  }

  const onlyAt = async (node: Node): Promise<Stream> =>
    await eventually('a stream is on that node alone', async () => {
      const stream = await operator.createStream(`only-${Math.random()}`, {
        content: 'bytes',
        replication: 1,
        segmentBytes: SEGMENT_BYTES
      })
      return (await stream.info()).segments[0]!.shards[0]!.peerId === node.peerId ? stream : undefined
    })

  const failure = async (work: Promise<unknown>): Promise<unknown> =>
    await work.then(() => undefined, (err: unknown) => err)

  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-joining-'))
    const first = await start(0)
    operator = await connect({ peers: first.addresses, privateKey: await loadKey(join(folder(0), OPERATOR_KEY_FILE)) })
  })

  after(async () => {
    await operator.close()
    await Promise.all(nodes.map(async node => {
      await node.stop()
    }))
    await rm(root, { recursive: true, force: true })
  })

  it('admits nodes by a ticket, and copies segments with too few copies to them', async () => {
    const stream = await operator.createStream('orders', {
      content: 'bytes',
      replication: 3,
      segmentBytes: SEGMENT_BYTES
    })
    for (let number = 0; number < 100; number++) {
      await stream.append(Buffer.alloc(1000, number))
    }
    const ticket = await operator.cluster.ticket({ uses: 2 })
    await start(1, ticket)
    await start(2, ticket)

    expect(await failure(joinCluster(folder(3), ticket))).to.be.instanceOf(InvalidArgumentError).with.property(
      'message'
    ).that.includes('already used')
    const withdrawn = await operator.cluster.ticket()
    expect((await operator.cluster.tickets()).map(({ key, uses, by }) => ({ key, uses, by }))).to.deep.equal([{
      key: readTicket(withdrawn).signer.peerId,
      uses: 1,
      by: operator.peerId
    }])
    await operator.cluster.withdraw(withdrawn)
    await eventually('no ticket is left', async () => (await operator.cluster.tickets()).length === 0)
    expect(await failure(joinCluster(folder(3), withdrawn))).to.be.instanceOf(InvalidArgumentError)
    expect(await failure(joinCluster(folder(3), ticket.slice(0, -9)))).to.be.instanceOf(InvalidArgumentError).with
      .property('message').that.includes('incomplete')
    expect(await failure(foundCluster(folder(1)))).to.be.instanceOf(WrongDirectoryError)
    expect((await operator.cluster.nodes()).map(({ peerId }) => peerId)).to.have.members(
      nodes.map(({ peerId }) => peerId)
    )
    await eventually(
      'the newcomers have what was sealed before them',
      async () => (await statusOf(1)).sealed > 0 && (await statusOf(2)).sealed > 0,
      90_000
    )
    await eventually('the stream has three shards', async () => await shardsOf('orders') === 3)
    await eventually('the catalog has three shards', async () => await shardsOf('catalog') === 3)
  })

  it('lists what is lost with a permanently failed node', async () => {
    const [, , lost] = nodes
    const only = await onlyAt(lost!)
    lostStream = only.name
    await only.append('nowhere else')
    await lost!.stop()

    const refused = await failure(operator.cluster.remove(lost!.peerId, { force: true }))
    expect(refused).to.be.instanceOf(NodeLossError).with.property('message').that.includes(
      `${only.name} segment 0 is open there`
    )
  })

  it('replaces a permanently failed node with another one', async () => {
    const [, , lost] = nodes
    const ticket = await operator.cluster.ticket()
    // the catalog has moved onto more nodes since
    expect(readTicket(ticket).checkpoint?.number).to.be.above(0)
    const catalog = await operator.cluster.catalog()
    expect(catalog.number).to.be.at.least(readTicket(ticket).checkpoint!.number)
    const stranger = await connect({ peers: nodes[0]!.addresses })
    expect(await failure(stranger.cluster.ticket())).to.be.instanceOf(NotAllowedError)
    await stranger.close()
    const misled = await connect({
      peers: nodes[0]!.addresses,
      privateKey: await loadKey(join(folder(0), OPERATOR_KEY_FILE)),
      deadlineMs: 2_000,
      catalog: { ...catalog, segment: catalog.cluster }
    })
    expect(await failure(misled.cluster.ticket())).to.be.instanceOf(StreamUnavailableError).with.property('message')
      .that.includes(`is known to be ${catalog.cluster}`)
    await misled.close()
    expect((await operator.cluster.nodes()).map(({ peerId }) => peerId)).to.have.members(
      nodes.map(({ peerId }) => peerId)
    )

    await start(3, ticket)
    await operator.cluster.remove(lost!.peerId, { force: true, acceptLoss: true })
    // A stream without a copy would prevent every later removal.
    await operator.removeStream(lostStream, { graceMs: 0 })
    nodes.splice(nodes.indexOf(lost!), 1)
    expect((await operator.cluster.nodes()).map(({ peerId }) => peerId)).to.have.members(
      nodes.map(({ peerId }) => peerId)
    )
    const late = await startAgain.get(lost!)!()
    await late.removed // it was away then, and no node admits it now
    await late.stop()
    await eventually(
      'what was sealed is whole again',
      async () => (await statusOf(2)).sealed >= (await statusOf(1)).sealed,
      90_000
    )
    await eventually('the stream has three shards again', async () => await shardsOf('orders') === 3)
  })

  it('removes a node once all its segments are on other nodes, and not earlier', async () => {
    const stream = await operator.openStream('orders')
    const [first] = nodes
    const only = await onlyAt(first!)
    for (let number = 0; number < 150; number++) {
      await only.append(Buffer.alloc(1000, number))
    }
    expect(await failure(operator.cluster.remove(first!.peerId))).to.be.instanceOf(InvalidArgumentError).with.property(
      'message'
    ).that.includes('is not draining')
    await operator.cluster.drain(first!.peerId, { acceptFewerCopies: true })
    expect(await failure(operator.cluster.remove(first!.peerId))).to.be.instanceOf(NodeNeededError)
    for (let number = 100; number < 150; number++) {
      await stream.append(Buffer.alloc(1000, number))
    }
    await eventually(
      'no segment needs the node',
      async () => (await operator.cluster.needed(first!.peerId)).length === 0,
      90_000
    )
    const { statements, segments } = await operator.cluster.holdings(first!.peerId)
    expect(segments).to.be.above(2)
    for (const { statement, bytes } of statements) {
      expect(await readStatement(bytes, statement, verifySignature)).to.deep.equal(statement)
    }
    expect([...new Set(statements.map(({ statement }) => statement.peerId))]).to.have.members(
      nodes.slice(1).map(({ peerId }) => peerId)
    )
    await operator.cluster.remove(first!.peerId)
    await first!.removed
    await first!.stop()

    const numbersIn = async (stream: Stream): Promise<number[]> => {
      const read: number[] = []
      for await (const { data } of stream.stream({ from: 'start' })) {
        read.push(data[0]!)
      }
      return read
    }
    const all = Array.from({ length: 150 }, (_, number) => number)
    expect(await numbersIn(stream)).to.deep.equal(all)
    await stream.append('still there')

    // a client that knows one node learns from it where the rest is, though none of the first shards is left
    const newest = (await only.info()).segments.at(-1)!
    for (const { addresses } of nodes.slice(1)) {
      const client = await connect({
        peers: addresses,
        privateKey: await loadKey(join(folder(0), OPERATOR_KEY_FILE))
      })
      const found = await client.openStream(only.name)
      const { segments, master } = await found.info()
      expect({ number: segments.at(-1)!.number, master: master?.peerId }).to.deep.equal({
        number: newest.number,
        master: newest.shards[0]!.peerId
      })
      expect(await numbersIn(found)).to.deep.equal(all)
      await client.close()
    }
  })
})
