import { once } from 'node:events'
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { LEVEL_MAX } from '../../src/base/level.js'
import { streamIdOf } from '../../src/chain/index.js'
import {
  announcedAddresses,
  CLUSTER_FILE,
  clusterOf,
  initCluster,
  listenAddresses,
  nodeFolder,
  readClusterFile
} from '../../src/node/start/cluster-file.js'
import { KEY_FILE, loadKey, makeKey, OPERATOR_KEY_FILE, peerIdOf } from '../../src/transport/keys.js'
import { openNodeFolder } from '../../src/node/start/node-folder.js'
import { foundCluster } from '../../src/node/start/join.js'
import { needs } from '../needs.js'
import type { AddressInfo } from 'node:net'

async function failure (work: Promise<unknown>): Promise<Error> {
  return await work.then(() => {
    throw new Error('it went well')
  }, (err: unknown) => err as Error)
}

describe('the file of a cluster', () => {
  let root: string
  let file: string

  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-cluster-'))
    file = join(root, CLUSTER_FILE)
    await initCluster(root, { nodes: 4, zone: index => `zone-${index % 2}` })
  })

  after(async () => {
    await rm(root, { recursive: true, force: true })
  })

  /** What is refused of a cluster file after a change. */
  async function refusal (
    change: (json: Record<string, unknown> & { nodes: Array<Record<string, unknown>> }) => void
  ): Promise<string> {
    const json = JSON.parse(await readFile(file, 'utf8')) as Parameters<typeof change>[0]
    change(json)
    const changed = join(root, 'changed.json')
    await writeFile(changed, JSON.stringify(json))
    const err = await failure(readClusterFile(changed))
    expect(err).to.have.property('name', 'InvalidArgumentError')

    return err.message
  }

  it('can be read again without changes', async () => {
    const other = await mkdtemp(join(tmpdir(), 'catenary-cluster-'))
    const made = await initCluster(other, { nodes: 2, createdAt: 1_234_567 })
    const read = await readClusterFile(join(other, CLUSTER_FILE))
    await rm(other, { recursive: true, force: true })

    expect(read.nodes).to.deep.equal(made.nodes)
    expect(read.cluster).to.equal(made.cluster)
    expect(read.genesis.createdAt).to.equal(1_234_567)
  })

  it("contains the catalog's genesis, whose hash is the id", async () => {
    const { cluster, genesisBytes, genesis, nodes } = await readClusterFile(file)
    const { descriptor } = genesis

    expect(cluster).to.equal(streamIdOf(genesisBytes))
    expect(descriptor.settings).to.include({ name: 'catalog', replication: 3, segmentBytes: 1024 * 1024 })
    expect(descriptor.settings.writers).to.deep.equal(nodes.map(node => node.peerId))
    expect(descriptor.settings).to.deep.include({ admins: [], readers: [] })
    expect(descriptor.shards).to.deep.equal(
      nodes.slice(0, 3).map(({ peerId, incarnation, zone }) => ({ peerId, incarnation, zone }))
    )
    expect(genesis.creator).to.equal(nodes[0]?.peerId)
  })

  it('comes with an operator key that only its owner can read, and gives no other key access', async function () {
    needs(this, 'file modes')
    const { genesis } = await readClusterFile(file)
    const key = join(root, OPERATOR_KEY_FILE)

    expect(genesis.founding).to.deep.equal({ operators: [peerIdOf(await loadKey(key))], open: false, level: LEVEL_MAX })
    expect((await stat(key)).mode & 0o777).to.equal(0o600)
  })

  it("leaves no operator's key in the directory of a node that other machines can reach", async () => {
    const other = await mkdtemp(join(tmpdir(), 'catenary-cluster-'))
    const operator = peerIdOf(await makeKey(join(other, 'mine.key')))
    const node = join(other, 'node')
    expect(await failure(foundCluster(node, { listen: ['/ip4/0.0.0.0/tcp/4001'] }))).to.have.property('message')
      .that.contains('needs --operator')

    const { genesis } = await foundCluster(node, { operator })
    expect(genesis.founding!.operators).to.deep.equal([operator])
    expect(await readdir(node)).not.to.include(OPERATOR_KEY_FILE)
    await rm(other, { recursive: true })
  })

  it('is not created where an operator key exists, which stays unchanged', async () => {
    for (const make of [
      async (dir: string) => await initCluster(dir, { nodes: 1 }),
      async (dir: string) => await foundCluster(dir)
    ]) {
      const other = await mkdtemp(join(tmpdir(), 'catenary-cluster-'))
      await writeFile(join(other, OPERATOR_KEY_FILE), 'of another cluster')

      expect(await failure(make(other))).to.have.property('name', 'WrongDirectoryError')
      expect(await readdir(other)).to.deep.equal([OPERATOR_KEY_FILE])
      expect(await readFile(join(other, OPERATOR_KEY_FILE), 'utf8')).to.equal('of another cluster')
      await rm(other, { recursive: true })
    }
  })

  it('is not created with a port that is in use', async () => {
    const other = await mkdtemp(join(tmpdir(), 'catenary-cluster-'))
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo

    expect(await failure(foundCluster(other, { listen: [`/ip4/127.0.0.1/tcp/${port}`] }))).to.have.property('message')
      .that.contains('its port is taken')
    expect(await readdir(other)).to.deep.equal([])
    server.close()
    await rm(other, { recursive: true })
  })

  it('is not created with an address that no other node could reach', async () => {
    const other = await mkdtemp(join(tmpdir(), 'catenary-cluster-'))

    expect(await failure(foundCluster(other, { listen: ['/ip4/127.0.0.1/udp/4001'] }))).to.have.property('message').that
      .contains('listen[0] is "/ip4/127.0.0.1/udp/4001", not a multiaddr with a TCP port')
    expect(await readdir(other)).to.deep.equal([])
    await rm(other, { recursive: true })
  })

  it('gives each node its own port', async () => {
    const { nodes } = await readClusterFile(file)
    const listen = nodes.flatMap(listenAddresses)

    expect(new Set(listen).size).to.equal(4)
    listen.forEach(address => {
      expect(address).to.match(/^\/ip4\/127\.0\.0\.1\/tcp\/\d+$/)
    })
    expect(nodes[1]?.addresses).to.deep.equal([`${listen[1]}/p2p/${nodes[1]?.peerId}`])
  })

  it('lets nodes with host names listen on all interfaces and announce the names', async () => {
    const [node] = (await readClusterFile(file)).nodes
    const addresses = [
      '/dns/a.example/tcp/4001',
      '/dns4/a.example/tcp/4002',
      '/dns6/a.example/tcp/4003',
      '/ip4/10.0.0.1/tcp/4004'
    ].map(address => `${address}/p2p/${node!.peerId}`)
    const listen = listenAddresses({ ...node!, addresses })

    expect(listen).to.deep.equal([
      '/ip4/0.0.0.0/tcp/4001',
      '/ip4/0.0.0.0/tcp/4002',
      '/ip6/::/tcp/4003',
      '/ip4/10.0.0.1/tcp/4004'
    ])
    expect(announcedAddresses({ ...node!, addresses }, listen)).to.deep.equal(addresses)
    expect(announcedAddresses(node!, listenAddresses(node!)), 'its own are what it listens on').to.deep.equal([])
  })

  it('may omit the zones', async () => {
    const json = JSON.parse(await readFile(file, 'utf8')) as { nodes: Array<{ zone?: string }> }
    json.nodes.forEach(node => {
      delete node.zone
    })
    const without = join(root, 'without.json')
    await writeFile(without, JSON.stringify(json))

    expect((await readClusterFile(without)).nodes.map(node => node.zone)).to.deep.equal(['', '', '', ''])
  })

  it('contains no private key', async () => {
    const text = await readFile(file, 'utf8')
    const key = await readFile(join(nodeFolder(root, 0), 'key'))

    expect(text).not.to.contain(key.subarray(4, 36).toString('base64').slice(0, 20))
    expect(text).not.to.contain(key.toString('base64').slice(8, 40))
  })

  it('opens the data directories of its nodes, and no others', async () => {
    const cluster = await readClusterFile(file)
    const { storage, self } = await openNodeFolder(nodeFolder(root, 2), cluster)
    await storage.close()
    expect(self).to.deep.equal(cluster.nodes[2])

    const other = await mkdtemp(join(tmpdir(), 'catenary-cluster-'))
    const stranger = await initCluster(other, { nodes: 1 })
    const [foreign, mixed, empty] = [
      await failure(openNodeFolder(nodeFolder(root, 2), stranger)),
      // same node in both lists, but the folder remembers its cluster
      await failure(openNodeFolder(nodeFolder(root, 2), { ...stranger, nodes: cluster.nodes })),
      await failure(openNodeFolder(join(other, 'nowhere'), stranger))
    ]
    await rm(other, { recursive: true, force: true })

    for (const err of [foreign, mixed, empty]) {
      expect(err).to.have.property('name', 'WrongDirectoryError')
    }
    expect(mixed.message).to.contain('belongs to cluster')
  })

  it('rejects a data directory with only a key, unless it may be created again', async () => {
    const cluster = await readClusterFile(file)
    const folder = nodeFolder(root, 1)
    const before = await openNodeFolder(folder, cluster)
    await before.storage.close()
    for (const name of await readdir(folder)) {
      if (name !== KEY_FILE) {
        await rm(join(folder, name), { recursive: true })
      }
    }

    expect((await failure(openNodeFolder(folder, cluster))).message).to.contain('--new-directory')
    const fresh = await openNodeFolder(folder, cluster, { newDirectory: true })
    await fresh.storage.close()
    expect(fresh.self.peerId).to.equal(before.self.peerId)
    expect(fresh.storage.incarnation).to.not.equal(before.storage.incarnation)

    // from now on it is the node's data directory, with or without the option
    for (const newDirectory of [false, true]) {
      const again = await openNodeFolder(folder, cluster, { newDirectory })
      await again.storage.close()
      expect(again.storage.incarnation).to.equal(fresh.storage.incarnation)
    }
  })

  it('is not created over existing files', async () => {
    const before = await readFile(file, 'utf8')
    const err = await failure(initCluster(root, { nodes: 1 }))

    expect(err).to.have.property('name', 'WrongDirectoryError')
    expect(err).to.have.property('message').that.includes('Choose an empty directory')
    expect(await readFile(file, 'utf8')).to.equal(before)
  })

  it('leaves no files behind when its creation fails', async () => {
    const other = await mkdtemp(join(tmpdir(), 'catenary-cluster-'))
    const err = await failure(
      initCluster(other, { nodes: 3, listen: index => index === 2 ? ['nonsense'] : ['/ip4/127.0.0.1/tcp/4001'] })
    )
    const left = await readdir(other)
    await rm(other, { recursive: true, force: true })

    expect(err).to.have.property('name', 'InvalidArgumentError')
    expect(err.message).to.contain('listen(2)[0]')
    expect(left).to.deep.equal([])
  })

  it('rejects an invalid number of nodes', async () => {
    for (const nodes of [0, 1.5, 257]) {
      expect(await failure(initCluster(join(root, 'never'), { nodes }))).to.have.property(
        'name',
        'InvalidArgumentError'
      )
    }
  })

  it('is rejected with the name of the invalid field', async () => {
    expect(
      await refusal(json => {
        json['cluster'] = 'bnothing'
      })
    ).to.contain('cluster:')
    expect(
      await refusal(json => {
        json['genesis'] = 7
      })
    ).to.contain('genesis:')
    expect(
      await refusal(json => {
        json['genesis'] = 'AAAA'
      })
    ).to.contain('cluster:')
    expect(
      await refusal(json => {
        json.nodes = []
      })
    ).to.contain('nodes:')
    expect(
      await refusal(json => {
        json.nodes.pop()
        json.nodes.shift()
      })
    ).to.contain('one of the first nodes')
    expect(
      await refusal(json => {
        json.nodes.push({ ...json.nodes[0] })
      })
    ).to.contain('twice')
    expect(
      await refusal(json => {
        ;(json.nodes[3] ?? {})['peerId'] = 'somebody'
      })
    ).to.contain('nodes[3].peerId')
    expect(
      await refusal(json => {
        ;(json.nodes[3] ?? {})['incarnation'] = '12'
      })
    ).to.contain('nodes[3].incarnation')
    expect(
      await refusal(json => {
        ;(json.nodes[3] ?? {})['addresses'] = ['localhost:4001']
      })
    ).to.contain('nodes[3].addresses[0]')
    expect(
      await refusal(json => {
        ;(json.nodes[3] ?? {})['addresses'] = json.nodes[2]?.['addresses']
      })
    ).to.contain('nodes[3].addresses[0]')
    expect(
      await refusal(json => {
        ;(json.nodes[3] ?? {})['zone'] = 7
      })
    ).to.contain('nodes[3].zone')
  })

  it('is rejected for a zone that is too long for a seal, with file and field', async () => {
    expect(
      await refusal(json => {
        json.nodes[3]!['zone'] = 'ä'.repeat(65)
      })
    ).to.equal(`${join(root, 'changed.json')}: nodes[3].zone: 130 bytes are over the limit of 128`)
    expect((await failure(initCluster(join(root, 'far'), { nodes: 2, zone: () => 'z'.repeat(129) }))).message).to
      .contain('node 0.zone')

    const { nodes } = await readClusterFile(file)
    const far = nodes.map((node, index) => index === 1 ? { ...node, zone: 'z'.repeat(129) } : node)
    expect(() => clusterOf(far, 0, { operators: [nodes[0]!.peerId], open: false })).to.throw('zone is over the limit')

    const changed = join(root, 'longest.json')
    const json = JSON.parse(await readFile(file, 'utf8')) as { nodes: Array<Record<string, unknown>> }
    json.nodes[3]!['zone'] = 'ä'.repeat(64)
    await writeFile(changed, JSON.stringify(json))
    expect((await readClusterFile(changed)).nodes[3]?.zone).to.equal('ä'.repeat(64))
  })

  it('is rejected if it does not exist or is not JSON', async () => {
    expect(await failure(readClusterFile(join(root, 'none', CLUSTER_FILE)))).to.have.property(
      'name',
      'WrongDirectoryError'
    )
    const broken = join(root, 'broken.json')
    await writeFile(broken, '{')

    expect((await failure(readClusterFile(broken))).message).to.contain('not JSON')
  })
})
