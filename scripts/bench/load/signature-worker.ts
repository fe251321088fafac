/** A process that writes and reads signed records. */
import { connectToBuild } from './build-client.js'
import { serveOrders } from './ordered-process.js'
import { mainThreadMs } from '../harness/processes.js'
import type { RunningBuild } from '../harness/builds.js'

export type SignatureOrders = typeof orders

export interface SignatureOrder {
  readonly sign: boolean
  readonly requireSignatures: boolean
  readonly records: number
}

export interface CallCost {
  readonly perSecond: number
  /** the CPU time of this process's main thread for one record */
  readonly mainThreadMicros: number
}

const RECORD = { value: Buffer.alloc(1024) }

const client = await connectToBuild(JSON.parse(process.argv[2]!) as RunningBuild['target'])

const orders = {
  /** Writes and reads a new stream, and returns the cost of each call. */
  async writeAndRead ({ sign, requireSignatures, records }: SignatureOrder): Promise<Record<string, CallCost>> {
    const stream = await client.createStream(crypto.randomUUID(), { content: 'records', requireSignatures })
    const costs: Record<string, CallCost> = {}
    const measure = async (call: string, work: () => Promise<void>): Promise<void> => {
      const startMs = performance.now()
      const usedMs = mainThreadMs()
      await work()
      costs[call] = {
        perSecond: 1000 * records / (performance.now() - startMs),
        mainThreadMicros: 1000 * (mainThreadMs() - usedMs) / records
      }
    }
    const read = async (authors?: readonly string[]): Promise<void> => {
      let count = 0
      for await (const record of stream.stream(authors == null ? {} : { authors })) {
        count += Number(authors == null || record.author === client.peerId)
      }
      if (count !== records) {
        throw new Error(`${count} of ${records} records were read`)
      }
    }

    await using writer = stream.writer({ sign })
    await measure('write', async () => await writer.sink(Array.from({ length: records }, () => RECORD)))
    if (!requireSignatures) {
      await measure('read', read)
    }
    if (sign && !requireSignatures) {
      await measure('read with authors', async () => await read([client.peerId]))
    }
    await stream.remove({ graceMs: 0 })

    return costs
  }
}

serveOrders(orders)
