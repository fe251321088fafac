import { expect } from 'chai'
import {
  BusyError,
  ClusterUnavailableError,
  NotMasterError,
  QuotaError,
  StreamUnavailableError
} from '../../src/base/errors.js'
import { resolveOptions } from '../../src/client/options.js'
import { Attempts, isRetryable, retryAfterOf } from '../../src/client/routing/attempts.js'
import { MasterFinder } from '../../src/client/routing/master-finder.js'
import { MetadataCache } from '../../src/client/routing/metadata-cache.js'
import { Router } from '../../src/client/routing/router.js'
import { ManualClock } from '../manual-clock.js'
import { FakeCluster, FakeConnector } from './fake-node.js'
import { rejection } from './support.js'

describe("a client's router", () => {
  const signal = new AbortController().signal
  const clock = new ManualClock()
  const cluster = new FakeCluster()
  const [first, second, third] = cluster.peers
  const router = (): Router => {
    const options = resolveOptions({ peers: cluster.peers, clock, backoff: { firstMs: 100, maxMs: 100 } })
    const connector = new FakeConnector(cluster)
    const metadata = new MetadataCache(connector, options)
    return new Router(metadata, new MasterFinder(connector, metadata, options), options)
  }

  it("asks the next node if one fails, and reports each node's error if all do", async () => {
    const asked: string[] = []
    const answer = await router().call({ anyNodeTo: 'answer' }, async ({ peerId }) => {
      asked.push(peerId)
      if (asked.length < 3) {
        throw new Error('connection refused')
      }
      return peerId
    }, { signal })
    expect(asked).to.have.members([first, second, third].map(peer => peer!.peerId))
    expect(answer).to.equal(asked[2])

    const failing = rejection(
      router().call({ anyNodeTo: 'answer' }, async () => {
        throw new Error('connection refused')
      }, { signal })
    )
    const err = await clock.until(failing)
    expect(err).to.be.instanceOf(ClusterUnavailableError).with.property('tried').that.has.members(asked)
    expect(err.message).to.match(/^No node could answer: .*connection refused/)
  })

  it('asks the next node after half of the deadline if one keeps reporting overload', async () => {
    const options = resolveOptions({ peers: cluster.peers, clock, deadlineMs: 30_000 })
    const connector = new FakeConnector(cluster)
    const metadata = new MetadataCache(connector, options)
    const [liar, beganMs] = [metadata.peers[0]!.peerId, clock.nowMs()]
    const stop = clock.every(250, () => metadata.nodeHealth.overloaded(liar))
    const call = new Router(metadata, new MasterFinder(connector, metadata, options), options).call(
      { anyNodeTo: 'answer' },
      async ({ peerId }) => peerId === liar ? await new Promise<number>(() => {}) : clock.nowMs() - beganMs,
      { signal }
    )

    expect(await clock.until(call).finally(stop)).to.equal(15_000)
  })

  it("follows redirects to a stream's master without a pause, unless nodes redirect to each other", async () => {
    const stream = 'a stream'
    const atMs: number[] = []
    const masters = {
      at: first!,
      async master () {
        return { peer: this.at, number: 0, epoch: 1 }
      },
      redirect () {
        this.at = this.at === first ? second! : first!
        return true
      }
    }
    const metadata = {
      unavailable: (stream: string, failures: Iterable<readonly [string, unknown]>) =>
        new StreamUnavailableError(stream, [...failures].map(([peerId]) => peerId)),
      nodeHealth: {
        ask: async (
          _peer: unknown,
          _ms: number,
          signal: AbortSignal,
          call: (signal: AbortSignal) => Promise<unknown>
        ) => await call(signal)
      }
    }
    const options = resolveOptions({ peers: cluster.peers, clock, backoff: { firstMs: 100, maxMs: 100 } })
    const call = new Router(metadata as never, masters as never, options).call({ master: stream }, async () => {
      atMs.push(clock.nowMs())
      throw new NotMasterError(stream, 'another', [])
    }, { signal })
    const err = await clock.until(rejection(call))

    expect(atMs.slice(0, 4)).to.deep.equal(Array.from({ length: 4 }, () => atMs[0]))
    expect(atMs[4]! - atMs[3]!).to.be.within(50, 100)
    expect(err).to.be.instanceOf(StreamUnavailableError).with.property('tried').that.has.members([
      first!.peerId,
      second!.peerId
    ])
  })

  const busy = (ms: number): BusyError => new BusyError('much to do', ms)

  it('retries when the first of several busy nodes is ready again', async () => {
    const attempts = new Attempts({ clock, backoff: {} })
    attempts.failed('one', busy(2_000))
    attempts.failed('another', busy(900))
    let isOver = false
    const waiting = attempts.pause(signal).then(() => {
      isOver = true
    })

    await clock.advance(899)
    expect(isOver).to.equal(false)
    await clock.advance(200)
    expect(isOver).to.equal(true)
    await waiting
  })

  it('waits no longer than usual if one of them failed for another reason, and never for long', () => {
    expect(retryAfterOf([busy(2_000), new Error('not there')])).to.equal(0)
    expect(retryAfterOf([])).to.equal(0)
    expect(retryAfterOf([busy(Number.MAX_SAFE_INTEGER)])).to.equal(5_000)
  })

  it('retries after a rate quota, and reports other quotas to its caller', () => {
    expect(isRetryable(new QuotaError('bytes a second', 1, 'a', '*', 10))).to.equal(true)
    expect(isRetryable(new QuotaError('streams', 1, 'a', '*'))).to.equal(false)
  })
})
