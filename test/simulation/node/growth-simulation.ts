/**
 * A stream gets more partitions while masters are killed and some nodes are slow to read the catalog. Writers append,
 * and a reader and an ordered group must get the records of each key in their order.
 */
import { CatalogActor } from '../../../src/cluster/catalog.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { CalmCluster } from './calm-cluster.js'
import { peerIdOf } from './keys.js'
import { oneOf } from './machine.js'
import { misgrow } from './misgrow.js'
import { TraceHash } from './trace-hash.js'
import { must, Violation } from './violation.js'
import type { Stream, StreamRecord } from '../../../src/api/surface.js'
import type { SimProcess } from './sim-process.js'
import type { BrokenNode, NodeOutcome } from './world.js'

const MACHINES = 4
const WRITERS = 2
/** keys that one writer appends to without waiting, and as many that two writers take turns with */
const KEYS = 6
const GROUP = { from: 'start', order: 'key', sessionTimeoutMs: 2_000 } as const
/** the records that one key has at the start, which fill several segments */
const [BUSY_RECORDS, BUSY_RECORD_BYTES] = [30, 6_000]
const APPEND_EVERY_MS = 100
/** how long a slow node takes to apply an entry of the catalog */
const LAG_MS_MAX = 1_500
/** how long the reader and the group may take after the last write */
const HEAL_MS = 60_000

export class GrowthSimulation extends CalmCluster {
  readonly #seed: number
  readonly #mistakes: readonly BrokenNode[]
  /** the number of records of each key so far; the value of a record is its number */
  readonly #written = new Map<string, number>()
  /** the number of records of each key that the reader has got, and that the group has handled */
  readonly #read = new Map<string, number>()
  readonly #handled = new Map<string, number>()
  /** by how many ms each node is late with the catalog; undefined unless partitions are being added */
  #lags: Map<CatalogActor, number> | undefined
  #isWriting = true

  constructor (seed: number, trace?: (line: string) => void, mistakes: readonly BrokenNode[] = []) {
    super(seed, MACHINES, { trace })
    this.#seed = seed
    this.#mistakes = mistakes
  }

  async run (): Promise<NodeOutcome> {
    const undo = [misgrow(this.#mistakes), this.#delayCatalogs()]
    let violation: string | undefined
    try {
      await this.#run()
    } catch (err) {
      violation = `after ${this.timeline.nowMs.toFixed(1)} ms: ${err instanceof Violation ? err.message : String(err)}`
    } finally {
      undo.forEach(undo => {
        undo()
      })
      this.end()
    }
    const hash = new TraceHash()
    hash.add(this.timeline.nowMs, this.random.seed)

    return { seed: this.#seed, counts: this.coverage.counts, trace: hash.digest(), violation }
  }

  async #run (): Promise<void> {
    await this.pass(1_500)
    const orders = await this.until(
      this.operator.createStream('orders', { content: 'records', partitions: 3, segmentBytes: 64 * 1024 })
    )
    await this.until(orders.group('billing', GROUP).create())
    // readers take longer to reach the fence in the partition of these records than in the others
    const busy = orders.writer()
    for (let left = BUSY_RECORDS; left > 0; left--) {
      const { key, value } = this.#next(`shared ${this.#seed % KEYS}`)
      busy.write({ key, value: value.padEnd(BUSY_RECORD_BYTES) })
    }
    await this.until(busy.close())
    const writers = await this.until(
      Promise.all(Array.from({ length: WRITERS }, async (_, index) => await this.#open(100 + index)))
    )
    const writing = Promise.all([
      ...writers.map(async (writer, index) => {
        await this.#writeOwn(writer, `writer ${index}`)
      }),
      ...Array.from({ length: KEYS }, async (_, index) => {
        await this.#alternate([writers[0]!, await this.#open(120 + index)], `shared ${index}`)
      })
    ])
    this.#watch(writing)
    this.#watch(this.#readAll(110, this.#read, true))
    this.#watch(this.#consume(111))
    this.#watch(this.#consume(112))

    for (const partitions of random(this.random) < 0.3 ? [5, 7] : [5]) {
      await this.pass(300 + 500 * random(this.random))
      await this.#grow(orders, partitions)
    }
    await this.pass(1_000)
    this.#isWriting = false
    await this.until(writing)

    const missing = (got: ReadonlyMap<string, number>): string[] =>
      [...this.#written].flatMap(([key, count]) => got.get(key) === count ? [] : [key])
    await this.pass(HEAL_MS, () => missing(this.#read).length + missing(this.#handled).length === 0)
    const late = new Map<string, number>()
    await this.until(this.#readAll(113, late, false))
    for (const read of [this.#read, late]) {
      must(missing(read).length === 0, () => `a reader lacks records of ${missing(read).join(', ')}`)
    }
    must(missing(this.#handled).length === 0, () => `the group lacks records of ${missing(this.#handled).join(', ')}`)
  }

  /** Adds partitions, while some nodes are slow to learn of them, and a master is killed at about the same time. */
  async #grow (orders: Stream, partitions: number): Promise<void> {
    const ids = orders.partitions.map(({ id }) => id)
    this.#lags = new Map()
    const growing = orders.alter({ partitions })
    this.#watch(growing)
    await this.pass(1_000 * random(this.random))
    const killed = oneOf(
      this,
      this.machines.filter(({ life }) =>
        [...life?.core?.owners ?? []].some(({ stream, role }) => role === 'master' && ids.includes(stream))
      )
    )
    killed?.die(random(this.random) < 0.5)
    await this.pass(500 + 1_500 * random(this.random))
    killed?.start(this.cluster)
    await this.until(growing)
    this.#lags = undefined
  }

  /** Appends to its own keys without waiting for acknowledgements. */
  async #writeOwn ({ orders, process }: Opened, name: string): Promise<void> {
    const writer = orders.writer()
    while (this.#isWriting) {
      for (let left = randomInteger(this.random, 1, 4); left > 0; left--) {
        writer.write(this.#next(`${name}, key ${randomInteger(this.random, 0, KEYS)}`))
      }
      await process.delay(APPEND_EVERY_MS)
    }
    await writer.close()
  }

  /**
   * Lets two writers append a key's records in turn, each after the other's acknowledgement. The first looks for new
   * partitions, and the second only learns of them from this key's partition.
   */
  async #alternate ([informed, unaware]: readonly [Opened, Opened], key: string): Promise<void> {
    while (this.#isWriting) {
      await informed.orders.refresh()
      const writer = informed.orders.writer()
      writer.write(this.#next(key))
      await writer.close()
      await unaware.orders.append(this.#next(key))
      await unaware.process.delay(4 * APPEND_EVERY_MS * random(this.random))
    }
  }

  #next (key: string): { readonly key: string, readonly value: string } {
    const number = (this.#written.get(key) ?? 0) + 1
    this.#written.set(key, number)

    return { key, value: `${key}:${number}` }
  }

  /** Reads every record exactly once, and counts them by key. */
  async #readAll (peer: number, read: Map<string, number>, follow: boolean): Promise<void> {
    const { orders } = await this.#open(peer)
    for await (const block of orders.stream({ follow })) {
      const [key, number] = numberOf(block)
      const last = read.get(key) ?? 0
      must(number === last + 1, () => `a reader got record ${number} of ${key} after record ${last}`)
      read.set(key, number)
    }
  }

  /** Handles every record at least once, and none before the earlier ones of its key. */
  async #consume (peer: number): Promise<void> {
    const { orders, process } = await this.#open(peer)
    await orders.group('billing', GROUP).consume(async ({ record: block }) => {
      const [key, number] = numberOf(block)
      const last = this.#handled.get(key) ?? 0
      if (number > last + 1) {
        this.fail(new Violation(`the group got record ${number} of ${key} when it had only handled record ${last}`))
      }
      await process.delay(random(this.random) < 0.02 ? 800 : 5)
      this.#handled.set(key, Math.max(number, this.#handled.get(key) ?? 0))
    }, { concurrency: 16 })
  }

  async #open (peer: number): Promise<Opened> {
    const { client, process } = this.start(peerIdOf(peer))

    return { orders: await client.openStream('orders'), process }
  }

  #watch (work: Promise<unknown>): void {
    work.catch((err: unknown) => {
      this.fail(err)
    })
  }

  /** Lets slow nodes apply the catalog late, until the returned function is called. */
  #delayCatalogs (): () => void {
    const { receive } = Object.getOwnPropertyDescriptors(CatalogActor.prototype)
    const delay = async (catalog: CatalogActor): Promise<void> => {
      if (this.#lags != null) {
        const lagMs = this.#lags.get(catalog) ?? (random(this.random) < 0.4 ? LAG_MS_MAX * random(this.random) : 0)
        this.#lags.set(catalog, lagMs)
        await new Promise<void>(resolve => {
          this.timeline.plan(lagMs, resolve)
        })
      }
    }
    Object.defineProperty(CatalogActor.prototype, 'receive', {
      async value (this: CatalogActor, messages: ReadonlyArray<{ readonly type: string }>): Promise<void> {
        if (messages.some(({ type }) => type === 'block')) {
          await delay(this)
        }
        await (receive!.value as (messages: unknown) => Promise<void>).call(this, messages)
      }
    })

    return () => {
      Object.defineProperty(CatalogActor.prototype, 'receive', receive!)
    }
  }
}

interface Opened {
  readonly orders: Stream
  readonly process: SimProcess
}

function numberOf (block: StreamRecord): [key: string, number: number] {
  const [key, number] = block.text().split(':')

  return [key!, Number(number)]
}
