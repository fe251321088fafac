import { expect } from 'chai'
import { json } from '../../src/api/index.js'
import { encodeRecord } from '../../src/chain/index.js'
import { eventually, failureOf } from './eventually.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'

/** These bytes are a valid record too, and must stay a value. */
const LIKE_A_RECORD = Uint8Array.from(encodeRecord({ key: Uint8Array.of(7), headers: [], value: Uint8Array.of(8) }))
/** These are just within and just beyond the memory that a writer reuses. */
const LONG = ['x'.repeat(1021), 'x'.repeat(1022), 'ä'.repeat(511), new Uint8Array(1021).fill(1), new Uint8Array(1022)]
const VALUES = ['text', '', json({ id: 7 }), Uint8Array.of(0xff, 0), LIKE_A_RECORD, ...LONG]
const EXPECTED = VALUES.map(value => ({ key: undefined, headers: [], value: [...Buffer.from(value)] }))

async function recordsIn (stream: Stream): Promise<unknown[]> {
  const records = await stream.poll()

  return records.map(record => ({ key: record.key(), headers: record.parts().headers, value: [...record.bytes()] }))
}

describe('a new stream', () => {
  let cluster: VirtualCluster
  let client: Client

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.connect()
  })

  after(async () => {
    await cluster.stop()
  })

  const WAYS: Record<string, (stream: Stream) => Promise<unknown>> = {
    append: async stream => await Promise.all(VALUES.map(async value => await stream.append(value))),
    'mix of appends': async stream =>
      await Promise.all(
        VALUES.map(async (value, index) => index % 3 === 1 ? await stream.append([value]) : await stream.append(value))
      ),
    list: async stream => await stream.append(VALUES),
    writer: async stream => await stream.writer().sink(VALUES),
    transaction: async stream => await client.transaction(tx => VALUES.forEach(value => tx.append(stream, value))),
    pipeline: async stream => {
      const source = await client.createStream('source')
      await source.append(VALUES.map((_, index) => `${index}`))
      await source.lock()
      await source.pipe(stream, { name: 'values', from: 'start', map: record => VALUES[Number(record.text())] })
    }
  }
  for (const [way, write] of Object.entries(WAYS)) {
    it(`stores text and bytes as records with only a value: ${way}`, async () => {
      const stream = await client.createStream(way.replaceAll(' ', '-'))
      await write(stream)

      expect(await recordsIn(stream)).to.deep.equal(EXPECTED)
    })
  }

  it('takes keys and ids, and erases a key', async () => {
    const stream = await client.createStream('orders')
    await stream.append({ key: 'ada', value: 'book' })
    await stream.append('pen', { id: 'a' })
    expect(await stream.append('pen', { id: 'a' })).to.include({ repeated: true })
    await stream.eraseKey('ada', { delayMs: 0 })

    await eventually('only the other record is left', async () => {
      const records = await stream.poll()
      return records.map(record => record.text()).join() === 'pen'
    })
  })

  it('stores bytes as they are, and refuses keys, if it was created for bytes', async () => {
    const stream = await client.createStream('raw', { content: 'bytes' })
    await stream.append(LIKE_A_RECORD)
    const [record] = await stream.poll()

    expect([[...record!.data], [...record!.bytes()]]).to.deep.equal([[...LIKE_A_RECORD], [...LIKE_A_RECORD]])
    expect(await failureOf(stream.append({ key: 'ada', value: '' }))).to.include({ name: 'InvalidArgumentError' })
  })
})
