import { expect } from 'chai'
import { KeyedLog } from '../../../src/cluster/keyed-log.js'
import { KeyedBlock } from '../../../src/cluster/pb/keyed-log.pb.js'
import { MemoryStream } from './memory-stream.js'
import { ManualClock } from '../../manual-clock.js'
import type { LogStream } from '../../../src/cluster/keyed-log.js'

const clock = new ManualClock()
const { signal } = new AbortController()

async function load (stream: LogStream): Promise<KeyedLog> {
  return await KeyedLog.load(stream, clock, signal)
}

function stateOf (log: KeyedLog): Record<string, string> {
  return Object.fromEntries(
    Array.from(log.entries(), ([key, value]) => [key, Buffer.from(value).toString()]).sort(([a], [b]) =>
      a! < b! ? -1 : 1
    )
  )
}

describe('a log of keys and values', () => {
  it('has the same state after each load, and reads a bounded part of its stream', async () => {
    const stream = new MemoryStream()
    const expected: Record<string, string> = {}
    let log = await load(stream)
    for (let n = 0; n < 4_000; n++) {
      // some keys are written once and stay, others change all the time or go
      const key = n % 50 === 0 ? `rare ${n}` : `often ${n % 7}`
      const value = n % 11 === 0 && n % 50 !== 0 ? undefined : `${n}`.repeat(200)
      await log.write([[key, value == null ? undefined : Buffer.from(value)]])
      if (value == null) {
        delete expected[key]
      } else {
        expected[key] = value
      }
      if (n % 400 === 399) {
        log = await load(stream)
        expect(stateOf(log)).to.deep.equal(
          Object.fromEntries(Object.entries(expected).sort(([a], [b]) => a < b ? -1 : 1))
        )
      }
    }

    const read: number[] = []
    await load({
      append: stream.append,
      tail: async () => await stream.tail(),
      async *stream (range) {
        for await (const block of stream.stream(range)) {
          read.push(block.data.length)
          yield block
        }
      }
    })
    expect(stream.bytes).to.be.greaterThan(2_500_000)
    expect(read.reduce((sum, bytes) => sum + bytes, 0)).to.be.lessThan(2 * log.liveBytes + 1024 * 1024 + 512 * 1024)
  })

  it('needs a bounded part of its stream, in blocks that fit, if one large value changes again and again', async () => {
    const stream = new MemoryStream()
    const log = await load(stream)
    await log.write(Array.from({ length: 500 }, (_, n) => [`small ${n}`, Buffer.alloc(4_000)]))
    await log.write([['large and quiet', Buffer.alloc(850_000)]])
    let most = 0
    for (let n = 0; n < 40; n++) {
      await log.write([['large', Buffer.alloc(850_000, n)]])
      const blocks = [...stream.blocks]
      const { from } = KeyedBlock.decode(blocks.at(-1)![1])
      most = Math.max(most, blocks.reduce((sum, [at, data]) => sum + (at >= from ? data.length : 0), 0))
    }

    expect(most).to.be.lessThan(3.5 * log.liveBytes + 3 * 1024 * 1024)
    expect(Math.max(...Array.from(stream.blocks.values(), data => data.length))).to.be.lessThan(900_000)
    expect([...(await load(stream)).entries()]).to.have.length(502)
  })

  it('reads large values from the stream once the cache has lost them, also to repeat them', async () => {
    const stream = new MemoryStream()
    const cache = new Map<object, Uint8Array>()
    const options = { large: { has: (key: string) => key.startsWith('large'), cache } }
    const log = await KeyedLog.load(stream, clock, signal, options)
    const values = Array.from({ length: 30 }, (_, n) => new Uint8Array(100_000).fill(n))
    await log.write([['small', Buffer.from('1')], ...values.map((value, n) => [`large ${n}`, value] as const)])
    await log.write([['large 0', undefined]])
    expect(cache.size).to.equal(29)

    cache.clear()
    const end = (await stream.tail()).height! + 1
    await log.moveTo(end)
    expect(log.from).to.equal(end)
    for (const height of [...stream.blocks.keys()].filter(height => height < end)) {
      stream.blocks.delete(height)
    }
    cache.clear()
    for (const each of [log, await KeyedLog.load(stream, clock, signal, options)]) {
      expect(stateOf(each)).to.deep.equal({ small: '1' })
      expect([...each.largeEntries()]).to.deep.equal(values.map((_, n) => [`large ${n}`, 100_000]).slice(1))
      for (const [n, value] of values.entries()) {
        const found = await each.get(`large ${n}`)
        expect(found && Buffer.compare(found, value)).to.equal(n === 0 ? undefined : 0)
      }
      each.close()
    }
    expect(cache.size).to.equal(0)
  })

  it('starts empty if its last block is below a given height', async () => {
    const stream = new MemoryStream()
    await (await load(stream)).write([['a', Buffer.from('1')]])
    const log = await KeyedLog.load(stream, clock, signal, { since: 2 })
    await log.write([['b', Buffer.from('2')]])
    expect(stateOf(await load(stream))).to.deep.equal({ b: '2' })
  })

  it('writes what arrives during a write in one block', async () => {
    const stream = new MemoryStream()
    const log = await load(stream)
    await Promise.all(Array.from({ length: 100 }, async (_, n) => {
      await log.write([[`${n}`, Buffer.from('x')]])
    }))
    expect(stream.blocks.size).to.be.lessThan(4)
    expect(Object.keys(stateOf(await load(stream)))).to.have.length(100)
  })

  it('rejects all writes after another node has written', async () => {
    const stream = new MemoryStream()
    const [one, other] = [await load(stream), await load(stream)]
    await one.write([['a', Buffer.from('1')]])
    expect(await one.isCurrent(signal)).to.equal(true)
    expect(await other.isCurrent(signal)).to.equal(false)
    for (let times = 0; times < 2; times++) {
      const failure = await other.write([['a', Buffer.from('2')]]).catch((err: unknown) => err)
      expect(failure).to.equal(other.failure)
    }
    expect(stateOf(await load(stream))).to.deep.equal({ a: '1' })
  })
})
