import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import type { Client, StreamRecord } from '../../src/api/surface.js'

const WRITERS = 16
const KEYS_PER_WRITER = 8
/** sets the pace of a writer, which doesn't wait for acknowledgements */
const PAUSE_MS = 20

/** Follows the numbers of each key, which count from 1. */
class KeyOrder {
  readonly last = new Map<string, number>()
  /** records that came before an earlier one of their key */
  readonly early: string[] = []
  count = 0
  repeats = 0

  add (block: StreamRecord): void {
    const [key, number] = [Buffer.from(block.parts().key!).toString(), Number(block.text())]
    const last = this.last.get(key) ?? 0
    if (number <= last) {
      this.repeats++
      return
    }
    if (number > last + 1) {
      this.early.push(`${key} has ${number} after ${last}, in partition ${block.partition}`)
    }
    this.last.set(key, number)
    this.count += number - last
  }
}

describe('a stream that grows from three partitions to five while masters are killed', () => {
  let cluster: ProcessCluster
  let clients: Client[]

  before(async () => {
    cluster = await ProcessCluster.start(3)
    clients = await Promise.all([0, 1, 2].map(async () => cluster.connect()))
  })
  after(async () => {
    await cluster.stop()
  })

  it('has every record of 16 writers once, and keeps each key in order for a reader and a group', async () => {
    const [admin, ...others] = clients as [Client, ...Client[]]
    const orders = await admin.createStream('orders', { content: 'records', segmentBytes: 1 << 20, partitions: 3 })
    await orders.group('billing', { order: 'key', sessionTimeoutMs: 5000 }).create()
    const handles = await Promise.all(others.map(async client => client.openStream('orders')))
    const [read, handled, written] = [new KeyOrder(), new KeyOrder(), new Map<string, number>()]
    const [writing, consuming] = [new AbortController(), new AbortController()]
    const { signal } = consuming
    let acknowledged = 0

    const writers = Promise.all(Array.from({ length: WRITERS }, async (_, index) => {
      await using writer = handles[index % handles.length]!.writer({
        deadlineMs: 120_000,
        onAck: ({ count }) => {
          acknowledged += count
        }
      })
      for (let next = 0; !writing.signal.aborted; next++) {
        const key = `${index}-${next % KEYS_PER_WRITER}`
        written.set(key, (written.get(key) ?? 0) + 1)
        writer.write({ key, value: `${written.get(key)}` })
        await delay(PAUSE_MS)
      }
    }))
    const readers = Promise.all([
      ...handles.map(async handle =>
        handle.group('billing').consume(({ record: block }) => {
          handled.add(block)
        }, { concurrency: 16, signal })
      ),
      (async () => {
        for await (const block of handles[0]!.stream({ follow: true, signal })) {
          read.add(block)
        }
      })().catch((err: unknown) => {
        expect(err).to.equal(signal.reason)
      })
    ])
    const failed = Promise.all([writers, readers])
    const progress = async (): Promise<void> => {
      const before = acknowledged
      await Promise.race([failed, eventually('the writers make progress', () => acknowledged > before + 1000)])
    }
    const killMasterOf = async (partition: number, meanwhile = async (): Promise<void> => {}): Promise<void> => {
      const master = await cluster.masterOf(admin, orders.partitions[partition]!)
      await Promise.all([meanwhile(), master.kill('SIGKILL')])
      await progress()
      await master.restart()
      await progress()
    }

    try {
      await progress()
      await killMasterOf(0)
      await killMasterOf(1, async () => {
        await orders.alter({ partitions: 5 })
      })
      await killMasterOf(4)
      writing.abort()
      await writers
      await Promise.race([
        failed,
        eventually('all is read and handled', () => Math.min(read.count, handled.count) >= acknowledged, 120_000)
      ])
    } finally {
      writing.abort()
      consuming.abort()
    }
    await failed

    expect(read).to.deep.include({ last: written, early: [], repeats: 0 })
    expect(handled).to.deep.include({ last: written, early: [] })
    expect(await Promise.all(orders.partitions.map(async one => (await one.tail()).token != null))).to.deep.equal(
      Array(5).fill(true)
    )
  })
})
