import { expect } from 'chai'
import {
  ClusterUnavailableError,
  DeadlineError,
  NoSpaceError,
  QuorumLostError,
  StreamNotFoundError,
  StreamUnavailableError,
  UnconfirmedError
} from '../../src/base/errors.js'
import { systemClock } from '../../src/base/clock.js'
import { ManualClock } from '../manual-clock.js'
import { Client } from '../../src/api/surface.js'
import { EVERY_CALL } from './every-call.js'
import { FakeCluster, FakeConnector } from './fake-node.js'
import { rejection, setup } from './support.js'
import type { FakeNode } from './fake-node.js'
import type { Setup } from './support.js'

describe('an unavailable cluster', () => {
  let all: Setup

  beforeEach(async () => {
    all = await setup()
  })

  afterEach(async () => {
    await all.client.close({ timeoutMs: 0 }).catch(() => {})
  })

  const refused = ({ peerId }: FakeNode): string => `${peerId}: connection refused`
  const isRefused = (err: unknown, nodes: readonly FakeNode[]): void => {
    const { tried, reasons, message, cause } = err as StreamUnavailableError
    expect(tried).to.have.members(nodes.map(({ peerId }) => peerId))
    expect(reasons).to.have.members(nodes.map(refused))
    for (const node of nodes) {
      expect(message).to.contain(refused(node))
    }
    expect((cause as Error).message).to.equal('connection refused')
  }

  it('is reported node by node, with reasons, by a call about a stream', async () => {
    all.cluster.nodes.forEach(node => {
      node.kill()
    })
    for (const err of await Promise.all([rejection(all.client.openStream('orders')), rejection(all.stream.info())])) {
      expect(err).to.be.instanceOf(StreamUnavailableError)
      isRefused(err, all.cluster.nodes)
    }
  })

  it('is reported without naming a stream by a call about the cluster', async () => {
    all.cluster.nodes.forEach(node => {
      node.kill()
    })
    const listing = await rejection(all.client.listStreams())
    expect(listing).to.be.instanceOf(ClusterUnavailableError)
    expect(listing.message).to.match(/^No node could list the streams: /)
    isRefused(listing, all.cluster.nodes)
    const creating = await rejection(all.client.createStream('invoices'))
    expect(creating).to.be.instanceOf(ClusterUnavailableError)
    expect(creating.message).to.match(/^No node could make stream invoices: /)
    isRefused(creating, all.cluster.nodes)
  })

  it('is reported by a fetch from a group, even if that waits for less time than it takes to find out', async () => {
    all.cluster.nodes.forEach(node => {
      node.kill()
    })
    const group = all.stream.group('billing')
    let failure: unknown
    for (let polls = 0; polls < 10_000 && failure == null; polls++) {
      const taken = await group.fetch(1, { waitMs: 1 }).catch((err: unknown) => {
        failure = err
      })
      expect(taken ?? []).to.deep.equal([])
    }
    expect(failure).to.be.instanceOf(ClusterUnavailableError)
    await group.close()
  })

  it('is reported by a call that creates a group, which pauses before it asks all nodes again', async () => {
    all.cluster.nodes.forEach(node => {
      node.kill()
    })
    const creating = await rejection(all.stream.group('billing', { from: 'end' }).create())
    expect(creating).to.be.instanceOf(ClusterUnavailableError)
    expect(creating.message).to.match(/^No node could make group billing: /)
    isRefused(creating, all.cluster.nodes)
    // a pause takes a millisecond at least, and the call a second
    expect(all.connector.groupsAsked).to.be.within(2 * all.cluster.nodes.length, 1001 * all.cluster.nodes.length)
  })

  it('names the unknown node of a scrub', async () => {
    const stranger = all.connector.peerId
    const err = await rejection(all.client.scrub({ nodes: [stranger] }))
    expect(err).to.be.instanceOf(ClusterUnavailableError)
    expect(err.message).to.equal(`No node could scrub ${stranger}: ${stranger} is not known`)
  })

  it('lists the errors of its nodes until they answer again', async () => {
    const [first, second] = [all.cluster.node(0), all.cluster.node(1)]
    first.isDown = true
    second.isStalled = true
    await all.client.status()
    expect([...all.client.troubles].map(([peerId, err]) => [peerId, err.message])).to.have.deep.members([
      [first.peerId, 'connection refused'],
      [second.peerId, `${second.peerId} did not respond within 200 ms`]
    ])

    first.isDown = false
    second.resume()
    await all.client.status()
    expect(all.client.troubles.size).to.equal(0)
  })

  it("is reported with the master's last error, however little time was left to ask it again", async () => {
    const clock = new ManualClock()
    const full = await setup({ clock, requestTimeoutMs: 3_000, deadlineMs: 30_000 })
    full.connector.trimStream = async () => {
      await clock.delay(250)
      throw new NoSpaceError(65_536, 0)
    }
    let err: Error | undefined
    const trimming = rejection(full.stream.trim({ before: 0 })).then(reason => {
      err = reason
    })
    while (err == null) {
      await clock.advance(10)
    }
    await trimming
    expect(err.constructor).to.equal(StreamUnavailableError)
    expect(err.message).to.contain('65536 bytes')
    await full.client.close()
  })

  it('delays the creation of a stream no longer than the deadline, however many nodes are silent', async () => {
    const clock = new ManualClock()
    const patient = await setup({ clock, deadlineMs: 2_000 })
    patient.cluster.nodes.forEach(node => {
      node.isStalled = true
    })
    const beganMs = clock.nowMs()
    let isOver = false
    const creating = rejection(patient.client.createStream('invoices')).finally(() => {
      isOver = true
    })
    while (!isOver) {
      await clock.advance(100)
    }

    expect(await creating).to.be.instanceOf(ClusterUnavailableError)
    expect(clock.nowMs() - beganMs).to.be.closeTo(2_000, 100)

    patient.cluster.node(0).resume()
    patient.cluster.node(1).resume()
    const stream = patient.client.createStream('invoices')
    expect((await clock.until(stream)).name).to.equal('invoices')
    await patient.client.close()
  })

  it("is reported with the nodes' last errors, however little time was left to ask them again", async () => {
    const clock = new ManualClock()
    const full = await setup({ clock, deadlineMs: 5_000 })
    full.connector.createStream = async () => {
      await clock.delay(100)
      throw new NoSpaceError(2, 1)
    }

    expect(await clock.until(rejection(full.client.createStream('invoices')))).to.have.property('message').that
      .contains('disk space').and.does.not.contain('did not respond')
    await full.client.close()
  })

  it('does not list rejected requests as errors of a node', async () => {
    await rejection(all.client.openStream('unknown'))
    expect(all.client.troubles.size).to.equal(0)
  })

  describe('without a quorum', () => {
    let lost: FakeNode[]

    beforeEach(async () => {
      await all.stream.append(Buffer.from('block 0'))
      lost = all.cluster.nodes.slice(0, 2)
    })

    const isLost = (err: unknown): void => {
      expect(err).to.be.instanceOf(QuorumLostError)
      expect((err as QuorumLostError).missing).to.have.members(lost.map(({ peerId }) => peerId))
      expect((err as QuorumLostError).copies).to.equal(3)
      expect((err as QuorumLostError).message).to.match(/^Stream \w+ has lost its quorum: 2 of its 3 copies /)
      for (const node of lost) {
        expect((err as QuorumLostError).reasons).to.include(refused(node))
      }
    }

    it('names the missing nodes when a write fails', async () => {
      const writer = all.stream.writer({ deadlineMs: 100 })
      lost.forEach(node => {
        node.kill()
      })
      all.cluster.master = undefined
      isLost(await rejection(writer.append(Buffer.from('block 1'))))
      isLost(await rejection(all.stream.lock()))
    })

    it('names them for a write that may have succeeded', async () => {
      const writer = all.stream.writer({ deadlineMs: 100, answerTimeoutMs: 10 })
      const master = all.cluster.node(0)
      master.isStalled = true
      const append = rejection(writer.append(Buffer.from('block 1')))
      while (all.cluster.waiting === 0) {
        await new Promise(resolve => setImmediate(resolve))
      }
      lost.forEach(node => {
        node.kill()
      })
      all.cluster.master = undefined
      const err = await append

      expect(err).to.be.instanceOf(DeadlineError)
      expect(err.message).to.match(/ 100 ms, but it may have been written: Stream \w+ has lost its quorum/)
      isLost(err.cause)
    })

    it('names them for a read that must be fresh', async () => {
      lost.forEach(node => {
        node.kill()
      })
      all.cluster.master = undefined
      isLost(await rejection(all.stream.tail()))
      expect(await all.stream.poll({ trust: 'node' })).to.have.length(1)
      const error = await rejection(all.stream.poll())
      expect(error).to.be.instanceOf(UnconfirmedError).that.includes({ height: 0, copies: 3 })
      expect((error as UnconfirmedError).missing).to.have.members(lost.map(({ peerId }) => peerId))
    })
  })

  describe('that starts after its clients', () => {
    // a prover needs a receipt, of which the tests of proofs know more; status reports what it finds
    const exceptions = ['status', 'prove', 'lock', 'append that expects the tail']
    for (const { name, call } of EVERY_CALL.filter(({ name }) => !exceptions.includes(name))) {
      it(`keeps ${name} waiting until it serves`, async () => {
        const clock = new ManualClock()
        clock.randomHex = bytes => systemClock.randomHex(bytes) // writers need names of their own
        const early = await setup({
          clock,
          requestTimeoutMs: 3000,
          deadlineMs: undefined,
          backoff: { firstMs: 100, maxMs: 1000 }
        })
        const { token } = await early.stream.append(Buffer.from('block 0'))
        early.cluster.nodes.forEach(node => {
          node.kill()
        })
        let isOver = false
        const ended = call(early, token).finally(() => {
          isOver = true
        })
        ended.catch(() => {/* thrown below */})
        for (let ms = 0; ms < 20_000; ms += 1000) {
          await clock.advance(1000)
        }
        expect(isOver).to.equal(false)
        early.cluster.nodes.forEach(node => {
          node.isDown = false
        })
        await clock.until(ended)
        await early.client.close()
      })
    }

    it('ends a call early only with a definite answer', async () => {
      const clock = new ManualClock()
      const early = await setup({ clock, deadlineMs: undefined })
      const beganMs = clock.nowMs()
      expect(await clock.until(rejection(early.client.openStream('unknown')))).to.be.instanceOf(StreamNotFoundError)
      expect(clock.nowMs() - beganMs).to.be.below(1_000)
      await early.client.close()
    })
  })

  describe('limits read-only calls to half a minute in total', () => {
    for (const { name, call } of EVERY_CALL.filter(({ asks }) => asks === true)) {
      it(name, async () => {
        const clock = new ManualClock()
        const patient = await setup({ clock, requestTimeoutMs: 3000, deadlineMs: undefined })
        const { token } = await patient.stream.append(Buffer.from('block 0'))
        patient.cluster.nodes.forEach(node => {
          node.isStalled = true
        })
        let error: Error | undefined
        const ended = rejection(call(patient, token)).then(err => {
          error = err
        })
        while (patient.cluster.waiting === 0) {
          await new Promise(resolve => setImmediate(resolve))
        }
        await clock.advance(30_000)
        await ended

        expect(error).to.be.instanceOf(name === 'listStreams' ? ClusterUnavailableError : StreamUnavailableError)
        for (const { peerId } of patient.cluster.nodes) {
          expect((error as StreamUnavailableError).message).to.match(
            new RegExp(`${peerId} (did not respond within 3000 ms|has not answered yet)`)
          )
        }
        await patient.client.close()
      })
    }

    it('and skips a silent node for the next shard, which returns the current settings', async () => {
      const clock = new ManualClock()
      const patient = await setup({ clock, requestTimeoutMs: 5000 })
      const { nodes } = patient.cluster
      const before = nodes.map(({ lookups }) => lookups)
      await patient.client.openStream('orders')
      const asked = nodes.findIndex(({ lookups }, index) => lookups > before[index]!)
      const [silent, knowing] = nodes.filter((_, index) => index !== asked)
      nodes[asked]!.lookupAs = answer => ({
        ...answer,
        descriptorBytes: undefined,
        tail: { ...answer.tail, shards: [silent!.shard, knowing!.shard] }
      })
      silent!.isStalled = true
      let isOpen = false
      const opening = patient.client.openStream('orders').then(() => {
        isOpen = true
      })
      for (const untilMs = clock.nowMs() + 2000; !isOpen && clock.nowMs() < untilMs;) {
        await clock.advance(100)
      }

      expect(isOpen).to.equal(true)
      await opening
      await patient.client.close()
    })

    it('and finds a stream at any node that answers, though all earlier ones are silent', async () => {
      const clock = new ManualClock()
      const cluster = new FakeCluster(9)
      const others = new Client(new FakeConnector(cluster), { peers: cluster.peers })
      await others.createStream('orders')
      cluster.nodes.slice(4).forEach(node => {
        node.isStalled = true
      })
      const client = new Client(new FakeConnector(cluster), { peers: cluster.peers, clock })
      const beganMs = clock.nowMs()
      let isOver = false
      const opening = client.openStream('orders').finally(() => {
        isOver = true
      })
      opening.catch(() => {/* thrown below */})
      while (!isOver) {
        await clock.advance(50)
      }

      expect((await opening).name).to.equal('orders')
      expect(clock.nowMs() - beganMs).to.be.below(3_000)
      await Promise.all([client.close(), others.close()])
    })

    it('and ends all appends that wait for the first one together with it', async () => {
      const clock = new ManualClock()
      const patient = await setup({ clock })
      patient.cluster.nodes.forEach(node => {
        node.kill()
      })
      const appends = Array.from(
        { length: 3 },
        async () => rejection(patient.stream.append('block 0', { expectTail: 'empty' }))
      )
      await new Promise(resolve => setImmediate(resolve))
      await clock.advance(61_000)
      const [first, ...others] = await Promise.all(appends)

      expect(first).to.be.instanceOf(StreamUnavailableError)
      for (const err of others) {
        expect(err).to.be.instanceOf(DeadlineError).with.property('message').that.contains('not sent')
      }
      await patient.client.close()
    })

    it('but not calls with their own deadline', async () => {
      const clock = new ManualClock()
      const patient = await setup({ clock, requestTimeoutMs: 3000, deadlineMs: 15_000 })
      patient.cluster.nodes.forEach(node => {
        node.isStalled = true
      })
      let isOver = false
      const ended = rejection(patient.client.listStreams()).then(() => {
        isOver = true
      })
      await clock.advance(14_900)
      expect(isOver).to.equal(false)
      await clock.advance(200)
      await ended
      await patient.client.close()
    })
  })
})
