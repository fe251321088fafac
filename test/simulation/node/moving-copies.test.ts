/**
 * Changes a stream's replication and nodes at random while nodes fail, drain and return. Surplus copies are deleted
 * five times a second meanwhile, by nodes that may not have heard of the latest change.
 */
import { expect } from 'chai'
import { random } from '../../../src/replication/random.js'
import { CopiesCluster, distinct } from './copies-cluster.js'
import { stateOf } from './health.js'
import { oneOf } from './machine.js'
import type { Stream } from '../../../src/api/surface.js'
import type { Machine } from './machine.js'

/** `MOVING_SEEDS=200` runs more. */
const SEEDS = Number(process.env['MOVING_SEEDS'] ?? 3)
const STEPS = 30
const NODES = 6
const ZONES = ['a', 'b', 'c']

class MovingCopies {
  readonly #cluster: CopiesCluster
  readonly #stream: Stream
  /** the numbers of the segments that some node has had completely */
  readonly #sealed = new Set<number>()
  #records = 0
  /** ends the present failure or drain */
  #repair: (() => Promise<void> | void) | undefined

  constructor (cluster: CopiesCluster, stream: Stream) {
    this.#cluster = cluster
    this.#stream = stream
  }

  async run (): Promise<void> {
    const steps = [this.#append, this.#append, this.#alter, this.#reassign, this.#disturb, this.#disturb]
    for (let step = 0; step < STEPS; step++) {
      await oneOf(this.#cluster, steps)!()
      await this.#cluster.pass(8_000 * random(this.#cluster.random) ** 3)
      await this.#checkNothingLost()
      await this.#checkCount()
    }
    await this.#endDisturbance()
    await this.#checkSettled()
  }

  /** Makes a call that needs a majority of the stream's shards. A stream with fewer than three needs all of them. */
  async #withMajority<T> (call: () => Promise<T>): Promise<T> {
    const result = call()
    let isSettled = false
    void Promise.allSettled([result]).then(() => {
      isSettled = true
    })
    await this.#cluster.pass(5_000, () => isSettled)
    if (!isSettled) {
      await this.#endDisturbance()
    }

    return await this.#cluster.until(result)
  }

  readonly #append = async (): Promise<void> => {
    for (let count = 0; count < 12; count++) {
      await this.#withMajority(async () => await this.#stream.append({ value: 'x'.repeat(5_000) }))
      this.#records++
    }
  }

  readonly #alter = async (): Promise<void> => {
    await this.#withMajority(async () => await this.#stream.alter({ replication: this.#someReplication() }))
  }

  /** Nodes that are down or draining are refused, and so is a cancellation without a move. That is fine. */
  readonly #reassign = async (): Promise<void> => {
    const cluster = this.#cluster
    const ids = Array.from({ length: this.#someReplication() }, () => 1 + Math.floor(NODES * random(cluster.random)))
    const replicas = random(cluster.random) < 0.25 ? null : [...new Set(ids)]
    const request = { timeoutMs: 100, topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, replicas }] }] }
    await this.#withMajority(async () => {
      const kafka = await cluster.connect(cluster.machines.indexOf(this.#someRunning()))
      await kafka.ask('AlterPartitionReassignments', 1, request)
    }).catch(() => {/* the node was cut off or still starting */})
  }

  readonly #disturb = async (): Promise<void> => {
    const cluster = this.#cluster
    if (this.#repair != null) {
      await this.#endDisturbance()
      return
    }
    const machine = this.#someRunning()
    const kind = oneOf(cluster, ['kill', 'isolate', 'drain'])
    if (kind === 'kill') {
      machine.die(true)
      this.#repair = () => machine.start(cluster.cluster)
    } else if (kind === 'isolate') {
      cluster.isolate(machine)
      this.#repair = () => cluster.network.healAll()
    } else {
      await cluster.until(cluster.operator.cluster.drain(machine.peerId, { acceptFewerCopies: true }))
      this.#repair = async () => await cluster.until(cluster.operator.cluster.resume(machine.peerId))
    }
  }

  async #endDisturbance (): Promise<void> {
    await this.#repair?.()
    this.#repair = undefined
    await this.#cluster.pass(3_000)
  }

  #someReplication (): number {
    return oneOf(this.#cluster, [1, 1, 2, 3, 3, 5])!
  }

  #someRunning (): Machine {
    return oneOf(this.#cluster, this.#cluster.machines.filter(({ life }) => life != null))!
  }

  /** Every segment that was ever complete is still complete on some disk, whether its node runs or not. */
  async #checkNothingLost (): Promise<void> {
    const present = new Set<number>()
    for (const { disk } of this.#cluster.machines) {
      const records = await (await stateOf(disk))!.shards()
      records.filter(({ stream, state }) => stream === this.#stream.id && state === 'sealed')
        .forEach(({ number }) => present.add(number))
    }
    expect([...this.#sealed].filter(number => !present.has(number)), 'lost segments').to.deep.equal([])
    present.forEach(number => this.#sealed.add(number))
  }

  /** Each copy that a count reports is on its node's disk, just before the count or just after it. */
  async #checkCount (): Promise<void> {
    const cluster = this.#cluster
    const before = await this.#copiesOnDisks()
    const client = this.#someRunning().life!.core!.client()
    const [count] = await cluster.until(client.countCopies({ streams: [this.#stream.id] }))
    const existing = new Set([...before, ...await this.#copiesOnDisks()])
    const { nodes, newest } = count!
    const reported = nodes.flatMap(({ peerId, segments }) =>
      segments.flatMap(({ from, to }) => Array.from({ length: to - from }, (_, index) => from + index))
        .filter(number => number < newest.number)
        .map(number => `${peerId} ${number}`)
    )

    expect(reported.filter(copy => !existing.has(copy)), "copies that don't exist").to.deep.equal([])
  }

  async #copiesOnDisks (): Promise<string[]> {
    const copies: string[] = []
    for (const { disk, peerId } of this.#cluster.machines) {
      const records = await (await stateOf(disk))!.shards()
      const own = records.filter(({ stream, state }) => stream === this.#stream.id && state !== 'copying')
      copies.push(...own.map(({ number }) => `${peerId} ${number}`))
    }

    return copies
  }

  /** In the end, each segment has exactly the stream's number of copies, and no record is missing. */
  async #checkSettled (): Promise<void> {
    const cluster = this.#cluster
    const { wanted } = await cluster.countOf(this.#stream)
    const copies = async (): Promise<number[]> =>
      distinct((await cluster.holdersOf(this.#stream.id)).map(({ length }) => length))

    await cluster.comesTo([wanted], copies)
    await this.#checkNothingLost()
    expect(await cluster.countOf(this.#stream)).to.include({ copies: wanted })
    expect(await cluster.recordsOf(this.#stream)).to.equal(this.#records)
  }
}

describe('copies that move while nodes fail', () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    it(`are never all deleted, are reported truthfully, and reach their number, with the seed ${seed}`, async () => {
      const cluster = await CopiesCluster.start(NODES, { seed, zones: ZONES })
      try {
        await new MovingCopies(cluster, await cluster.create('orders')).run()
      } finally {
        cluster.end()
      }
    })
  }
})
