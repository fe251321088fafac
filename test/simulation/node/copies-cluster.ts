/** Simulated nodes for tests of where copies are. They compare what the cluster reports with the nodes' disks. */
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import { collect } from '../../client/support.js'
import { stateOf } from './health.js'
import { RaceCluster } from './race-cluster.js'
import type { CopyCount, Stream, StreamSettings } from '../../../src/api/surface.js'
import type { StreamId } from '../../../src/chain/index.js'
import type { CalmOptions } from './calm-cluster.js'
import type { Machine } from './machine.js'

const SEGMENT_BYTES = 64 * 1024
/** records of this size fill a segment after about ten appends */
const VALUE_BYTES = 5_000
/** a segment takes about three seconds to copy at this rate, so tests can look at a move that is under way */
export const SLOW_COPIES = { repairBytesPerSecond: 20_000 }

export class CopiesCluster extends RaceCluster {
  /** Starts nodes that don't declare each other lost, and waits until they are connected. */
  static async start (nodes: number, options: CalmOptions & { readonly seed?: number } = {}): Promise<CopiesCluster> {
    const nodeOptions = { lostAfterMs: 3_600_000, ...options.nodeOptions }
    const cluster = new CopiesCluster(options.seed ?? 0, options.trace, {
      ...options,
      nodeOptions,
      nodes,
      largeFrames: true
    })
    await cluster.pass(2_000)

    return cluster
  }

  /** Creates a stream of records with small segments. */
  async create (name: string, settings: StreamSettings = {}): Promise<Stream> {
    return await this.until(
      this.operator.createStream(name, { content: 'records', segmentBytes: SEGMENT_BYTES, ...settings })
    )
  }

  /** Appends records with the keys `0`, `1` and so on. */
  async fill (stream: Stream, records: number): Promise<void> {
    for (let index = 0; index < records; index++) {
      await this.until(stream.append({ key: `${index}`, value: 'x'.repeat(VALUE_BYTES) }))
    }
  }

  /** Returns how many records a new client can read, even from a lone survivor. */
  async recordsOf ({ id }: Stream): Promise<number> {
    const read = async (): Promise<number> => {
      const stream = await this.client(this.operator.peerId).openStream(id, { trust: 'node' })
      return (await collect(stream.stream({ fresh: false }))).length
    }

    return await this.until(read())
  }

  async countOf ({ id }: Pick<Stream, 'id'>): Promise<CopyCount> {
    const [count] = await this.until(this.operator.countCopies({ streams: [id] }))

    return count!
  }

  /** Returns, for each sealed segment of a stream, the running nodes that have all of it on their disks. */
  async holdersOf (stream: StreamId): Promise<Machine[][]> {
    const byNumber = new Map<number, Machine[]>()
    for (const machine of this.machines.filter(({ life }) => life != null)) {
      const records = await (await stateOf(machine.disk))!.shards()
      for (const { number } of records.filter(record => record.stream === stream && record.state === 'sealed')) {
        byNumber.set(number, [...byNumber.get(number) ?? [], machine])
      }
    }

    return [...byNumber].sort(([a], [b]) => a - b).map(([, machines]) => machines)
  }

  /** Returns the running nodes with a shard of a stream's open segment. */
  shardsOf (stream: StreamId): Machine[] {
    return this.machines.filter(({ life }) =>
      [...life?.core?.owners ?? []].some(owner =>
        owner.stream === stream && owner.certificate == null && !owner.hasNext
      )
    )
  }

  /** Lets up to two minutes pass until something has the expected value, and fails with its last value otherwise. */
  async comesTo<T> (expected: T, look: () => T | Promise<T>): Promise<void> {
    const untilMs = this.timeline.nowMs + 120_000
    let value = await look()
    while (!isDeepStrictEqual(value, expected) && this.timeline.nowMs < untilMs) {
      await this.pass(250)
      value = await look()
    }
    expect(value).to.deep.equal(expected)
  }
}

/** Returns the different values of a list, in order. */
export function distinct<T> (values: readonly T[]): T[] {
  return [...new Set(values)].sort()
}
