/** Real libp2p nodes on loopback, for the adapters' tests. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { createHost } from '../../src/node/start/host.js'
import { signerOf } from '../../src/transport/keys.js'
import { randomId } from './world.js'
import type { DirectoryHost, HostOptions } from '../../src/node/start/host.js'
import type { Signer } from '../../src/chain/index.js'
import type { TestNode } from './world.js'

export interface LiveNode {
  readonly host: DirectoryHost
  readonly node: TestNode
}

export interface LiveCluster {
  readonly cluster: string
  readonly nodes: readonly LiveNode[]
  stop(): Promise<void>
}

/** `count` nodes, started, each connected to every other. */
export async function startCluster (count: number, options: Partial<HostOptions> = {}): Promise<LiveCluster> {
  const cluster = randomId()
  const root = await mkdtemp(join(tmpdir(), 'catenary-directory-'))
  const nodes: LiveNode[] = []

  for (let index = 0; index < count; index++) {
    const privateKey = await generateKeyPair('Ed25519')
    const host = await createHost({
      privateKey,
      cluster,
      listen: ['/ip4/127.0.0.1/tcp/0'],
      folder: join(root, String(index)),
      ...options
    })
    await host.start()
    nodes.push({ host, node: testNode(signerOf(privateKey), host) })
  }

  for (const [index, { host }] of nodes.entries()) {
    for (const other of nodes.slice(index + 1)) {
      await host.libp2p.dial(other.host.libp2p.getMultiaddrs())
    }
  }

  return {
    cluster,
    nodes,
    async stop () {
      await Promise.all(nodes.map(async ({ host }) => {
        await host.stop()
      }))
      await rm(root, { recursive: true, force: true })
    }
  }
}

function testNode (signer: Signer, host: DirectoryHost): TestNode {
  const incarnation = signer.peerId.length.toString(16).padStart(32, '0')

  return {
    ...signer,
    incarnation,
    shard: { peerId: signer.peerId, incarnation, zone: '', addresses: host.addresses() }
  }
}
