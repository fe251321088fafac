/** One cluster begins at level 1, at which this build runs no nodes, and is raised. The tests depend on their order. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { createNode } from '../../src/api/node/create-node.js'
import { LEVEL_MAX } from '../../src/base/level.js'
import { VERSION } from '../../src/base/version.js'
import { backup } from '../../src/features/backup/index.js'
import { joinCluster } from '../../src/node/start/join.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { restoreFully } from '../cluster/stream-shapes.js'
import { allowingLevel1, raiseToLevel2 } from '../upgrade/level-1.js'
import type { Node } from '../../src/api/node/create-node.js'
import type { Client } from '../../src/api/surface.js'

const TOO_NEW = {
  name: 'UpgradeNeededError',
  message:
    `This cluster has level 1, and Catenary ${VERSION} supports levels 2 to ${LEVEL_MAX}. Reach level 2 first: install Catenary 0.3.0 on all nodes, run catenary cluster upgrade, and then install this version. No data was changed.`
}

async function untilReady ({ http }: Node): Promise<void> {
  await eventually('the node is ready', async () => (await fetch(`${http}/readyz`)).ok)
}

async function ordersOf (client: Client): Promise<string[]> {
  const blocks = await collect((await client.openStream('orders')).stream({ fresh: true }))

  return blocks.map(block => block.text())
}

/** Resolves with a node's level once the node is ready. */
async function levelOfNode (node: Node): Promise<number> {
  await untilReady(node)
  await using client = node.client()

  return (await client.status()).find(({ peerId }) => peerId === node.peerId)!.status!.level
}

describe('a cluster that begins at level 1', () => {
  let folder: string
  let cluster: LocalCluster
  let operator: Client
  const cleanUps: Array<() => Promise<void>> = []

  async function joinNode (name: string, ticketGiver: Client): Promise<Node> {
    const data = join(folder, name)
    const file = await joinCluster(data, await ticketGiver.cluster.ticket())
    const node = await createNode({ cluster: file, data, http: '0' })
    cleanUps.push(async () => await node.stop())

    return node
  }

  async function restoreFrom (name: string): Promise<Client> {
    const keyFile = join(cluster.dir, OPERATOR_KEY_FILE)
    const restored = await LocalCluster.restore(join(folder, name), 1, { keyFile })
    cleanUps.push(async () => await restored.stop())
    const client = await restored.operator()
    await restoreFully(client, join(folder, name))

    return client
  }

  async function cleanUp (): Promise<void> {
    for (const stop of cleanUps.splice(0).reverse()) {
      await stop()
    }
  }

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-first-level-'))
    await allowingLevel1(async () => {
      cluster = await LocalCluster.start(3, { level: 1, http: '0' })
      operator = await cluster.operator()
      const orders = await operator.createStream('orders')
      await orders.append('first', { ack: 'all' })
      await Promise.all([0, 1, 2].map(async index => await untilReady(cluster.node(index))))
    })
  })
  afterEach(cleanUp)
  after(async () => {
    await cluster?.stop()
    await rm(folder, { recursive: true })
  })

  describe('and still has that level', () => {
    it('refuses a node of this build, whose directory then works as before', async () => {
      await cluster.stopNode(2)

      expect(await failureOf(cluster.startNode(2))).to.include(TOO_NEW)
      await allowingLevel1(async () => await untilReady(await cluster.startNode(2)))
      await (await operator.openStream('orders')).append('second', { ack: 'all' })
    })

    it('admits no node of this build', async () => {
      expect(await failureOf(joinNode('refused', operator))).to.include(TOO_NEW)
      expect(await operator.cluster.nodes()).to.have.length(3)
    })

    it("refuses a client's lock with the remedy, and leaves all partitions writable", async () => {
      const stream = await operator.createStream('halves', { partitions: 2 })

      expect(await failureOf(stream.lock())).to.include({
        name: 'UpgradeNeededError',
        message:
          'Command.lockOrdered needs level 2, and the cluster has level 1. Upgrade all nodes, and run catenary cluster upgrade'
      })
      await Promise.all([0, 1].map(async partition => await stream.append('open', { partition })))
    })

    it('can be backed up', async () => {
      await backup(operator, join(folder, 'of-level-1'))
    })
  })

  describe('and was raised', () => {
    before(async () => {
      await cluster.stopNode(2)
      await raiseToLevel2(operator)
    })

    it('tells a node that was down meanwhile to wait for another node, if none answers', async () => {
      await cluster.stopNode(0)
      await cluster.stopNode(1)

      expect(await failureOf(cluster.startNode(2))).to.include({
        name: TOO_NEW.name,
        message:
          `${TOO_NEW.message} If the level was raised while this node was down, start it again when another node is running: node-1, node-2 didn't answer.`
      })
    })

    it('starts that node together with the others', async () => {
      const nodes = await Promise.all([2, 1, 0].map(async index => await cluster.startNode(index)))

      expect(await Promise.all(nodes.map(levelOfNode))).to.deep.equal([2, 2, 2])
      await (await operator.openStream('orders')).append('third', { ack: 'all' })
    })

    it('lets a new node replay its catalog', async () => {
      expect(await levelOfNode(await joinNode('new', operator))).to.equal(2)
    })

    it('is restored at the level of its backup', async () => {
      await backup(operator, join(folder, 'of-level-2'))
      await Promise.all([0, 1, 2].map(async index => await cluster.stopNode(index)))
      const client = await restoreFrom('of-level-2')

      expect((await client.cluster.version()).level).to.equal(2)
      expect(await ordersOf(client)).to.deep.equal(['first', 'second', 'third'])
    })
  })

  describe('and is restored from a backup of that level', () => {
    it('has the highest level, also on a node that joins, and after another backup and restore', async () => {
      const client = await restoreFrom('of-level-1')
      expect((await client.cluster.version()).level).to.equal(LEVEL_MAX)
      expect(await levelOfNode(await joinNode('joined', client))).to.equal(LEVEL_MAX)
      await (await client.openStream('orders')).append('restored')
      await backup(client, join(folder, 'of-level-1'))
      await cleanUp()
      const again = await restoreFrom('of-level-1')

      expect((await again.cluster.version()).level).to.equal(LEVEL_MAX)
      expect(await ordersOf(again)).to.deep.equal(['first', 'second', 'restored'])
    })
  })
})
