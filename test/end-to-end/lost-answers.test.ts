/** A write's answer is lost, and its repeat is refused. The caller must not be told that nothing was written. */
import { expect } from 'chai'
import { BusyError, DeadlineError, NotAllowedError, QuotaError, StreamLockedError } from '../../src/base/errors.js'
import { encodeRecord, FrameBuilder, fromText, producerIdOf } from '../../src/chain/index.js'
import { probeFrame } from '../../src/client/write/probe-frame.js'
import { failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { Quota } from '../../src/chain/index.js'

describe('a write whose answer is lost', () => {
  let cluster: VirtualCluster
  let operator: Client
  let client: Client
  let streams = 0

  before(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
    operator = await cluster.operator()
    client = await cluster.connect()
  })

  after(async () => {
    await cluster.stop()
  })

  /** Creates a stream, and returns the operator's handle and the client's handle. */
  async function create (quota: Quota): Promise<{ readonly own: Stream, readonly granted: Stream }> {
    const own = await operator.createStream(`orders-${streams++}`, { keyIndex: true })
    await operator.access.grant({ subject: client.peerId, rights: ['read', 'append'], streams: own.name, quota })
    await cluster.sleep(1_000)

    return { own, granted: await client.openStream(own.name) }
  }

  /** Drops all answers to a write until `meanwhile` has run, and returns the write's error. */
  async function withoutAnswer (write: () => Promise<unknown>, meanwhile: () => Promise<unknown>): Promise<Error> {
    const { network } = cluster.world
    for (const { peerId } of cluster.file.nodes) {
      network.cut(peerId, client.peerId)
    }
    const failure = failureOf(write())
    await cluster.sleep(1_000)
    await meanwhile()
    for (const { peerId } of cluster.file.nodes) {
      network.host(peerId)!.disconnect(client.peerId)
    }
    network.healAll()
    await cluster.sleep(65_000)

    return await failure
  }

  const writes: Record<string, (stream: Stream, key: string) => Promise<unknown>> = {
    'an append': async (stream, key) => await stream.append(recordOf(key)),
    'a transaction with a condition': async (stream, key) =>
      await client.transaction(tx => {
        tx.append(stream, recordOf(key), { ifAbsent: true })
      })
  }
  const refusals = [
    { kind: QuotaError, bytesPerSecond: 1_000, cause: async () => {/* the write itself uses up the quota */} },
    { kind: StreamLockedError, bytesPerSecond: 1_000_000, cause: async (own: Stream) => await own.lock() },
    {
      kind: NotAllowedError,
      bytesPerSecond: 1_000_000,
      cause: async ({ name }: Stream) =>
        await operator.access.revoke({ subject: client.peerId, rights: ['append'], streams: name })
    }
  ]

  for (const [name, write] of Object.entries(writes)) {
    for (const { kind, bytesPerSecond, cause } of refusals) {
      it(`has an unknown outcome if it is ${name}, and its repeat gets a ${kind.name}`, async () => {
        const { own, granted } = await create({ bytesPerSecond })
        await write(granted, 'small')

        const failure = await withoutAnswer(async () => await write(granted, 'large'), async () => await cause(own))

        expect(failure).to.be.instanceOf(DeadlineError)
        expect(failure.cause).to.be.instanceOf(kind)
        const refused = failureOf(write(granted, 'later'))
        await cluster.sleep(65_000)
        expect(await refused).to.be.instanceOf(kind)
        expect((await own.poll({ fresh: true })).map(block => block.key())).to.deep.equal(['small', 'large'])
      })
    }
  }

  it('is sent again alone if a neighbor in its frame lacks a permission', async () => {
    const own = await operator.createStream('shared', { keyIndex: true })
    await operator.access.grant({ subject: client.peerId, rights: ['append'], streams: own.name })
    await cluster.sleep(1_000)
    const granted = await client.openStream(own.name)
    await granted.append(recordOf('opens the session'))

    for (const id of ['first', 'second']) {
      const failure = await withoutAnswer(async () => {
        const plain = granted.append(recordOf(id), { id })
        const refused = failureOf(granted.append(recordOf('conditional'), { ifAbsent: true }))
        await plain
        throw await refused
      }, async () => {})
      expect(failure).to.be.instanceOf(NotAllowedError)
    }
    expect((await own.poll({ fresh: true })).map(block => block.key()))
      .to.deep.equal(['opens the session', 'first', 'second'])
  })

  it("isn't reported as unwritten while the master still checks its condition", async () => {
    const own = await operator.createStream('checked', { keyIndex: true })
    await own.append(recordOf('opens the segment'))
    const master = cluster.indexOf((await cluster.masterOf(operator, own)).peerId)
    const { services: { append }, clock } = cluster.world.machines[master]!.life!.core!.runtime
    const head = { stream: own.id, producerName: 'slow', ack: 'quorum', ackTimeoutMs: 5_000 } as const
    const producer = producerIdOf(operator.peerId, head.producerName)
    const builder = new FrameBuilder({ producer, sequences: true })
    builder.add(encodeRecord({ key: fromText('key'), headers: [], value: fromText('value') }), 1)
    const probe = async (): Promise<Error> =>
      await failureOf(append.place({ ...head, ...probeFrame(producer, clock) }, operator.peerId))

    const conditional = { ...head, frame: builder.finish(), follows: 0, expectKey: [{ index: 0 }] }
    const writing = append.place(conditional, operator.peerId)
    expect(await probe()).to.be.instanceOf(BusyError)
    await writing
    expect(await probe()).to.include({ name: 'SequenceGapError', expected: 2 })
  })

  it('has an unknown outcome if its condition was met, and the permission to read is revoked since', async () => {
    const { own, granted } = await create({ bytesPerSecond: 1_000_000 })
    await granted.append(recordOf('small'))
    const failure = await withoutAnswer(
      async () => await granted.append(recordOf('conditional'), { ifAbsent: true }),
      async () => await operator.access.revoke({ subject: client.peerId, rights: ['read'], streams: own.name })
    )

    expect(failure).to.be.instanceOf(DeadlineError)
    expect(failure.cause).to.be.instanceOf(NotAllowedError)
    expect((await own.poll({ fresh: true })).map(block => block.key())).to.deep.equal(['small', 'conditional'])
  })
})

function recordOf (key: string): { readonly key: string, readonly value: string } {
  return { key, value: '.'.repeat(key === 'large' ? 200_000 : 1) }
}
