import { fork } from 'node:child_process'
import { getEventListeners, once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { Client } from '../../src/api/surface.js'
import { wireConnector } from '../../src/client/wire-connector.js'
import { connect } from '../../src/api/connect.js'
import { READ } from '../../src/protocols/read/calls.js'
import { Libp2pNetwork } from '../../src/protocols/wire/network.js'
import { createClientHost } from '../../src/transport/client-host.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { needs } from '../needs.js'
import { eventually } from '../cluster/eventually.js'
import { ProcessCluster } from '../cluster/process-cluster.js'

const PROGRAM = fileURLToPath(new URL('closing-program.js', import.meta.url))

interface Told {
  readonly closedAfterMs: number
  readonly warnings: readonly string[]
  readonly followers: readonly string[]
  readonly poll: string
  readonly append: string
  readonly create: string
  readonly status: string
}

describe('a client of real nodes', () => {
  let cluster: ProcessCluster
  let peers: string[]

  before(async () => {
    cluster = await ProcessCluster.start(3)
    peers = cluster.nodes.flatMap(({ addresses }) => addresses)
    await (await cluster.connect()).createStream('orders', { content: 'bytes' })
  })

  after(async () => {
    await cluster.stop()
  })

  it('lets sixty followers share one signal, without a warning or remaining listeners after it has aborted', async () => {
    const warnings: string[] = []
    const onWarning = ({ name, message }: Error): void => {
      warnings.push(...name === 'MaxListenersExceededWarning' ? [message] : [])
    }
    process.on('warning', onWarning)
    const client = await connect({ peers })
    const mine = await client.openStream('orders')
    const { token } = await mine.append(Buffer.from('block'))
    const owner = new AbortController()
    const { signal } = owner
    let seen = 0

    try {
      const follow = async (): Promise<void> => {
        for await (const block of mine.stream({ from: token, follow: true, signal })) {
          seen += block.token === token ? 1 : 0
        }
      }
      const sixty = Array.from({ length: 60 })
      const following = sixty.map(async () => await follow().catch((err: unknown) => err))
      const polling = sixty.map(async () =>
        await mine.longPoll({ after: token, waitMs: 60_000, signal }).catch((err: unknown) => err)
      )
      const appended = sixty.map(async () => await mine.append(Buffer.from('block'), { signal }))
      await Promise.all(appended)
      await eventually('all follow', () => seen === 60)
      expect(getEventListeners(signal, 'abort')).to.have.length(1)
      owner.abort()

      expect(new Set(await Promise.all(following))).to.deep.equal(new Set([signal.reason]))
      await Promise.all(polling)
      expect(getEventListeners(signal, 'abort')).to.have.length(0)
    } finally {
      await client.close()
      process.off('warning', onWarning)
    }
    expect(warnings).to.deep.equal([])
  })

  it('keeps no network stream, timer or listener of a followed stream after its reader has left', async () => {
    const host = await createClientHost()
    await host.start()
    const client = new Client(
      wireConnector(
        { peerId: host.peerId, sign: () => new Uint8Array(64) },
        new Libp2pNetwork(host.libp2p),
        verifySignature,
        async signal => {
          await host.stop(signal)
        }
      ),
      { peers }
    )
    const timers = (): number => process.getActiveResourcesInfo().filter(name => name === 'Timeout').length
    const reads = (): number =>
      host.libp2p.getConnections().flatMap(({ streams }) => streams).filter(({ protocol }) =>
        protocol === READ.protocol
      ).length
    const { signal } = new AbortController()

    try {
      const followed = await client.openStream('orders')
      await followed.append(Buffer.from('block'))
      // each connection has timers of its own: all exist from here on
      await eventually(
        'it is connected to all nodes',
        async () =>
          (await client.status()).every(({ status }) => status != null) &&
          host.libp2p.getPeers().length === cluster.nodes.length
      )
      const before = timers()
      for (let time = 0; time < 40; time++) {
        for await (const block of followed.stream({ follow: true, signal })) {
          expect(block.height).to.equal(0)
          expect(reads()).to.be.at.least(1)
          break
        }
        expect(getEventListeners(signal, 'abort')).to.have.length(0)
      }
      expect(reads()).to.equal(0)
      await eventually('no timer is left', () => timers() <= before)
    } finally {
      await client.close()
    }
  })

  it('ends all waiting calls when it is closed while no node answers, and no longer keeps its process alive', async function () {
    needs(this, 'Unix signals')
    const child = fork(PROGRAM, peers)
    const exited = once(child, 'exit')
    const message = async (): Promise<unknown[]> =>
      await Promise.race([
        once(child, 'message'),
        exited.then(([code]) => {
          throw new Error(`the program ended with ${code}`)
        })
      ])
    await message()
    await Promise.all(cluster.nodes.map(async node => {
      await node.kill('SIGSTOP')
    }))
    const told = message()
    child.send('close')
    const [{ closedAfterMs, warnings, followers, poll, append, create, status }] = await told as [Told]
    const toldAt = performance.now()
    const [code] = await exited as [number]

    expect(new Set(followers)).to.deep.equal(new Set(['ClosedError: the client is closed']))
    expect(poll).to.equal('ClosedError: the client is closed')
    expect(status).to.equal('ClosedError: the client is closed')
    expect(append).to.match(/^ClosedError: .*may have been written/)
    expect(create).to.match(/^ClosedError: .*may have been done/)
    expect(warnings).to.deep.equal([])
    expect(closedAfterMs).to.be.below(2500)
    expect(code).to.equal(0)
    expect(performance.now() - toldAt).to.be.below(2500)
  })
})
