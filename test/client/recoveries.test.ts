/** Readers, writers and proofs across the gap of a recovery. */
import { expect } from 'chai'
import {
  RecordNotFoundError,
  HistoryMismatchError,
  LostRecordsError,
  RecoveryNotAcceptedError
} from '../../src/base/errors.js'
import { verifyProof } from '../../src/chain/index.js'
import { Client } from '../../src/api/surface.js'
import { verifySignature } from '../chain/examples.js'
import { patientClock } from '../patient-clock.js'
import { FakeConnector } from './fake-node.js'
import { appendNumbers, collect, numbers, rejection, setup, text } from './support.js'
import { eventually } from '../cluster/eventually.js'
import type { Recovery } from '../../src/chain/index.js'
import type { ReadOptions, Stream } from '../../src/api/surface.js'
import type { FakeLog } from './fake-log.js'
import type { FakeCluster } from './fake-node.js'

describe('a recovered stream', () => {
  let cluster: FakeCluster
  let log: FakeLog
  let stream: Stream
  let clients: Client[]
  /** of the blocks 0 to 4, at these heights */
  let tokens: string[]
  let reported: Recovery[]
  let blamed: string[]

  beforeEach(async () => {
    reported = []
    blamed = []
    const made = await setup({ onRecovery: each => reported.push(each), onInvalidData: peerId => blamed.push(peerId) })
    ;({ cluster, log, stream } = made)
    clients = [made.client]
    tokens = await appendNumbers(stream, 0, 5)
  })
  afterEach(async () => {
    await Promise.all(clients.map(async client => await client.close()))
    expect(blamed).to.deep.equal([])
  })

  const put = (...texts: string[]): void => {
    texts.forEach(each => log.put([Buffer.from(each)]))
  }
  const read = async (options?: ReadOptions): Promise<string[]> =>
    (await collect(stream.stream(options))).map(({ data }) => text(data))
  /** Adds segments with a record each, which the recovery will cut off. */
  const grow = (count: number): void => {
    for (let index = 0; index < count; index++) {
      log.seal(log.tail.descriptor.shards)
      put('lost')
    }
  }

  describe('is read', () => {
    for (const trust of ['majority', 'node'] as const) {
      it(`across the gap from every position, with trust in the ${trust}`, async () => {
        const { cut, end, resumeAt } = await log.recover(3)
        put('new 0', 'new 1')
        const all = [...numbers(0, 3), 'new 0', 'new 1']

        expect(await read({ trust })).to.deep.equal(all)
        expect(await read({ trust, after: tokens[2] })).to.deep.equal(all.slice(3))
        for (const height of [cut, resumeAt]) {
          expect(await read({ trust, from: height }), `from ${height}`).to.deep.equal(all.slice(3))
          expect(await read({ trust, until: height }), `until ${height}`).to.deep.equal(all.slice(0, 3))
        }
        for (const height of [cut + 1, end, end + 1, 1e6]) {
          for (const range of [{ from: height }, { until: height }, { from: height, until: 2e6 }]) {
            expect(await rejection(read({ trust, ...range })), JSON.stringify(range))
              .to.include({ name: 'LostRecordsError', cut, resumeAt })
          }
        }
        expect(await read({ trust, last: 3 })).to.deep.equal(all.slice(2))
        expect(await read({ trust, from: 1, limit: 3 })).to.deep.equal(all.slice(1, 4))
      })
    }

    it("from the position after each batch, also between the recovery's own blocks", async () => {
      const { cut, end, resumeAt } = await log.recover(3)
      put('new')
      const positions = []
      const batches = stream.batches({ from: cut - 1, trust: 'node' })
      for await (const { to } of batches) {
        positions.push([to, batches.position])
      }

      expect(positions).to.deep.equal([[cut, cut], [cut + 1, cut], [end, resumeAt], [resumeAt + 1, resumeAt + 1]])
    })

    it('with its last record as the tail, also after two recoveries without a record in between', async () => {
      await log.recover(3)
      const { resumeAt } = await log.recover(log.end)
      const reads = (): number => cluster.nodes.reduce((sum, node) => sum + node.reads.length, 0)
      const before = reads()

      expect(await stream.tail()).to.include({ end: resumeAt, height: 2, token: tokens[2] })
      expect(reads() - before).to.equal(2)
    })

    it('by a client that remembers lost segments with higher numbers, which reports the recovery once', async () => {
      grow(4)
      await read()
      const recovery = await log.recover(3)
      put('new')

      expect(await read({ from: recovery.resumeAt })).to.deep.equal(['new'])
      expect(await read()).to.deep.equal([...numbers(0, 3), 'new'])
      expect((await stream.recoveries()).map(({ id }) => id)).to.deep.equal([recovery.id])
      expect(reported.map(({ id }) => id)).to.deep.equal([recovery.id])
    })

    it('after a later restore from an older backup, which replaces the first recovery', async () => {
      await log.recover(4)
      put('lost')
      await read()
      const { id } = await log.recover(2)
      put('new')

      expect(await read()).to.deep.equal([...numbers(0, 2), 'new'])
      expect((await stream.recoveries()).map(each => each.id)).to.deep.equal([id])
    })

    it('and verified, and its gap is not counted', async () => {
      const { id, end } = await log.recover(3)
      put('new')
      const { entries: blocks, recoveries } = await stream.verify()

      expect([blocks.data, recoveries.map(each => each.id)]).to.deep.equal([4, [id]])
      expect(await stream.countBetween(1, log.end)).to.equal(end - 1 + 1)
      expect(await stream.countBetween(1e6, log.end)).to.equal(1)
    })

    it('by followers that have lost nothing, though they had entered a lost segment', async () => {
      const followers = [stream.stream({ from: 4, follow: true }), stream.stream({ from: 4, follow: true })]
      await Promise.all(followers.map(async each => await each.next()))
      const next = Promise.all(followers.map(async each => (await each.next()).value?.text()))
      log.seal(log.tail.descriptor.shards)
      const lost = log.tail.id
      await eventually(
        'they wait there',
        () => cluster.nodes.some(node => node.reads.some(each => each.segment === lost))
      )
      await log.recover(5)
      put('new')

      expect(await next).to.deep.equal(['new', 'new'])
      await Promise.all(followers.map(async each => await each.return()))
    })
  })

  describe('throws LostRecordsError', () => {
    const expectLost = (err: Error, { id, cut, resumeAt }: Recovery, rest: object): void => {
      expect(err).to.be.instanceOf(LostRecordsError).and.include({ recovery: id, cut, resumeAt, ...rest })
    }

    it('for a lost token, also of a lost segment, but not for one that an intact segment never had', async () => {
      const [first] = tokens[0]!.split('.')
      log.seal(log.tail.descriptor.shards)
      const [last, lost] = await appendNumbers(stream, 5, 7)
      grow(1)
      const { token: ofLostSegment } = await stream.tail()
      const recovery = await log.recover(7)

      for (const token of [lost!, ofLostSegment!]) {
        expectLost(await rejection(read({ after: token })), recovery, { token: last })
        expectLost(await rejection(stream.fetch(token)), recovery, { token: last })
        expectLost(await rejection(stream.poll({ after: token })), recovery, { token: last })
      }
      expect(await rejection(stream.fetch(`${first}.${lost!.split('.')[1]}`)))
        .to.be.instanceOf(RecordNotFoundError)
    })

    // the reader is within the recovery's own blocks, at their end, beyond it, and in a lost segment
    for (const [cut, segments] of [[4, 0], [3, 0], [1, 0], [3, 2]] as const) {
      it(`to a follower that has seen ${5 - cut} lost blocks and ${segments} lost segments`, async () => {
        grow(segments)
        const follower = stream.stream({ follow: true })
        for (let index = 0; index < 5 + segments; index++) {
          await follower.next()
        }
        const failure = rejection(follower.next())
        const recovery = await log.recover(cut)
        put('new')

        expectLost(await failure, recovery, { token: tokens[cut - 1] })
      })
    }

    for (const [what, remaining] of [['some', 1], ['all', 0]] as const) {
      it(`to a writer that has lost ${what} of its blocks, with its last remaining sequence`, async () => {
        const writer = stream.writer()
        writer.write('first')
        await writer.flush()
        writer.write('second')
        await writer.flush()
        const recovery = await log.recover(5 + remaining)
        writer.write('third')

        expectLost(await rejection(writer.flush()), recovery, { sequence: remaining })
        expect(await read({ from: 5 })).to.deep.equal(['first'].slice(0, remaining))
      })
    }

    it('not to a writer that has lost nothing, even if the master has forgotten it', async () => {
      put('lost')
      const { resumeAt } = await log.recover(5)
      expect((await stream.append('next')).height).to.equal(resumeAt)
      log.forgetProducers()

      expect((await stream.append('after that')).height).to.equal(resumeAt + 1)
    })
  })

  describe('proves', () => {
    it("old blocks with the shards' receipt, and others through the recovery", async () => {
      const receipt = log.receipt()
      put('without a receipt', 'lost')
      const { id, resumeAt } = await log.recover(6, receipt)
      grow(20)
      const old = await stream.prove({ height: 3, count: 3 })

      expect(await verifyProof(old, verifySignature)).to.deep.include({ from: 3, to: 5, recoveries: [] })
      for (const height of [5, log.end - 1]) {
        const proof = await stream.prove({ height })
        expect(await rejection(verifyProof(proof, verifySignature))).to.be.instanceOf(RecoveryNotAcceptedError)
        expect((await verifyProof(proof, verifySignature, { recoveries: [id] })).records).to.have.length(1)
      }
      expect(await rejection(stream.prove({ height: resumeAt - 1 }))).to.be.instanceOf(RecordNotFoundError)
    })

    it('a lost block with the proof from before', async () => {
      const proof = await stream.prove(tokens[4]!)
      await log.recover(3)

      expect((await verifyProof(proof, verifySignature)).records[0]!.token).to.equal(tokens[4])
    })
  })

  it("that is the catalog doesn't match a checkpoint beyond its cut, and the error names the recovery", async () => {
    cluster.catalog.seal(cluster.shards)
    const catalog = await clients[0]!.cluster.catalog()
    const { id } = await cluster.catalog.recover(0)
    clients.push(
      new Client(new FakeConnector(cluster), { clock: patientClock, peers: cluster.peers, deadlineMs: 200, catalog })
    )

    expect(await rejection(clients[1]!.cluster.catalog())).to.be.instanceOf(HistoryMismatchError).and.include({
      recovery: id
    })
  })

  it('is only followed through a recovery with a new key by clients that trust it', async () => {
    const key = cluster.node(0).peerId
    await log.recover(3, undefined, key)
    put('new')
    const readWith = async (trustKeys?: string[]): Promise<number> => {
      const options = { clock: patientClock, peers: cluster.peers, deadlineMs: 200, onInvalidData: () => {}, trustKeys }
      clients.push(new Client(new FakeConnector(cluster), options))
      return (await collect((await clients.at(-1)!.openStream(log.stream)).stream())).length
    }

    expect(await readWith([key])).to.equal(4)
    expect((await rejection(readWith())).message).to.include('--trust-key')
  })

  describe('as the source or target of a pipeline', () => {
    let target: Stream
    let targetLog: FakeLog
    let running: Promise<void>
    let stop: AbortController

    const start = (): void => {
      stop = new AbortController()
      running = stream.pipe(target, { name: 'copy', signal: stop.signal })
    }
    const has = async (...texts: string[]): Promise<void> => {
      await eventually('the target has the blocks', () => targetLog.data.length >= texts.length)
      expect(targetLog.data.map(text)).to.deep.equal(texts)
    }

    beforeEach(async () => {
      target = await clients[0]!.createStream('copies', { content: 'bytes' })
      targetLog = cluster.log(target.id)
      start()
      await has(...numbers(0, 5))
    })
    afterEach(async () => {
      stop.abort()
      await running
    })

    it('keeps the results of lost blocks, continues, and counts them', async () => {
      await log.recover(3)
      put('new')
      await has(...numbers(0, 5), 'new')
      stop.abort()
      await running

      expect(await target.pipeline('copy').verify()).to.include({ records: 4, ofLostRecords: 2, leftOut: 0 })
    })

    it("doesn't count the gap as lag", async () => {
      stop.abort()
      await running
      const { end } = await log.recover(5)
      put('new')

      expect((await target.pipeline('copy').info()).lag).to.equal(end - 5 + 1)
    })

    it('writes lost results again after a restart, although the checkpoint counts them as done', async () => {
      stop.abort()
      await running
      await targetLog.recover(0)
      start()

      await has(...numbers(0, 5))
    })

    it('writes lost results again while it runs', async () => {
      await targetLog.recover(0)
      put('new')

      await has(...numbers(0, 5), 'new')
    })
  })
})
