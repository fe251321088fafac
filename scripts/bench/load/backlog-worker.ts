/** A process that writes a backlog, reads it, or appends alongside its readers. */
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { connectToBuild } from './build-client.js'
import { serveOrders } from './ordered-process.js'
import type { Client } from '../../../src/api/index.js'
import type { RunningBuild } from '../harness/builds.js'

export type BacklogOrders = typeof orders

const MIB = 2 ** 20
/** So a number of KiB is a number of records. */
const RECORD = { value: randomBytes(1024) }
const SMALL_RECORD = { value: randomBytes(100) }
/** The small records go to three partitions in turn, so that every node is a master. */
const LIVE_PARTITIONS = 3
/** A steady writer writes what is due this often, in ms. */
const STEP_MS = 5

const target = JSON.parse(process.argv[2]!) as RunningBuild['target']
const operator = await connectToBuild(target, true)
const readers: Client[] = []
/** Ends the order `keepWriting`, and returns its rate in MiB/s. */
let stopWriting: () => Promise<number>

const orders = {
  /** Creates a stream, and writes to it as fast as possible. Returns the rate in MiB/s. */
  async fill ({ name, mib, isArchived = false }: { name: string, mib: number, isArchived?: boolean }): Promise<number> {
    const stream = await operator.createStream(name, { content: 'records', segmentBytes: 32 * MIB })
    await using writer = stream.writer()
    const beganMs = performance.now()
    for (let written = 0; written < mib * 1024; written++) {
      if (!writer.write(RECORD)) {
        await writer.drained()
      }
    }
    await writer.flush()
    const mibPerSecond = 1000 * mib / (performance.now() - beganMs)
    if (isArchived) {
      await operator.cluster.archive.enable({ keepLocalMs: 0 })
    }

    return mibPerSecond
  },

  /** Appends small records at random moments, without waiting for earlier ones. Returns their latencies in ms. */
  async appendAtRandom ({ perSecond, seconds }: { perSecond: number, seconds: number }): Promise<number[]> {
    const endMs = performance.now() + 1000 * seconds

    return await appendWhile(perSecond, () => performance.now() < endMs)
  },

  /** Begins to write to a stream at a steady rate, and to append a few small records on every node. */
  async keepWriting ({ name, mibPerSecond }: { name: string, mibPerSecond: number }): Promise<void> {
    let isWriting = true
    const running = Promise.all([writeWhile(name, mibPerSecond, () => isWriting), appendWhile(30, () => isWriting)])
    stopWriting = async () => {
      isWriting = false
      const [rate] = await running
      return rate
    }
  },

  async stopWriting (_: undefined): Promise<number> {
    return await stopWriting()
  },

  /** Reads the first records of a stream again and again, from random places. Returns the rate in MiB/s. */
  async readOld (order: { name: string, mib: number, connections: number, seconds: number }): Promise<number> {
    const { name, mib, connections, seconds } = order
    while (readers.length < connections) {
      readers.push(await connectToBuild(target))
    }
    const streams = await Promise.all(readers.slice(0, connections).map(async client => await client.openStream(name)))
    const until = mib * 1024
    const endMs = performance.now() + 1000 * seconds
    let bytes = 0
    await Promise.all(streams.map(async stream => {
      for (let from = Math.floor(Math.random() * until); performance.now() < endMs; from = 0) {
        for await (const { frames } of stream.frames({ from, until })) {
          if (performance.now() >= endMs) {
            break
          }
          bytes += frames.reduce((sum, { length }) => sum + length, 0)
        }
      }
    }))

    return bytes / MIB / seconds
  },

  /** Reads a stream from its start, until it gets a recent record or the time is over. */
  async catchUp ({ name, recentMs, limitMs }: CatchUpOrder): Promise<CatchUp> {
    await using client = await connectToBuild(target)
    const stream = await client.openStream(name)
    const beganMs = Date.now()
    let records = 0
    for await (const { timestamp } of stream.stream({ follow: true })) {
      records++
      const nowMs = Date.now()
      const hasCaughtUp = nowMs - timestamp / 1000 < recentMs && timestamp / 1000 > beganMs
      if (hasCaughtUp || nowMs - beganMs > limitMs) {
        return { hasCaughtUp, records, ms: nowMs - beganMs }
      }
    }

    throw new Error(`The stream ${name} has ended`)
  }
}

export interface CatchUpOrder {
  readonly name: string
  /** The consumer has caught up once it gets a record that is younger than this. */
  readonly recentMs: number
  readonly limitMs: number
}

export interface CatchUp {
  readonly hasCaughtUp: boolean
  readonly records: number
  readonly ms: number
}

serveOrders(orders)

async function appendWhile (perSecond: number, isRunning: () => boolean): Promise<number[]> {
  const settings = { content: 'records', partitions: LIVE_PARTITIONS } as const
  const stream = await operator.createStream('live', settings, { ifExists: 'open' })
  const latencies: Array<Promise<number>> = []
  const append = async (partition: number): Promise<number> => {
    const beganMs = performance.now()
    await stream.append(SMALL_RECORD, { partition })
    return performance.now() - beganMs
  }
  for (let dueMs = performance.now(); isRunning(); dueMs -= Math.log(1 - Math.random()) * 1000 / perSecond) {
    if (dueMs > performance.now()) {
      await delay(Math.max(1, dueMs - performance.now()))
    }
    latencies.push(append(latencies.length % LIVE_PARTITIONS))
  }

  return await Promise.all(latencies)
}

/** Returns the rate that the writer has reached, in MiB/s. */
async function writeWhile (name: string, mibPerSecond: number, isRunning: () => boolean): Promise<number> {
  await using writer = (await operator.openStream(name)).writer()
  const beganMs = performance.now()
  const seconds = (): number => (performance.now() - beganMs) / 1000
  let written = 0
  while (isRunning()) {
    for (const due = seconds() * mibPerSecond * 1024; written < due && isRunning(); written++) {
      if (!writer.write(RECORD)) {
        await writer.drained()
      }
    }
    await delay(STEP_MS)
  }
  await writer.flush()

  return written / 1024 / seconds()
}
