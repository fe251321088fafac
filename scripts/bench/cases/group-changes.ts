/**
 * What it costs a consumer group that members and nodes come and go, and what it costs a node that there are groups.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startTestnet } from '../../../src/cli/testnet.js'
import { connect } from '../../../src/connect.js'
import { GroupState } from '../../../src/groups/group-state.js'
import { step } from '../../../src/groups/step.js'
import { freePorts } from '../../../src/node/free-ports.js'
import { SELF } from '../harness/figure.js'
import { usedBytes } from '../harness/heap.js'
import { CpuMeter } from '../harness/processes.js'
import { percentile } from '../harness/statistics.js'
import { LoadProcess } from '../load/load-process.js'
import { catenary } from '../peers/catenary.js'
import type { Testnet } from '../../../src/cli/testnet.js'
import type { Client, Delivery, Group, Stream } from '../../../src/client/index.js'
import type { BenchCase } from '../harness/case.js'
import type { Figure } from '../harness/figure.js'

const NODES = 3
const HELD = 10
const WRITE_EVERY_MS = 5
const CALM_MS = 1_000
const AFTER_MS = 3_000
const NEWCOMERS = 100
const FRAME_BYTES = 1024 * 1024
/** for each member */
const FRAMES = 4
const RECORD = Buffer.alloc(100, 'x')
/** a node serves one connection fewer members than come */
const CLIENTS = 2
const IDLE_GROUPS = 100
const IDLE_SECONDS = 10
/** each of them writes what it hands out and what is done */
const BUSY_GROUPS = 50
const BUSY_EVERY_MS = 100
/** in which new streams come to rest */
const SETTLED_MS = 10_000
const MEMBERS = 1_000
const COLLECTIONS = 5

export const groupChanges: BenchCase = {
  name: 'group-changes',
  summary:
    'how long a consumer group pauses when members and nodes come and go, and what idle ones and large ones cost',
  onlyByName: true,

  async run ({ runs, report }) {
    const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    const ports = await freePorts(NODES)
    const testnet = await startTestnet({ nodes: NODES, data, settings: index => ['--http', String(ports[index])] })
    const clients = await Promise.all(
      Array.from(
        { length: CLIENTS },
        async () => await connect({ cluster: testnet.cluster, peers: testnet.peers, deadlineMs: 60_000 })
      )
    )
    const common = { case: 'group-changes', subject: SELF } as const
    const measured: Array<readonly [string, string, number, () => Promise<number>]> = [
      [
        'a member is killed',
        'ms until others have had its blocks',
        1_000,
        async () => await memberKilled(testnet, clients[0]!)
      ],
      [
        "the coordinator's node is killed",
        'ms without a block, at the tail',
        1_000,
        async () => await coordinatorKilled(testnet, clients[0]!)
      ],
      [`${NEWCOMERS} members join`, 'ms until all take part', 1_000, async () => (await joined(clients)).allMs],
      [
        `${NEWCOMERS} members join`,
        'ms without a block, at the tail',
        100,
        async () => (await joined(clients)).silentMs
      ]
    ]
    try {
      for (const [setting, unit, atMost, measure] of measured) {
        const times: number[] = []
        for (let run = 0; run <= runs; run++) {
          times.push(await measure())
        }
        report.add({ ...common, setting, unit, runs: times.slice(1), goals: [{ atMost }] })
      }
      report.add({
        ...common,
        setting: `${NEWCOMERS} members, frames of 1 MiB`,
        unit: 'times that each is read',
        runs: [await framesRead(clients, ports)],
        goals: [{ atMost: 2 }]
      })
      report.add({
        ...common,
        setting: `${IDLE_GROUPS} groups with an idle member each`,
        unit: 'ms of CPU a second, all nodes',
        runs: [await idle(testnet, clients)]
      })
      const times = await inManyGroups(clients)
      report.add(
        ...[0.5, 0.99].map(share => ({
          ...common,
          setting: `${BUSY_GROUPS} groups with a member each, ${1000 / BUSY_EVERY_MS} records/s`,
          unit: `ms from producer to member, p${100 * share}`,
          runs: [percentile(times, share)]
        })),
        ...await memory()
      )
    } finally {
      await Promise.all(clients.map(async client => {
        await client.close()
      }))
      await testnet.stop()
      await rm(data, { recursive: true, force: true })
    }
  }
}

let topics = 0

async function makeStream (client: Client): Promise<Stream> {
  return await client.createStream(`changes-${++topics}`)
}

/** From the kill of a process that has blocks in its hands. */
async function memberKilled (testnet: Testnet, client: Client): Promise<number> {
  const stream = await makeStream(client)
  const writer = stream.writer()
  for (let n = 0; n < HELD; n++) {
    writer.write(`${n}`)
  }
  await writer.close()
  await stream.group('all', { from: 'start' }).create()
  const doomed = await LoadProcess.start(catenary.client, {
    cluster: testnet.cluster,
    peers: testnet.peers,
    wholeFrames: false
  })
  await doomed.run('hold', { topic: stream.name, group: 'all', records: HELD })

  const stop = new AbortController()
  const seen = new Set<number>()
  let killedMs = 0
  let lastMs = 0
  const others = stream.group('all').consume(({ block: { height } }) => {
    seen.add(height)
    lastMs = performance.now()
    if (seen.size === HELD) {
      stop.abort()
    }
  }, { concurrency: HELD, signal: stop.signal })
  await delay(CALM_MS)
  killedMs = performance.now()
  process.kill(doomed.pid, 'SIGKILL')
  await others

  return lastMs - killedMs
}

/** A writer appends continuously, and members handle the blocks. */
class Steady {
  readonly group: Group
  readonly #stop = new AbortController()
  readonly #working: Promise<unknown>
  #lastMs = performance.now()
  #longestMs = 0

  constructor (stream: Stream) {
    this.group = stream.group('all', { from: 'start' })
    this.#working = Promise.all([this.#write(stream), this.take(this.group)])
  }

  /** As another member. */
  async take (group: Group): Promise<void> {
    await group.consume((_: Delivery) => {
      const nowMs = performance.now()
      this.#longestMs = Math.max(this.#longestMs, nowMs - this.#lastMs)
      this.#lastMs = nowMs
    }, { signal: this.#stop.signal })
  }

  /** The longest time without a delivered block since this was called. */
  watch (): () => number {
    this.#longestMs = 0

    return () => Math.max(this.#longestMs, performance.now() - this.#lastMs)
  }

  async end (): Promise<void> {
    this.#stop.abort()
    await this.#working
  }

  async #write (stream: Stream): Promise<void> {
    const writer = stream.writer()
    while (!this.#stop.signal.aborted) {
      writer.write('more')
      await delay(WRITE_EVERY_MS)
      await writer.drained()
    }
    await writer.close()
  }
}

async function coordinatorKilled (testnet: Testnet, client: Client): Promise<number> {
  const steady = new Steady(await makeStream(client))
  await delay(CALM_MS)
  const { master } = await (await client.openStream((await steady.group.info()).stream)).info()
  const node = testnet.nodes.find(({ peerId }) => peerId === master?.peerId)!
  const longest = steady.watch()
  await node.kill('SIGKILL')
  await delay(AFTER_MS)
  const ms = longest()
  await node.restart()
  await steady.end()

  return ms
}

async function joined (clients: readonly Client[]): Promise<{ readonly allMs: number, readonly silentMs: number }> {
  const stream = await makeStream(clients[0]!)
  const steady = new Steady(stream)
  await delay(CALM_MS)
  const others = await Promise.all(clients.map(async client => await client.openStream(stream.name)))
  const longest = steady.watch()
  const startedMs = performance.now()
  const members = Array.from({ length: NEWCOMERS }, async (_, index) => {
    await steady.take(others[index % others.length]!.group('all'))
  })
  while ((await steady.group.members()).length <= NEWCOMERS) {
    await delay(WRITE_EVERY_MS)
  }
  const allMs = performance.now() - startedMs
  await delay(CALM_MS)
  const silentMs = longest()
  await steady.end()
  await Promise.all(members)

  return { allMs, silentMs }
}

/** By all members together, where one reader reads each once. */
async function framesRead (clients: readonly Client[], ports: readonly number[]): Promise<number> {
  const stream = await makeStream(clients[0]!)
  const writer = stream.writer({ frameBytes: FRAME_BYTES })
  for (let left = NEWCOMERS * FRAMES * FRAME_BYTES; left > 0; left -= RECORD.length) {
    if (!writer.write(RECORD)) {
      await writer.drained()
    }
  }
  await writer.close()
  await stream.lock()

  const readBytes = async (): Promise<number> => {
    const pages = await Promise.all(
      ports.map(async port => await (await fetch(`http://127.0.0.1:${port}/metrics`)).text())
    )
    return pages.reduce((sum, page) => sum + Number(/^catenary_read_bytes_total (.*)$/m.exec(page)?.[1] ?? 0), 0)
  }
  let bytes = 0
  for await (const { frames } of stream.frames({ from: 'start' })) {
    bytes += frames.reduce((sum, { length }) => sum + length, 0)
  }
  const before = await readBytes()
  const group = stream.group('all', { from: 'start' })
  await group.create()
  const others = await Promise.all(clients.map(async client => await client.openStream(stream.name)))
  await Promise.all(Array.from({ length: NEWCOMERS }, async (_, index) => {
    await others[index % others.length]!.group('all').consumeBatch(() => {}, { size: 1_000, waitMs: 0 })
  }))

  // the coordinator looks through the same frames on its own disk, and is counted
  return (await readBytes() - before) / bytes - 1
}

/** Measures their cost compared with that of nodes without them. */
async function idle (testnet: Testnet, clients: readonly Client[]): Promise<number> {
  const used = async (): Promise<number> => {
    const meter = await CpuMeter.start(
      testnet.nodes.flatMap(({ pid }, index) => pid == null ? [] : [{ name: `node ${index + 1}`, pid }])
    )
    await delay(IDLE_SECONDS * 1000)
    return [...(await meter.stop()).values()].reduce((sum, seconds) => sum + seconds, 0) * 1000 / IDLE_SECONDS
  }
  await delay(SETTLED_MS) // others have just left
  const before = await used()
  const { end } = await beginGroups(clients, IDLE_GROUPS, () => {})
  await delay(SETTLED_MS)
  const after = await used()
  await end()

  return after - before
}

/** Milliseconds from when a record is due until each group's member has it. */
async function inManyGroups (clients: readonly Client[]): Promise<number[]> {
  const times: number[] = []
  const { stream, end } = await beginGroups(clients, BUSY_GROUPS, ({ block }) => {
    times.push(performance.now() - Number(Buffer.from(block.data).toString()))
  })
  await delay(SETTLED_MS)
  times.length = 0
  const startMs = performance.now()
  for (let dueMs = startMs; dueMs < startMs + IDLE_SECONDS * 1000; dueMs += BUSY_EVERY_MS) {
    await delay(dueMs - performance.now())
    await stream.append(`${dueMs}`)
  }
  await delay(CALM_MS)
  await end()

  return times
}

/** Groups of one stream with a member each. */
async function beginGroups (
  clients: readonly Client[],
  count: number,
  handle: (delivery: Delivery) => void
): Promise<{ readonly stream: Stream, readonly end: () => Promise<void> }> {
  const stop = new AbortController()
  const stream = await makeStream(clients[0]!)
  const others = await Promise.all(clients.map(async client => await client.openStream(stream.name)))
  const members = Array.from({ length: count }, async (_, index) => {
    await others[index % others.length]!.group(`group-${index}`).consume(handle, { signal: stop.signal })
  })
  for (let index = 0; index < count; index++) {
    while ((await stream.group(`group-${index}`).members().catch(() => [])).length === 0) {
      await delay(CALM_MS / 10)
    }
  }

  return {
    stream,
    async end () {
      stop.abort()
      await Promise.all(members)
    }
  }
}

/** Measures the memory of a coordinator whose members have the maximum in flight. */
async function memory (): Promise<Figure[]> {
  /** once what others have left is gone, too */
  const used = async (): Promise<number> => {
    for (let times = 0; times < COLLECTIONS; times++) {
      usedBytes()
      await delay(CALM_MS / COLLECTIONS)
    }
    return usedBytes()
  }
  const hash = '00'.repeat(32)
  const figures: Figure[] = []

  for (const order of ['any', 'key'] as const) {
    const before = await used()
    const settings = { source: `b${'a'.repeat(52)}`, order, sessionTimeoutMs: 30_000, maxDeliveries: 0, fenceBase: 0 }
    const state = new GroupState({ type: 'created', settings, start: { height: 0, hash } }, 0)
    for (let member = 0; member < MEMBERS; member++) {
      step(state, { type: 'credit', session: member.toString(16).padStart(32, '0'), blocks: state.windowBlocks })
    }
    for (let from = 0; state.blocks < state.windowBlocks && from < 4 * state.windowBlocks; from += 100) {
      const keys = order === 'key' ? Int32Array.from({ length: 100 }, (_, index) => from + index + 1) : undefined
      step(state, { type: 'source', blocks: [{ from, to: from + 100, isData: true, keys, hash }], hasMore: false })
    }
    const bytes = await used() - before
    figures.push({
      case: 'group-changes',
      subject: SELF,
      setting: `a coordinator of ${MEMBERS} members that have ${state.blocks - state.free} blocks, in order ${order}`,
      unit: 'MiB',
      runs: [bytes / 1024 ** 2]
    })
  }

  return figures
}
