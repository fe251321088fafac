import { expect } from 'chai'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ClusterUnavailableError, InvalidArgumentError } from '../../src/base/errors.js'
import { configFolder, findCluster, ownKeyFile, parseAddresses } from '../../src/api/find-cluster.js'
import { identifyPeers } from '../../src/transport/identify-peers.js'
import { rejection } from '../client/support.js'
import { ManualClock } from '../manual-clock.js'
import { signer } from '../chain/examples.js'

describe("a person's own files", () => {
  it('are where the environment specifies, and in the home directory by default', () => {
    expect(ownKeyFile({ HOME: '/home/ada' })).to.equal('/home/ada/.config/catenary/key')
    expect(ownKeyFile({ HOME: '/home/ada', XDG_CONFIG_HOME: '/config' })).to.equal('/config/catenary/key')
    expect(ownKeyFile({ HOME: '/home/ada', CATENARY_KEY: '/keys/ada' })).to.equal('/keys/ada')
    expect(ownKeyFile({ HOME: '/home/ada', XDG_CONFIG_HOME: '', CATENARY_KEY: '' })).to.equal(
      '/home/ada/.config/catenary/key'
    )
    expect(configFolder({ HOME: '' })).to.match(/^\/.*catenary$/)
  })
})

describe('addresses of nodes', () => {
  const { peerId } = signer(0)

  it('are HOST:PORT, multiaddrs, or those that a cluster.json lists', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-addresses-'))
    await writeFile(
      join(folder, 'cluster.json'),
      JSON.stringify({ nodes: [{ peerId, addresses: ['/dns/a.example/tcp/4001'] }] })
    )
    const multiaddr = `/ip4/10.0.0.1/tcp/4001/p2p/${peerId}`

    expect(await parseAddresses([`node-1:4001, 10.0.0.1:1,[::1]:2,${multiaddr}`, 'cluster.json'], 'peers', folder)).to
      .deep.equal([
        '/dns/node-1/tcp/4001',
        '/ip4/10.0.0.1/tcp/1',
        '/ip6/::1/tcp/2',
        multiaddr,
        `/dns/a.example/tcp/4001/p2p/${peerId}`
      ])
    for (
      const wrong of ['node-1', 'node-1:x', ':4001', '/ip4/10.0.0.1', '/ip4/10.0.0.1/tcp/1/p2p/12D3', 'missing.json']
    ) {
      expect(await rejection(parseAddresses([wrong], 'peers', folder)), wrong).to.be.instanceOf(InvalidArgumentError)
    }
    await rm(folder, { recursive: true })
  })

  it('without a peer id are asked for it until a node answers', async () => {
    const clock = new ManualClock()
    let isStarted = false
    const dial = async (address: unknown): Promise<never> => {
      if (!isStarted || String(address).includes('node-2')) {
        throw new Error(`getaddrinfo ENOTFOUND ${String(address)}`)
      }
      return { remotePeer: peerId } as never
    }
    const addresses = ['/dns/node-1/tcp/4001', '/dns/node-2/tcp/4001']
    const identifying = identifyPeers({ dial }, addresses, { clock, deadlineMs: 30_000 })
    await clock.advance(20_000)
    isStarted = true
    expect(await clock.until(identifying)).to.deep.equal([`/dns/node-1/tcp/4001/p2p/${peerId}`])

    isStarted = false
    const err = await clock.until(rejection(identifyPeers({ dial }, addresses, { clock, deadlineMs: 1_000 })))
    expect(err).to.be.instanceOf(ClusterUnavailableError)
    addresses.forEach(address => {
      expect(err.message).to.contain(`${address}: getaddrinfo ENOTFOUND`)
    })
  })
})

describe('a cluster', () => {
  it('is found in the environment, the context in use, or a testnet here, and else the error names these places', async () => {
    const home = await mkdtemp(join(tmpdir(), 'catenary-found-'))
    const surroundings = { env: { HOME: home } as Record<string, string>, cwd: home }
    const address = (port: number): string => `/ip4/127.0.0.1/tcp/${port}/p2p/${signer(0).peerId}`
    const err = await rejection(findCluster({}, surroundings))
    expect(err.message).to.contain('CATENARY_PEERS').and.to.contain(join(home, '.config/catenary/contexts.json')).and.to
      .contain(join(home, 'testnet'))

    await mkdir(join(home, 'testnet'))
    await writeFile(
      join(home, 'testnet/testnet.json'),
      JSON.stringify({ nodes: [{ peerId: signer(0).peerId, addresses: [address(1)] }] })
    )
    await writeFile(join(home, 'testnet/operator.key'), '')
    expect(await findCluster({}, surroundings)).to.deep.include({
      peers: [address(1)],
      keyFile: join(home, 'testnet/operator.key')
    })
    await mkdir(join(home, '.config/catenary'), { recursive: true })
    await writeFile(
      join(home, '.config/catenary/contexts.json'),
      JSON.stringify({ used: 'prod', contexts: { prod: { peers: [address(2)], key: '/prod.key' } } })
    )
    expect(await findCluster({}, surroundings)).to.deep.include({ peers: [address(2)], keyFile: '/prod.key' })
    surroundings.env.CATENARY_PEERS = address(3)
    expect(await findCluster({}, surroundings)).to.deep.include({ peers: [address(3)], keyFile: undefined })
    await rm(home, { recursive: true })
  })
})
