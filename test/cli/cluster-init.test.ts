import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { layoutOf } from '../../src/cli/options/layout.js'
import { parse } from '../../src/cli/parse.js'
import { connect } from '../../src/api/connect.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { createNode, initCluster } from '../../src/api/node/index.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import type { ClusterInitArguments } from '../../src/cli/options/layout.js'

/** Address and zone of each node. */
function places (options: Omit<ClusterInitArguments, 'folder'>): string[] {
  const { nodes, listen, zone } = layoutOf({ folder: 'd', ...options })

  return Array.from({ length: nodes }, (_, index) => `${listen?.(index).join()} ${zone?.(index)}`)
}

describe('cluster init', () => {
  it('takes the options of a restore only with a backup, and only one kind of key', async () => {
    const refusal = async (...flags: string[]): Promise<string> =>
      (await failureOf(parse(['cluster', 'init', 'new', ...flags]))).message

    expect(await refusal('--new-key')).to.include('require --restore')
    expect(await refusal('--join-secret', 'secret')).to.include('require --restore')
    expect(await refusal('--restore', 'backup', '--new-key', '--recovery-key', 'key')).to.include("can't be combined")
  })

  it('puts a node on each host, at one port, and treats each host as a zone', () => {
    expect(places({ hosts: ['a.example', '10.0.0.2', '::1'], port: 4000 })).to.deep.equal([
      '/dns/a.example/tcp/4000 a.example',
      '/ip4/10.0.0.2/tcp/4000 10.0.0.2',
      '/ip6/::1/tcp/4000 ::1'
    ])
    expect(places({ hosts: ['a'] })).to.deep.equal(['/dns/a/tcp/4001 a'])
  })

  it('distributes more nodes than hosts, with adjacent ports on each host', () => {
    expect(places({ hosts: ['a', 'b'], nodes: 3, port: 4000 })).to.deep.equal([
      '/dns/a/tcp/4000 a',
      '/dns/b/tcp/4000 b',
      '/dns/a/tcp/4001 a'
    ])
    expect(places({ hosts: ['a', 'b', 'a'], port: 4000 })).to.deep.equal([
      '/dns/a/tcp/4000 a',
      '/dns/b/tcp/4000 b',
      '/dns/a/tcp/4001 a'
    ])
    expect(places({ nodes: 2, port: 4000 })).to.deep.equal(['/ip4/127.0.0.1/tcp/4000 ', '/ip4/127.0.0.1/tcp/4001 '])
  })

  it('takes zones for hosts or for nodes, and free ports of this machine by default', () => {
    expect(places({ hosts: ['a', 'b'], zones: ['x', 'y'], nodes: 3, port: 1 })).to.deep.equal([
      '/dns/a/tcp/1 x',
      '/dns/b/tcp/1 y',
      '/dns/a/tcp/2 x'
    ])
    expect(places({ hosts: ['a', 'b'], zones: ['x', 'y', 'z'], nodes: 3, port: 1 })).to.deep.equal([
      '/dns/a/tcp/1 x',
      '/dns/b/tcp/1 y',
      '/dns/a/tcp/2 z'
    ])
    expect(places({ zones: ['x', 'y', 'z'] })).to.deep.equal(['undefined x', 'undefined y', 'undefined z'])
    expect(places({})).to.have.length(3)
  })

  it('makes nodes of named hosts that listen on their whole machine, and are found by name', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'catenary-hosts-'))
    const ports = await freePorts(3)
    const cluster = await initCluster(dir, { nodes: 3, listen: index => [`/dns/localhost/tcp/${ports[index]}`] })
    const privateKey = await loadKey(join(dir, OPERATOR_KEY_FILE))
    // a program that starts before its cluster
    const connecting = connect({
      peers: `localhost:${ports[0]}`,
      cluster: cluster.cluster,
      privateKey,
      deadlineMs: 200_000
    })
    const nodes = await Promise.all(
      [1, 2, 3].map(async index => createNode({ cluster, data: join(dir, `node-${index}`) }))
    )
    try {
      expect(nodes.map(node => node.addresses)).to.deep.equal(cluster.nodes.map(node => node.addresses))

      const client = await connecting
      try {
        const orders = await client.createStream('orders')
        expect(await orders.append('one')).to.include({ height: 0 })
        await eventually('all three are connected to each other', async () => {
          const counts = (await client.status()).map(({ status }) =>
            status?.nodes.filter(node => node.connected).length
          )
          return counts.join() === '3,3,3'
        })
      } finally {
        await client.close()
      }
      const byFile = await connect({ peers: join(dir, 'cluster.json'), privateKey })
      expect((await byFile.openStream('orders')).name).to.equal('orders')
      await byFile.close()
    } finally {
      await Promise.all(nodes.map(async node => node.stop()))
      await rm(dir, { recursive: true })
    }
  })
})
