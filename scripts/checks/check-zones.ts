/**
 * Checks that nine nodes in three zones survive the failure of each zone in turn, under load. A zone stays away until
 * its shards have moved to the others, and the next one fails once the cluster reports that all copies are back.
 *
 *   npm run check -- zones
 */
import { setTimeout as delay } from 'node:timers/promises'
import { eventually } from '../../test/cluster/eventually.js'
import { expectLines, LineWriter } from '../../test/cluster/lines.js'
import { ProcessCluster } from '../../test/cluster/process-cluster.js'
import type { Client, CopyCount, Stream } from '../../src/api/surface.js'

const ZONES = ['a', 'b', 'c']
const NODES = 9
/** the replication of each stream */
const REPLICATIONS = [3, 3, 3, 3, 5, 5]
const SEGMENT_BYTES = 256 * 1024
/** how long a zone stays away after the streams have moved, so that they seal segments without it, in ms */
const AWAY_MS = 10_000
const STEP_TIMEOUT_MS = 300_000
/** a stream whose writer gets no acknowledgement for this long counts as stopped, in ms */
const PAUSE_MS_MAX = 15_000
const LOOK_EVERY_MS = 50

const zoneOf = (index: number): string => ZONES[index % ZONES.length]!

/** A stream under load. */
class Load {
  readonly stream: Stream
  readonly writer: LineWriter
  longestPauseMs = 0
  #acked = 0
  #ackedAtMs = performance.now()

  constructor (stream: Stream) {
    this.stream = stream
    this.writer = new LineWriter(stream)
  }

  measurePause (): void {
    const nowMs = performance.now()
    this.longestPauseMs = Math.max(this.longestPauseMs, nowMs - this.#ackedAtMs)
    if (this.writer.acked > this.#acked) {
      this.#acked = this.writer.acked
      this.#ackedAtMs = nowMs
    }
  }
}

/**
 * Waits until the counts of all streams and of the catalog satisfy a condition, and returns the seconds that it took.
 */
async function untilAll (client: Client, what: string, holds: (count: CopyCount) => boolean): Promise<string> {
  const beganMs = performance.now()
  await eventually(what, async () => {
    const counts = await client.countCopies()
    return counts.length === REPLICATIONS.length + 1 && counts.every(holds)
  }, STEP_TIMEOUT_MS)

  return ((performance.now() - beganMs) / 1000).toFixed(1)
}

async function failAndReturn (cluster: ProcessCluster, client: Client, zone: string): Promise<void> {
  const nodes = cluster.nodes.filter((_, index) => zoneOf(index) === zone)
  await Promise.all(nodes.map(async node => await node.kill('SIGKILL')))
  const moved = await untilAll(client, `the shards have left zone ${zone}`, ({ zoneMajority }) => zoneMajority != null)
  await delay(AWAY_MS)

  await Promise.all(nodes.map(async node => await node.restart()))
  const returned = await untilAll(
    client,
    `the copies are back in zone ${zone}`,
    ({ zoneMajority, shortSegments }) => zoneMajority == null && shortSegments === 0
  )
  console.log(
    `zone ${zone}: a majority elsewhere was reported after ${moved} s, and its copies were back in ${returned} s`
  )
}

const cluster = await ProcessCluster.start(NODES, {
  isOptimized: true,
  zone: zoneOf,
  settings: ['--repair-delay', '5s']
})
try {
  const client = await cluster.operator()
  const loads: Load[] = []
  for (const [index, replication] of REPLICATIONS.entries()) {
    loads.push(
      new Load(
        await client.createStream(`orders-${index}`, { content: 'bytes', replication, segmentBytes: SEGMENT_BYTES })
      )
    )
  }
  const timer = setInterval(() => loads.forEach(load => load.measurePause()), LOOK_EVERY_MS).unref()

  for (const zone of ZONES) {
    await failAndReturn(cluster, client, zone)
  }
  clearInterval(timer)
  const written = await Promise.all(loads.map(async ({ writer }) => await writer.stop()))

  // The records are read while two zones are all that is left, to show that the last moves were real too.
  await Promise.all(
    cluster.nodes.filter((_, index) => zoneOf(index) === 'a').map(async node => await node.kill('SIGKILL'))
  )
  for (const [index, { stream }] of loads.entries()) {
    await expectLines(stream, written[index]!)
  }
  const longestPauseMs = Math.round(Math.max(...loads.map(load => load.longestPauseMs)))
  const records = written.reduce((sum, count) => sum + count)
  const isRight = longestPauseMs < PAUSE_MS_MAX
  console.log(
    `${isRight ? 'ok' : 'FAILED'}: ${records} records were acknowledged, and each was read once and in order. ` +
      `The longest pause of a writer was ${longestPauseMs} ms`
  )
  process.exitCode = isRight ? 0 : 1
} finally {
  await cluster.stop()
}
