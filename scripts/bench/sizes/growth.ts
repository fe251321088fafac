/** The two things of which a node can have many: sealed segments and idle partitions. */
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { StreamNotFoundError } from '../../../src/base/errors.js'
import { fillStoppedNodes, SizedCluster } from './sized-cluster.js'
import type { Client, Stream } from '../../../src/api/surface.js'

const SEGMENT_BYTES = 65_536
/** The sealed segments are spread evenly over this many streams. */
const FILLED_STREAMS = 20
const PARTITIONS_PER_STREAM = 200
const SAMPLE_SEGMENTS = 100
/** how long the slowest node gets to finish what a majority has acknowledged, in ms */
const FOLLOWERS_MS = 1_000

export interface Growth {
  readonly unit: string
  readonly defaultSizes: readonly number[]
  /** Grows the stopped cluster in a directory to a size, which is rounded up to a multiple of 20. */
  fillStopped?(data: string, build: string, size: number): Promise<void>
  /** Grows the running cluster to a size, which is rounded up to a multiple of 200. */
  fillRunning?(client: Client, size: number): Promise<void>
  /** Adds a few more through the running nodes, in a new stream. Returns how many it has added. */
  addSample(client: Client, name: string): Promise<number>
}

export const GROWTHS: Readonly<Record<'segments' | 'partitions', Growth>> = {
  segments: {
    unit: 'sealed segments',
    defaultSizes: [0, 10_000, 30_000, 100_000],
    fillStopped: async (data, build, size) => {
      const streams = await SizedCluster.use(data, build, async (_, client) => {
        const ids = []
        for (let index = 0; index < FILLED_STREAMS; index++) {
          const name = `filled-${index}`
          const stream = await openIfThere(client, name) ??
            await client.createStream(name, { content: 'bytes', segmentBytes: SEGMENT_BYTES })
          ids.push(stream.id)
        }
        await delay(FOLLOWERS_MS)
        return ids
      })
      await fillStoppedNodes(data, streams, Math.ceil(size / FILLED_STREAMS))
    },
    addSample: async (client, name) => {
      const stream = await client.createStream(name, { content: 'bytes', segmentBytes: SEGMENT_BYTES })
      for (let index = 0; index < SAMPLE_SEGMENTS; index++) {
        // Eight of these blocks fill a segment.
        await Promise.all(Array.from({ length: 8 }, async () => await stream.append(randomBytes(7_000))))
      }
      return (await stream.info()).segments.at(-1)!.number
    }
  },
  partitions: {
    unit: 'idle partitions',
    defaultSizes: [0, 1_000, 5_000, 20_000],
    fillRunning: async (client, size) => {
      for (let from = 0; from < size; from += PARTITIONS_PER_STREAM) {
        if (await openIfThere(client, `filled-${from}`) == null) {
          await addPartitionedStream(client, `filled-${from}`)
        }
      }
    },
    addSample: addPartitionedStream
  }
}

/** Opens a stream; returns undefined if it doesn't exist. */
export async function openIfThere (client: Client, name: string): Promise<Stream | undefined> {
  try {
    return await client.openStream(name)
  } catch (err) {
    if (err instanceof StreamNotFoundError) {
      return undefined
    }
    throw err
  }
}

/** Creates a stream with one record in each partition, and returns the number of partitions. */
async function addPartitionedStream (client: Client, name: string): Promise<number> {
  const partitions = PARTITIONS_PER_STREAM
  const stream = await client.createStream(name, { content: 'records', partitions, segmentBytes: SEGMENT_BYTES })
  await Promise.all(
    Array.from({ length: partitions }, async (_, partition) => await stream.append({ value: 'x' }, { partition }))
  )

  return partitions
}
