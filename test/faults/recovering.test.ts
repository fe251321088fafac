/** A stream whose last segment has permanently lost most of its shards continues as a new stream, with what is left. */
import { join } from 'node:path'
import { expect } from 'chai'
import { InvalidArgumentError, StreamLockedError, StreamUnavailableError } from '../../src/base/errors.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import type { Client } from '../../src/client/index.js'

const SEGMENT_BYTES = 64 * 1024

describe('a stream that has permanently lost its majority', () => {
  let cluster: LocalCluster
  let operator: Client
  /** the same operator, with a shorter timeout */
  let hasty: Client

  before(async () => {
    cluster = await LocalCluster.start(5)
    operator = await cluster.operator()
    hasty = await cluster.connect(undefined, {
      privateKey: await loadKey(join(cluster.dir, OPERATOR_KEY_FILE)),
      deadlineMs: 4_000
    })
  })
  after(async () => {
    await cluster.stop()
  })

  it('continues under its name with the remaining blocks, once its owner accepts the loss', async () => {
    // the catalog is on the first three nodes, and must do without one of them at most
    const isElsewhere = (peerId: string): boolean => cluster.indexOf(peerId) > 2
    const orders = await eventually('a stream with a shard on another one', async () => {
      const stream = await operator.createStream(`orders-${Math.random()}`, {
        replication: 3,
        segmentBytes: SEGMENT_BYTES
      })
      return (await stream.info()).segments[0]!.shards.some(({ peerId }) => isElsewhere(peerId)) && stream
    })
    const { name } = orders
    const texts = Array.from({ length: 30 }, (_, number) => `block ${number} `.padEnd(6_000, '.'))
    for (const text of texts) {
      await orders.append(text, { ack: 'all' })
    }
    expect(await failureOf(hasty.recoverStream(name))).to.be.instanceOf(InvalidArgumentError).with.property('message')
      .that.includes('can be written to')

    const { segments } = await orders.info()
    const gone = segments.at(-1)!.shards.map(({ peerId }) => peerId).sort((a, b) =>
      Number(isElsewhere(b)) - Number(isElsewhere(a))
    ).slice(0, 2)
    for (const peerId of gone) {
      await cluster.stopNode(cluster.indexOf(peerId))
    }
    expect(await failureOf(hasty.recoverStream(name))).to.be.instanceOf(InvalidArgumentError).with.property('message')
      .that.includes('may come back')
    for (const peerId of gone) {
      await operator.cluster.remove(peerId, { force: true, acceptLoss: true })
    }
    expect(await failureOf(hasty.recoverStream(name))).to.be.instanceOf(InvalidArgumentError).with.property('message')
      .that.includes('acceptLoss')

    const recovery = await operator.recoverStream(name, { acceptLoss: true })
    expect(recovery).to.deep.include({ ancestor: orders.id, blocks: texts.length, missing: [] })
    expect(recovery.unconfirmed).to.deep.equal({ from: segments.at(-1)!.baseHeight, to: recovery.end })
    expect(recovery.stream.ancestor).to.equal(orders.id)
    const client = await cluster.connect(
      cluster.file.nodes.flatMap(({ peerId }, index) => gone.includes(peerId) ? [] : [index])
    )
    const again = await client.openStream(name)
    expect(again.id).to.equal(recovery.stream.id)
    await again.append('one more')
    const read = (blocks: ReadonlyArray<{ readonly data: Uint8Array }>): string[] =>
      blocks.map(({ data }) => Buffer.from(data).toString())
    expect(read(await collect(again.stream({ fresh: true })))).to.deep.equal([...texts, 'one more'])

    const old = await client.openStream(orders.id)
    expect(read(await collect(old.stream({ fresh: false, trust: 'node' })))).to.deep.equal(texts)
    const refused = await failureOf(old.writer({ deadlineMs: 2_000 }).append('to nobody'))
    expect(
      refused instanceof StreamLockedError || refused instanceof StreamUnavailableError ||
        refused.name === 'DeadlineError',
      String(refused)
    ).to.equal(true)
  })
})
