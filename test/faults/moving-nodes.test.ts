import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { ClusterUnavailableError } from '../../src/base/errors.js'
import { connect } from '../../src/api/connect.js'
import { initCluster, nodeFolder } from '../../src/node/start/cluster-file.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { createNode } from '../../src/api/node/create-node.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import type { Client } from '../../src/api/surface.js'
import type { ClusterFile } from '../../src/node/start/cluster-file.js'
import type { Node } from '../../src/api/node/create-node.js'

describe('a client that knows one address without a peer id', () => {
  let root: string
  let cluster: ClusterFile
  let client: Client
  /** the client knows the first one */
  let ports: number[]
  const nodes = new Set<Node>()
  const at = (index: number): string[] => [`/ip4/127.0.0.1/tcp/${ports[index]}`]

  async function start (index: number, port: number, file = cluster, folder = root): Promise<Node> {
    const node = await createNode({ cluster: file, data: nodeFolder(folder, index), listen: at(port) })
    nodes.add(node)

    return node
  }

  async function stopAll (): Promise<void> {
    await Promise.all([...nodes].map(async node => {
      await node.stop()
    }))
    nodes.clear()
  }

  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-moving-nodes-'))
    ports = await freePorts(4)
    cluster = await initCluster(root, { nodes: 3, listen: at, open: true })
  })

  after(async () => {
    await client.close()
    await stopAll()
    await rm(root, { recursive: true, force: true })
  })

  it('learns the new address of a node without making any call', async () => {
    const [first, , third] = await Promise.all([0, 1, 2].map(async index => await start(index, index)))
    const own = first!.client()
    await own.createStream('orders', { content: 'bytes' })
    await own.close()
    client = await connect({ peers: `127.0.0.1:${ports[0]}`, deadlineMs: 5_000 })
    await third!.stop()
    const { peerId, addresses } = await start(2, 3)

    await eventually(
      'it knows the address',
      () => client.peers.find(peer => peer.peerId === peerId)?.addresses[0] === addresses[0]
    )
  })

  it('does not accept a node of another cluster at that address', async () => {
    await stopAll()
    const folder = join(root, 'other')
    const { peerId } = await start(0, 0, await initCluster(folder, { nodes: 1, listen: at, open: true }), folder)

    expect(await failureOf(client.cluster.nodes())).to.be.instanceOf(ClusterUnavailableError)
    expect(client.peers.map(peer => peer.peerId)).to.not.include(peerId)
  })

  it('accepts another node of its cluster there, after all have moved', async () => {
    await stopAll()
    const { peerId } = await start(1, 0)

    await eventually(
      'that node answers',
      async () => (await client.status()).some(({ status }) => status?.peerId === peerId)
    )
  })
})
