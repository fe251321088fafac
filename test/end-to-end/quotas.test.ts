/** Quotas with real nodes: a client over a quota gets an error that names it, and other clients are unaffected. */
import { expect } from 'chai'
import { QuotaError } from '../../src/base/errors.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patienceMs } from '../patience.js'
import type { Client } from '../../src/api/surface.js'

const KIB = 1024

describe('a quota', () => {
  const small = { segmentBytes: 64 * KIB, batchBytesMax: 4 * KIB, replication: 3 }
  let cluster: VirtualCluster
  let operator: Client
  let alice: Client
  let bob: Client

  before(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
    operator = await cluster.operator()
    alice = await cluster.connect()
    bob = await cluster.connect()
    await operator.access.grant({ subject: bob.peerId, rights: ['create'], streams: 'bob.*' })
  })

  after(async () => {
    await cluster.stop()
  })

  it('of streams rejects another one, until one of them is purged', async () => {
    await operator.access.grant({ subject: alice.peerId, rights: ['create'], streams: 'few.*', quota: { streams: 1 } })
    expect((await alice.access.list()).map(({ quota }) => quota)).to.deep.equal([{ streams: 1 }])
    await alice.createStream('few.a', { content: 'bytes', ...small })

    expect(await failureOf(alice.createStream('few.b', { content: 'bytes', ...small }))).to.be.instanceOf(QuotaError)
      .that.includes({
        what: 'streams',
        limit: 1,
        retryable: true
      })
    await bob.createStream('bob.few', { content: 'bytes', ...small })
  })

  it("of streams counts consumer groups, and limits the catalog's space for access lists", async () => {
    await operator.access.grant({
      subject: alice.peerId,
      rights: ['create'],
      streams: 'lists.*',
      quota: { streams: 2 }
    })
    const stream = await alice.createStream('lists.a', { content: 'bytes', ...small })
    await stream.group('first').create()
    expect(await failureOf(stream.group('second').create())).to.be.instanceOf(QuotaError).that.includes({
      what: 'streams',
      limit: 2
    })

    const readers = Array.from({ length: 256 }, () => bob.peerId)
    const change = async (): Promise<void> => {
      for (let times = 0; times < 100; times++) {
        await stream.alter({ readers })
      }
    }
    expect(await failureOf(change())).to.be.instanceOf(QuotaError).that.includes({ what: 'changes an hour' })
    await stream.append('and that is all that is refused')
  })

  it('of storage does not prevent a change of settings when it is just used up', async () => {
    await operator.access.grant({
      subject: alice.peerId,
      rights: ['create'],
      streams: 'one.*',
      quota: { diskSpaceBytes: small.segmentBytes * small.replication }
    })
    const stream = await alice.createStream('one.a', { content: 'bytes', ...small })
    await stream.append('first')
    await stream.alter({ retention: { segments: 3 } })
    await eventually('the settings are others', async () => (await stream.info()).settings.retention?.segments === 3)
    expect(await failureOf(stream.alter({ segmentBytes: 2 * small.segmentBytes }))).to.be.instanceOf(QuotaError)
    await stream.append('second')
  })

  it('of storage stops the writers of streams that would grow, and no others', async () => {
    const roomBytes = 5 * small.segmentBytes * small.replication
    await operator.access.grant({
      subject: alice.peerId,
      rights: ['create'],
      streams: 'room.*',
      quota: { diskSpaceBytes: roomBytes }
    })
    const [stream, other] = await Promise.all([
      alice.createStream('room.a', { content: 'bytes', ...small }),
      bob.createStream('bob.room', { content: 'bytes', ...small })
    ])
    const writeTo = async (of: typeof stream): Promise<void> => {
      const writer = of.writer()
      for (let block = 0; block < 2 * 5 * 64; block++) {
        if (!writer.write(Buffer.alloc(KIB))) {
          await writer.drained()
        }
      }
      await writer.close()
    }

    const [over] = await Promise.all([failureOf(writeTo(stream)), writeTo(other)])
    expect(over).to.be.instanceOf(QuotaError).that.includes({
      what: 'disk space',
      limit: roomBytes,
      subject: alice.peerId
    })
    expect((await stream.info()).segments.length).to.be.within(4, 5)
    expect(await failureOf(alice.createStream('room.b', { content: 'bytes', ...small }))).to.be.instanceOf(QuotaError)

    const newest = async (): Promise<readonly string[]> =>
      (await stream.info()).segments.at(-1)!.shards.map(({ peerId }) => peerId)
    const [leaving] = await newest()
    await operator.cluster.drain(leaving!, { acceptFewerCopies: true })
    await eventually('what is full goes elsewhere all the same', async () => !(await newest()).includes(leaving!))
    await operator.cluster.resume(leaving!)

    await operator.access.grant({
      subject: alice.peerId,
      rights: ['create'],
      streams: 'room.*',
      quota: { diskSpaceBytes: 2 * roomBytes }
    })
    await stream.append('goes on')
  })

  it('of storage does not prevent trimming or locking a stream', async () => {
    await operator.access.grant({
      subject: alice.peerId,
      rights: ['create'],
      streams: 'tight.*',
      quota: { diskSpaceBytes: 3 * small.segmentBytes * small.replication }
    })
    const stream = await alice.createStream('tight.a', { content: 'bytes', ...small })
    const fill = async (): Promise<void> => {
      // the segments within the quota must fill before the deadline, or that is the error
      const writer = stream.writer({ deadlineMs: patienceMs(3_000) })
      const failure = await failureOf((async () => {
        while (true) {
          if (!writer.write(Buffer.alloc(KIB))) {
            await writer.drained()
          }
        }
      })())
      expect(failure).to.be.instanceOf(QuotaError)
    }
    await fill()
    const { segments } = await stream.info()
    await stream.trim({ before: segments.at(-1)!.baseHeight })
    await stream.append('there is room again')
    const other = await eventually(
      'another stream has what the first one gave up',
      async () => await alice.createStream('tight.b', { content: 'bytes', ...small }).catch(() => undefined)
    )
    await other.remove({ graceMs: 0 })

    await fill()
    await stream.alter({ retention: { segments: 1 } })
    await stream.append('and now there always is')
    await stream.lock()
  })

  it('of bytes per second slows down its writers and readers, and gives an error to those with short deadlines', async () => {
    const stream = await operator.createStream('slow', { content: 'bytes', ...small })
    const grant = async (bytesPerSecond: number): Promise<unknown> =>
      await operator.access.grant({
        subject: alice.peerId,
        rights: ['append', 'read'],
        streams: 'slow',
        quota: { bytesPerSecond }
      })
    await grant(8 * KIB)
    const mine = await alice.openStream('slow')
    for (let block = 0; block < 5; block++) {
      await mine.append(Buffer.alloc(3 * KIB))
    }
    expect(await mine.poll({ fresh: true })).to.have.length(5)

    await grant(1)
    // what goes beyond what is left keeps the next ones waiting; the stream's master reads of the new quota in a moment
    const refusal = await eventually('nothing more is taken', async () => {
      const err = await mine.writer({ deadlineMs: 1 }).append(Buffer.alloc(3 * KIB)).then(
        () => undefined,
        (err: unknown) => err
      )
      return err instanceof QuotaError && err.limit === 1 ? err : undefined
    })
    expect(refusal).to.include({ what: 'bytes a second', subject: alice.peerId, pattern: 'slow' })
    await stream.append("the operator's")
  })
})
