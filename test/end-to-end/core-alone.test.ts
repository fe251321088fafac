/** The core works without any feature, on the nodes and in the client. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { StreamLockedError } from '../../src/base/errors.js'
import { verifyProof } from '../../src/chain/index.js'
import { CoreClient } from '../../src/client/core-client.js'
import { wireConnector } from '../../src/client/wire-connector.js'
import { initCluster } from '../../src/node/start/cluster-file.js'
import { Libp2pNetwork } from '../../src/protocols/wire/network.js'
import { createClientHost } from '../../src/transport/client-host.js'
import { loadKey, OPERATOR_KEY_FILE, signerOf } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { patienceMs } from '../patience.js'
import { failureOf } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import type { ChildProcess } from 'node:child_process'

async function kill (child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) {
    await once(child, 'exit')
  }
}

describe('three nodes without any feature', () => {
  let dir: string
  let client: CoreClient | undefined
  const nodes = new Map<string, ChildProcess>()

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'catenary-core-'))
    const { nodes: peers } = await initCluster(dir, { nodes: 3 })
    await Promise.all(peers.map(async ({ peerId }, index) => {
      const child = fork(new URL('../cluster/core-node.js', import.meta.url), [dir, `${index}`], {
        execArgv: ['--no-opt']
      })
      nodes.set(peerId, child)
      const [result] = await Promise.race([once(child, 'message'), once(child, 'exit')])
      expect(result).to.equal('started')
    }))
    const privateKey = await loadKey(join(dir, OPERATOR_KEY_FILE))
    const host = await createClientHost({ privateKey })
    await host.start()
    client = new CoreClient(
      wireConnector(signerOf(privateKey), new Libp2pNetwork(host.libp2p), verifySignature, async () => {
        await host.stop()
      }),
      { peers: peers.flatMap(({ addresses }) => addresses), deadlineMs: patienceMs() }
    )
  })

  after(async () => {
    await client?.close()
    await Promise.all([...nodes.values()].map(kill))
    await rm(dir, { recursive: true })
  })

  it('append, survive the death of the master, read, prove and lock', async () => {
    const stream = await client!.createStream('core', { content: 'bytes', segmentBytes: 64 * 1024 })
    const texts = Array.from({ length: 30 }, (_, number) => `block ${number}`.padEnd(6_000))
    const tokens: string[] = []
    const append = async (some: readonly string[]): Promise<void> => {
      for (const text of some) {
        tokens.push((await stream.append(text)).token)
      }
    }

    await append(texts.slice(0, 15))
    const killed = (await stream.info()).master!.peerId
    await kill(nodes.get(killed)!)
    await append(texts.slice(15))

    const { master, segments } = await stream.info()
    expect(master!.peerId).to.not.equal(killed)
    expect(segments.length).to.be.greaterThan(2)
    const blocks = await collect(stream.stream({ fresh: true }))
    expect(blocks.map(block => [block.text(), block.token]))
      .to.deep.equal(texts.map((text, index) => [text, tokens[index]]))
    for (const token of [tokens[0]!, tokens.at(-1)!]) {
      expect(await verifyProof(await stream.prove(token), verifySignature, { stream: stream.id }))
        .to.include({ stream: stream.id })
    }
    await stream.lock()
    expect(await failureOf(stream.append('late'))).to.be.instanceOf(StreamLockedError)
  })
})
