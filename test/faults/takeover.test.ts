import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { connect } from '../../src/api/connect.js'
import { readClusterFile } from '../../src/node/start/cluster-file.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { foundCluster, joinCluster } from '../../src/node/start/join.js'
import { createNode } from '../../src/api/node/create-node.js'
import { eventually } from '../cluster/eventually.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { JoinOptions } from '../../src/node/start/join.js'
import type { LogLine } from '../../src/observe/log-lines.js'
import type { Node } from '../../src/api/node/create-node.js'

const BLOCKS = 20

describe('a node that joins under the name of a member', () => {
  let root: string
  let client: Client
  let ticket: string
  let ports: number[]
  /** the running nodes, by their data directories */
  const nodes = new Map<string, Node>()
  const log: LogLine[] = []
  const onLog = (line: LogLine): void => {
    log.push(line)
  }

  async function start (folder: string, name?: string): Promise<Node> {
    const data = join(root, folder)
    const cluster = await readClusterFile(join(data, 'cluster.json'))
    nodes.set(folder, await createNode({ cluster, data, name, metrics: '0', onLog }))

    return nodes.get(folder)!
  }

  async function add (folder: string, options: JoinOptions): Promise<Node> {
    await joinCluster(join(root, folder), ticket, { onLog, ...options })

    return await start(folder, options.name)
  }

  async function stop (folder: string): Promise<void> {
    await nodes.get(folder)!.stop()
    nodes.delete(folder)
  }

  const probe = async (folder: string, path: string): Promise<string> =>
    await (await fetch(`${nodes.get(folder)!.metrics}${path}`)).text()
  const ready = async (folder: string): Promise<void> => {
    await eventually(`${folder} is ready`, async () => await probe(folder, '/readyz') === 'ok\n')
  }
  const listed = async (): Promise<string[]> =>
    (await client.cluster.nodes()).map(({ number, name, zone = '-' }) => `${number} ${name} ${zone}`).sort()
  const count = async (stream: Stream, node?: string): Promise<number> => {
    const heights: number[] = []
    for await (const { height } of stream.stream({ node })) {
      heights.push(height)
    }
    return heights.length
  }
  const at = (index: number): string[] => [`/ip4/127.0.0.1/tcp/${ports[index]}`]

  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-takeover-'))
    ports = await freePorts(3)
    await foundCluster(join(root, 'ann'), { name: 'ann', listen: at(0) })
    const { addresses } = await start('ann')
    client = await connect({ peers: addresses, keyFile: join(root, 'ann', 'operator.key') })
    ticket = await client.cluster.ticket({ uses: 9 })
    await add('bob', { name: 'bob', zone: 'left', listen: at(1) })
    await add('eve', { listen: at(2) })
    const orders = await client.createStream('orders', { content: 'bytes', segmentBytes: 65536, batchBytesMax: 8192 })
    for (let block = 0; block < BLOCKS; block++) {
      await orders.append(new Uint8Array(7000))
    }
  })

  after(async () => {
    await client.close()
    await Promise.all([...nodes.keys()].map(stop))
    await rm(root, { recursive: true, force: true })
  })

  it('is refused while that member runs', async () => {
    const giveUp = new AbortController()
    const joining = add('twin', { name: 'bob', signal: giveUp.signal }).catch((err: unknown) => err)
    const refusal = `The name bob belongs to ${nodes.get('bob')!.peerId}, which is running`
    await eventually('it logs why', () => log.some(({ message }) => message.includes(refusal)))
    giveUp.abort()

    expect(await joining).to.equal(giveUp.signal.reason)
    expect(await listed()).to.deep.equal(['1 ann -', '2 bob left', '3 node-3 -'])
  })

  it('takes over its copies, number and zone, and is ready only when it has removed it', async () => {
    await eventually('bob can stop', async () => (await client.cluster.stopObstacles('bob')).length === 0)
    const lost = nodes.get('bob')!.peerId
    expect(await probe('eve', '/can-stop')).to.equal(
      `node bob (${lost}) is about to stop, and only one node may stop at a time\n`
    )
    await stop('bob')
    const { peerId } = await add('new bob', { name: 'bob' })
    await ready('new bob')

    expect(await listed()).to.deep.equal(['1 ann -', '2 bob left', '3 node-3 -'])
    expect(await count(await client.openStream('orders'), peerId)).to.equal(BLOCKS)
    await eventually('no sealed segment is listed on the removed node', async () => {
      const { segments } = await (await client.openStream('orders')).info()
      return segments.every(({ shards }) => shards.length <= 3 && shards.every(shard => shard.peerId !== lost))
    })
    await client.cluster.forget('bob')
    await eventually(
      'its log has the names',
      () =>
        log.some(({ node, message }) =>
          node === 'bob' && message.startsWith('took over from') && message.includes(lost)
        )
    )
    await eventually('the next one can stop', async () => await probe('eve', '/can-stop') === 'ok\n')
  })

  it('stays unready if only that member had some data, which it keeps, with its name, when it returns', async () => {
    const single = await client.createStream('single', { content: 'bytes', replication: 1 })
    await single.append('the only copy')
    const holder = (await single.info()).master!.peerId
    const [folder] = [...nodes].find(([, { peerId }]) => peerId === holder)!
    const name = client.cluster.nameOf(holder)!
    const members = await listed()
    ticket = await client.cluster.ticket()
    await stop(folder)
    await add('successor', { name, zone: 'right' })
    await eventually(
      'it names the data and the remedy',
      async () =>
        (await probe('successor', '/readyz')).includes(
          `taking over from ${name}-replaced (${holder}): single segment 0 is open there. If only that node`
        )
    )

    // otherwise the member may hand its data over, and be removed, before it has cancelled the takeover
    await stop('successor')
    await start(folder)
    await eventually('the takeover is cancelled', async () => (await listed()).includes(`4 ${name}-2 right`))
    await start('successor')
    await ready('successor')
    expect(await listed()).to.deep.equal([...members, `4 ${name}-2 right`])
    expect(client.cluster.nameOf(holder)).to.equal(name)
    expect(await count(single)).to.equal(1)
  })

  it('can be given another name at a later start', async () => {
    await stop('successor')
    await start('successor', 'joe')
    await eventually('it has that name', async () => (await listed()).includes('4 joe right'))
  })
})
