/**
 * What it costs that a majority confirms reads. The reference reads from the same nodes, in turns: the client of the
 * build in `CATENARY_BEFORE`, or else this one with `trust: 'node'`.
 */
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { BUILD_BEFORE, SELF } from '../harness/figure.js'
import { CpuMeter } from '../harness/processes.js'
import { inRounds } from '../harness/rounds.js'
import { median } from '../harness/statistics.js'
import type { Client, Stream, StreamSettings } from '../../../src/api/index.js'
import type * as Catenary from '../../../src/api/index.js'
import type { BenchCase, BenchContext } from '../harness/case.js'
import type { Member } from '../harness/member.js'
import type { CatenaryTarget } from '../peers/catenary.js'

const MIB = 1024 * 1024
const THIS_BUILD = fileURLToPath(new URL('../../../..', import.meta.url))

/** A way to read, and the client that it keeps. */
interface Side {
  readonly name: string
  readonly connect: () => Promise<Client>
  readonly client: Client
}

export const confirmed: BenchCase = {
  name: 'confirmed',
  summary: 'CPU time and latency of reads that a majority confirms, next to reads that trust one node',
  onlyByName: true,

  async run (context) {
    const [member] = await context.fleet.need({ copies: 3, load: 'read', peers: false })
    const before = process.env.CATENARY_BEFORE
    const sides = [
      await sideOf(SELF, THIS_BUILD, member!, {}),
      before == null
        ? await sideOf("trust: 'node'", THIS_BUILD, member!, { trust: 'node' })
        : await sideOf(BUILD_BEFORE, before, member!, {})
    ]
    try {
      const comparison = new Comparison(context, member!, sides)
      await bulkReads(comparison)
      await followers(comparison)
      await latencies(comparison)
    } finally {
      await Promise.all(sides.map(async ({ client }) => client.close()))
    }
  }
}

async function sideOf (name: string, build: string, { running }: Member, options: object): Promise<Side> {
  const catenary = await import(pathToFileURL(join(build, 'dist/src/bin/index.js')).href) as typeof Catenary
  const connect = async (): Promise<Client> =>
    await catenary.connect({ peers: (running.target as unknown as CatenaryTarget).peers, ...options })

  return { name, connect, client: await connect() }
}

class Comparison {
  readonly #context: BenchContext
  readonly #member: Member
  readonly #sides: readonly Side[]

  constructor (context: BenchContext, member: Member, sides: readonly Side[]) {
    this.#context = context
    this.#member = member
    this.#sides = sides
  }

  /** Creates a stream with records of one size, in frames of as many as fit or of a single one. */
  async fill (count: number, bytes: number, settings: StreamSettings, isFramePerRecord = false): Promise<Stream> {
    const stream = await this.#sides[0]!.client.createStream(this.#member.newTopic(), settings)
    const writers = Array.from({ length: isFramePerRecord ? 200 : 1 }, () => stream.writer())
    await Promise.all(writers.map(async writer => {
      for (let written = 0; written < count / writers.length; written++) {
        const hasRoom = writer.write(new Uint8Array(bytes))
        await (isFramePerRecord ? writer.flush() : hasRoom ? undefined : writer.drained())
      }
      await writer.close()
    }))

    return stream
  }

  /**
   * Reports the CPU time of the client and of all nodes.
   *
   * @param prepare - returns the work, which is repeated for the length of a run and resolves with its number of
   *   records
   */
  async cpu (setting: string, atMost: number, prepare: (side: Side) => Promise<Work>): Promise<void> {
    const results = await inRounds(this.#sides, this.#context, async (side, seconds) => {
      const { repeat, end } = await prepare(side)
      const meter = await CpuMeter.start([{ name: 'client', pid: process.pid }, ...this.#member.running.processes])
      let records = 0
      for (const untilMs = performance.now() + seconds * 1000; performance.now() < untilMs;) {
        records += await repeat()
      }
      const used = await meter.stop()
      await end?.()
      const all = [...used.values()].reduce((sum, some) => sum + some, 0)
      return [used.get('client')!, all - used.get('client')!].map(cpu => cpu / records * 1e6)
    })
    ;['client', 'nodes'].forEach((who, index) => {
      this.#add(setting, `CPU s per million, ${who}`, atMost, results.map(runs => runs.map(run => run[index]!)))
    })
  }

  /** Reports the median time of a call, in ms. */
  async latency (setting: string, atMost: number, prepare: (side: Side) => Promise<Work>): Promise<void> {
    const results = await inRounds(this.#sides, this.#context, async (side, seconds) => {
      const { repeat, end } = await prepare(side)
      const times: number[] = []
      for (const untilMs = performance.now() + seconds * 1000; performance.now() < untilMs;) {
        times.push(await repeat())
      }
      await end?.()
      return median(times)
    })
    this.#add(setting, 'ms, p50', atMost, results)
  }

  #add (setting: string, unit: string, atMost: number, results: readonly number[][]): void {
    const [own, reference] = this.#sides.map(({ name }, index) => ({
      case: confirmed.name,
      setting,
      subject: name,
      unit,
      runs: results[index]!
    }))
    this.#context.report.add(
      { ...own!, goals: Number.isFinite(atMost) ? [{ atMost, of: { subject: reference!.subject } }] : [] },
      { ...reference!, isReference: true }
    )
  }
}

interface Work {
  readonly repeat: () => Promise<number>
  readonly end?: () => Promise<void>
}

async function bulkReads (comparison: Comparison): Promise<void> {
  const whole = ({ id }: Stream) => async ({ client }: Side): Promise<Work> => {
    const stream = await client.openStream(id)
    return {
      async repeat () {
        let records = 0
        for await (const { data } of stream.stream()) {
          records += Math.sign(data.length)
        }
        return records
      }
    }
  }
  const polls = ({ id }: Stream) => async ({ client }: Side): Promise<Work> => {
    const stream = await client.openStream(id)
    let after: string | undefined
    return {
      async repeat () {
        const blocks = await stream.poll({ after, limit: 10 })
        after = blocks.at(-1)?.token
        return blocks.length
      }
    }
  }

  const small = await comparison.fill(400_000, 100, { segmentBytes: 128 * MIB })
  await comparison.cpu('bulk, open, 100 B', 1.1, whole(small))
  await small.lock()
  await comparison.cpu('bulk, sealed, 100 B', 1.15, whole(small))
  const large = await comparison.fill(500, 200_000, { segmentBytes: 128 * MIB })
  await large.lock()
  await comparison.cpu('bulk, sealed, 200 kB', 1.15, whole(large))
  const single = await comparison.fill(40_000, 100, {}, true)
  await comparison.cpu('bulk, open, one record per frame', 1.3, whole(single))
  await comparison.cpu('poll of 10 blocks, open', 1.5, polls(single))
  await single.lock()
  await comparison.cpu('poll of 10 blocks, sealed', 1.5, polls(single))
}

/** Follows a stream with several readers. Each repetition appends a block, and resolves once all of them have it. */
async function following (
  writing: Stream,
  readers: readonly Stream[],
  node?: string
): Promise<{ readonly deliver: () => Promise<void>, readonly end: () => Promise<void> }> {
  const { end: from } = await writing.tail()
  const reads = readers.map(stream => stream.stream({ from, follow: true, node }))
  const deliver = async (): Promise<void> => {
    await Promise.all([writing.append(new Uint8Array(100)), ...reads.map(async read => read.next())])
  }
  // followers of one client share a read from their second block on
  for (let count = 0; count < 3; count++) {
    await deliver()
  }

  return {
    deliver,
    async end () {
      await Promise.all(reads.map(async read => read.return()))
    }
  }
}

async function followers (comparison: Comparison): Promise<void> {
  const writing = await comparison.fill(1, 100, {})
  for (
    const [setting, atMost, clientCount, each] of [
      ['1,000 followers in one client', 1.05, 1, 1000],
      ['60 following clients', 1.5, 60, 1]
    ] as const
  ) {
    const streamsOf = new Map<Side, Stream[]>()
    const clients: Client[] = []
    await comparison.cpu(setting, atMost, async side => {
      const streams = streamsOf.get(side) ?? []
      while (streams.length < clientCount) {
        clients.push(await side.connect())
        streams.push(await clients.at(-1)!.openStream(writing.id))
      }
      streamsOf.set(side, streams)
      const { deliver, end } = await following(writing, streams.flatMap(stream => Array<Stream>(each).fill(stream)))
      return { repeat: async () => deliver().then(() => clientCount * each), end }
    })
    await Promise.all(clients.map(async client => client.close()))
  }
}

async function latencies (comparison: Comparison): Promise<void> {
  const timed = async (work: () => Promise<unknown>): Promise<number> => {
    const beganMs = performance.now()
    await work()
    return performance.now() - beganMs
  }

  const writing = await comparison.fill(1, 100, {})
  const { master, segments: [segment] } = await writing.info()
  const follower = segment!.shards.find(({ peerId }) => peerId !== master!.peerId)!
  // a read from the master waits for a follower now, so its goal is the figure of a read from one
  for (const [role, { peerId }, atMost] of [['follower', follower, 1.1], ['master', master!, Infinity]] as const) {
    await comparison.latency(`from append to delivery, read from a ${role}`, atMost, async ({ client }) => {
      const { deliver, end } = await following(writing, [await client.openStream(writing.id)], peerId)
      return { repeat: async () => setTimeout(5).then(async () => timed(deliver)), end }
    })
  }

  const long = await comparison.fill(2_500, 6_000, { segmentBytes: 64 * 1024 })
  const { end } = await long.tail()
  await comparison.latency("a new client's first read, near the end of 250 segments", 1.5, async ({ connect }) => ({
    async repeat () {
      const client = await connect()
      try {
        return await timed(async () => {
          const read = (await client.openStream(long.id)).stream({ from: end - 1, limit: 1 })
          await read.next()
          await read.return()
        })
      } finally {
        await client.close()
      }
    }
  }))
}
