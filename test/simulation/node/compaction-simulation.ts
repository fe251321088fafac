/**
 * A stream is compacted while its keys are written, deleted and erased, machines lose their power, and a master leaves
 * out a record. The model is a map: readers must end with the same one.
 */
import { CompactionError, MissedDeletesError, TrimmedError } from '../../../src/base/errors.js'
import { toText } from '../../../src/chain/index.js'
import { isRetryable } from '../../../src/client/routing/attempts.js'
import { CompactionJob } from '../../../src/features/tables/node/compaction/compaction-job.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { CalmCluster } from './calm-cluster.js'
import { peerIdOf } from './keys.js'
import { oneOf } from './machine.js'
import { dropFirst, miscompact } from './miscompact.js'
import { TraceHash } from './trace-hash.js'
import { must, Violation } from './violation.js'
import type { Stream, StreamRecord } from '../../../src/api/surface.js'
import type { SimProcess } from './sim-process.js'
import type { BrokenNode, NodeOutcome } from './world.js'

const MACHINES = 4
const KEYS = 24
/**
 * Generations must stay below 64 KiB, also if a mistake keeps all records: readers verify larger frames in a real
 * thread, for which simulated time doesn't wait.
 */
const [VALUE_BYTES, VALUE_BYTES_WITH_MISTAKES] = [1_500, 100]
const APPEND_EVERY_MS = 60
const ROUNDS = 4
const LAG_MS = 120_000
const HOUR_MS = 3_600_000
/** the key whose records are erased */
const ERASED = 'ada'
/** how long readers may take after the last write */
const HEAL_MS = 60_000

/** The value of each key; undefined for a tombstone. */
type State = Map<string, string | undefined>

export class CompactionSimulation extends CalmCluster {
  readonly #seed: number
  readonly #mistakes: readonly BrokenNode[]
  readonly #keepsTombstones: boolean
  readonly #model: State = new Map()
  /** what a reader that follows the stream has, and what a group has handled */
  readonly #followed: State = new Map()
  readonly #handled: State = new Map()
  #count = 0
  #isWriting = true
  /** the next marking, which is a master's, leaves out a record */
  #isLying = false

  constructor (seed: number, trace?: (line: string) => void, mistakes: readonly BrokenNode[] = []) {
    super(seed, MACHINES, { trace })
    this.#seed = seed
    this.#mistakes = mistakes
    this.#keepsTombstones = mistakes.length > 0 || random(this.random) < 0.4
  }

  async run (): Promise<NodeOutcome> {
    const undo = [miscompact(this.#mistakes), this.#letMastersLie()]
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
    const compact = { minLagMs: LAG_MS, maxLagMs: LAG_MS, tombstoneMs: this.#keepsTombstones ? HOUR_MS : 0 }
    const prices = await this.until(this.operator.createStream('prices', { compact, segmentBytes: 64 * 1024 }))
    await this.until(this.#write(prices, 'constant', 'written once'))
    await this.until(prices.append({ key: ERASED, value: 'first' }))
    const secret = await this.until(prices.append({ key: ERASED, value: 'second' }))
    const writing = this.#keepWriting()
    ;[writing, this.#follow(), this.#consume()].forEach(work => {
      work.catch((err: unknown) => {
        this.fail(err)
      })
    })

    const erasingRound = randomInteger(this.random, 1, ROUNDS)
    for (let round = 0; round < ROUNDS; round++) {
      await this.pass(200 + 600 * random(this.random))
      this.#isLying = this.#mistakes.length === 0 && random(this.random) < 0.2
      const compacting = this.#compact(prices)
      await this.pass(250 * random(this.random))
      if (round === erasingRound) {
        await this.until(prices.erase([secret], { delayMs: 0 }))
      }
      if (this.#mistakes.length === 0 && random(this.random) < 0.6) {
        await this.#cutPower()
      }
      await this.until(compacting)
    }
    this.#isWriting = false
    await this.until(writing)
    await this.until(this.#check(prices))

    const end = (await this.until(prices.tail())).height! + 1
    if (this.#mistakes.length === 0 && random(this.random) < 0.2) {
      // the segment is sealed after the maximum lag, and compacted after the minimum one
      await this.pass(2 * LAG_MS + HEAL_MS)
      // The horizon may stay below the end, because a master skips a compaction that would remove nothing.
      this.coverage.count('automatic compactions')
    } else {
      await this.until(this.#compact(prices))
      const horizon = (await this.until(prices.compaction()))?.horizon ?? 0
      must(horizon >= end, () => `the stream ends at height ${end}, and is only compacted below ${horizon}`)
    }
    await this.until(this.#check(prices, end))
    await this.pass(HEAL_MS, () => this.#differing(this.#followed) == null && this.#unhandled() == null)
    must(this.#differing(this.#followed) == null, () => `a following reader has ${this.#differing(this.#followed)}`)
    must(this.#unhandled() == null, () => `the group hasn't handled the last record of ${this.#unhandled()}`)
  }

  async #compact (prices: Stream): Promise<void> {
    try {
      await prices.compact()
      this.coverage.count('compactions')
    } catch (err) {
      if (this.#mistakes.length > 0 || !this.#isWriting || !(err instanceof CompactionError || isRetryable(err))) {
        this.fail(err)
      }
    }
  }

  async #cutPower (): Promise<void> {
    const masters = this.machines.filter(({ life }) =>
      [...life?.core?.owners ?? []].some(({ descriptor: { settings }, role }) =>
        role === 'master' && settings.name.startsWith('prices')
      )
    )
    const killed = oneOf(this, random(this.random) < 0.7 ? masters : this.machines)
    killed?.die(random(this.random) < 0.5)
    await this.pass(300 + 2_000 * random(this.random))
    killed?.start(this.cluster)
    await this.pass(500)
  }

  async #keepWriting (): Promise<void> {
    const { prices, process } = await this.#open(100)
    while (this.#isWriting) {
      const key = `key ${randomInteger(this.random, 0, KEYS)}`
      await this.#write(prices, key, random(this.random) < 0.25 ? undefined : `${++this.#count}`)
      await process.delay(APPEND_EVERY_MS * random(this.random))
    }
  }

  async #write (prices: Stream, key: string, value: string | undefined): Promise<void> {
    const bytes = this.#mistakes.length > 0 ? VALUE_BYTES_WITH_MISTAKES : VALUE_BYTES
    await prices.append({ key, value: value?.padEnd(bytes) ?? null }).catch((err: unknown) => {
      // the retry of a record that was written, and compacted on request before it was acknowledged
      if (!(err instanceof TrimmedError)) {
        throw err
      }
    })
    this.#model.set(key, value)
  }

  /** Follows the stream with pauses, and starts again if it has missed deletes. */
  async #follow (): Promise<void> {
    const { prices, process } = await this.#open(101)
    for (let [from, horizon] = [0, 0];;) {
      try {
        horizon = from === 0 ? (await prices.compaction())?.horizon ?? 0 : horizon
        for await (
          const block of prices.stream({ from, horizon, follow: true, limit: randomInteger(this.random, 1, 30) })
        ) {
          this.#followed.set(...entryOf(block))
          from = block.height + 1
        }
        await process.delay(1_500 * random(this.random))
      } catch (err) {
        if (!(err instanceof MissedDeletesError)) {
          throw err
        }
        must(!this.#keepsTombstones, () => 'a reader was told that it has missed tombstones, which had not expired')
        this.coverage.count('missed deletes')
        this.#followed.clear()
        from = 0
      }
    }
  }

  async #consume (): Promise<void> {
    const { prices, process } = await this.#open(102)
    await prices.group('cache', { from: 'start', order: 'key', sessionTimeoutMs: 2_000 }).consume(
      async ({ record: block }) => {
        await process.delay(100 * random(this.random))
        this.#handled.set(...entryOf(block))
      }
    )
  }

  /**
   * Reads the stream from its start, while nothing is written.
   *
   * @param uniqueBelow - the height below which no key may have several records; by default, the horizon
   */
  async #check (stream: Stream, uniqueBelow?: number): Promise<void> {
    const limit = uniqueBelow ?? (await stream.compaction())?.horizon ?? 0
    const read: State = new Map()
    for await (const block of (await this.#open(103 + this.#count++)).prices.stream()) {
      const [key, value] = entryOf(block)
      must(key !== ERASED, () => `a reader got the erased record at height ${block.height}`)
      must(block.height >= limit || !read.has(key), () => `${key} has several records below height ${limit}`)
      read.set(key, value)
    }
    must(this.#differing(read) == null, () => `a new reader has ${this.#differing(read)}`)
    const lost = this.#keepsTombstones ? [...this.#model.keys()].find(key => !read.has(key)) : undefined
    must(lost == null, () => `the tombstone of ${lost} was dropped before its time`)
  }

  /** Describes the first difference from the model; undefined if there is none. */
  #differing (state: State): string | undefined {
    const key = [...this.#model.keys()].find(key => state.get(key) !== this.#model.get(key))

    return key == null
      ? undefined
      : `${state.get(key) ?? 'nothing'} for ${key}, and not ${this.#model.get(key) ?? 'nothing'}`
  }

  /** Returns a key whose last record the group lacks. It may miss tombstones that have expired. */
  #unhandled (): string | undefined {
    return [...this.#model].find(([key, value]) =>
      (value != null || this.#keepsTombstones) && this.#handled.get(key) !== value
    )?.[0]
  }

  async #open (peer: number): Promise<{ readonly prices: Stream, readonly process: SimProcess }> {
    const { client, process } = this.start(peerIdOf(peer))

    return { prices: await client.openStream('prices'), process }
  }

  /** Lets a master leave out a record, which the voters must refuse, until the returned function is called. */
  #letMastersLie (): () => void {
    const { mark } = Object.getOwnPropertyDescriptors(CompactionJob.prototype)
    const isLying = (): boolean => {
      const was = this.#isLying
      this.#isLying = false
      this.coverage.count('false compactions', Number(was))
      return was
    }
    CompactionJob.prototype.mark = async function (plan) {
      return isLying() ? dropFirst(await mark.value!.call(this, plan)) : await mark.value!.call(this, plan)
    }

    return () => {
      Object.defineProperties(CompactionJob.prototype, { mark })
    }
  }
}

function entryOf (block: StreamRecord): [key: string, value: string | undefined] {
  const { key, value } = block.parts()

  return [toText(key!), value && toText(value).trimEnd()]
}
