/**
 * Nodes move a stream to a faulty store while it is written, erased and trimmed, and while they lose their power and
 * their disks. No deletion may take the last copy of a block, erased data must be gone once all nodes state so, and in
 * the end the store has exactly one object of each segment.
 */
import { listSealPages } from '../../../src/features/archive/store/layout.js'
import { isRetryable } from '../../../src/client/routing/attempts.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { ArchivingCluster, SEGMENT_BYTES } from './archiving-cluster.js'
import { oneOf } from './machine.js'
import { misarchive } from './misarchive.js'
import { must, Violation } from './violation.js'
import { leftInCluster } from '../../cluster/erasure-reports.js'
import type { StreamId } from '../../../src/chain/index.js'
import type { Stream } from '../../../src/api/surface.js'
import type { MemoryStore } from '../../features/archive/memory-store.js'
import type { RequestFault } from './sim-store.js'
import type { BrokenNode, NodeOutcome, SimMachine } from './world.js'

const APPEND_EVERY_MS = 250
const ROUNDS = 5
const SWEEP_EVERY_MS = 8_000
/** longer than the interval in which nodes look for trims */
const TRIM_DELAY_MS = 12_000
const HOUR_MS = 3_600_000
/** how long it may take after the last fault until erasures are stated, and until the store is tidy */
const HEAL_MS = 300_000
const STEP_MS = 2_000
const REPLICATION = 3

export class ArchiveSimulation extends ArchivingCluster {
  readonly #mistakes: readonly BrokenNode[]
  /** the real contents of the bucket, also while the nodes see an empty mount */
  readonly #memory: MemoryStore = this.bucket.memory
  /** the texts that were acknowledged, by height */
  readonly #texts = new Map<number, string>()
  readonly #erased = new Set<number>()
  /** for each stream that isn't purged: the number of its first segment that may not be deleted */
  readonly #keptFrom = new Map<StreamId, number>()
  readonly #removed = new Set<StreamId>()
  #trimmedBelow = 0
  /** the segments of a trim stay until this time */
  readonly #trimDueMs = new Map<StreamId, number>()
  /** no copy is old enough to be deleted yet */
  #isKeptLocally = false
  /** the segments below this number had their seals in the store at some time */
  readonly #sealsBelow = new Map<StreamId, number>()
  #isWriting = true

  constructor (seed: number, trace?: (line: string) => void, mistakes: readonly BrokenNode[] = []) {
    super(seed, { trace, nodes: mistakes.length === 0 && seed % 3 === 0 ? 4 : 3 })
    this.#mistakes = mistakes
    this.trimDelayMs = TRIM_DELAY_MS
    this.maintenance = {
      archiveSweepEveryMs: SWEEP_EVERY_MS,
      // without a delay, all holders upload and rewrite concurrently
      archiveTakeoverMs: mistakes.includes('removed-rival') || random(this.random) < 0.4 ? 0 : 2_000
    }
    this.bucket.onRemoved = key => {
      const [, stream, number] = /^streams\/(\w+)\/(\d+)-/.exec(key) ?? []
      if (stream != null) {
        this.coverage.count('objects deleted')
        this.#checkKept(stream, Number(number), `${key} was deleted`)
      }
    }
  }

  async run (): Promise<NodeOutcome> {
    const undo = misarchive(this.#mistakes, this.bucket, this.#removed)
    try {
      return await this.outcomeOf(async () => {
        await this.#run()
      })
    } finally {
      undo()
    }
  }

  override removed (machine: SimMachine, path: string): void {
    const [, stream, digits] = /^streams\/(\w+)\/(\d+)-.*\.data$/.exec(path) ?? []
    const number = Number(digits)
    if (stream == null || number < this.#neededFrom(stream)) {
      return
    }
    this.#checkKept(stream, number, `${machine.name} has deleted its copy`)
    // with more machines than copies, a node also deletes those that it held in place of another one
    if (this.machines.length === REPLICATION) {
      this.coverage.count('archived copies deleted')
      this.#noteSeals(stream)
      if (number >= (this.#sealsBelow.get(stream) ?? 0)) {
        this.fail(new Violation(`${machine.name} has deleted segment ${number} of ${stream}, which isn't archived`))
      }
      if (this.#isKeptLocally) {
        this.fail(new Violation(`${machine.name} has deleted segment ${number} of ${stream}, which is still young`))
      }
    }
  }

  /** Returns the number of a stream's first segment whose last copy may not be deleted now. */
  #neededFrom (stream: StreamId): number {
    return this.timeline.nowMs < (this.#trimDueMs.get(stream) ?? 0) ? 0 : this.#keptFrom.get(stream) ?? Infinity
  }

  #noteSeals (stream: StreamId): void {
    for (const key of this.#memory.objects.keys()) {
      const [, first, count] = key.startsWith(`streams/${stream}/`) ? /\/seals\/(\d+)-(\d+)-/.exec(key) ?? [] : []
      this.#sealsBelow.set(stream, Math.max(this.#sealsBelow.get(stream) ?? 0, Number(first ?? 0) + Number(count ?? 0)))
    }
  }

  #checkKept (stream: StreamId, number: number, cause: string): void {
    const isKept = number < this.#neededFrom(stream) ||
      this.machines.some(machine => this.filesOf(machine, stream).includes(number)) ||
      this.bucket.objectsOf(stream, this.#memory).some(object =>
        object.number === number && !this.bucket.damaged.has(object.key)
      )
    if (!isKept) {
      this.fail(new Violation(`segment ${number} of ${stream} is lost: ${cause}`))
    }
  }

  async #run (): Promise<void> {
    // a run with a mistake has only what that needs
    const has = (chance: number, ...mistakes: BrokenNode[]): boolean =>
      this.#mistakes.length === 0 ? random(this.random) < chance : this.#mistakes.some(made => mistakes.includes(made))
    await this.pass(1_500)
    const hasRule = has(0.5, 'ignored-lifecycle')
    this.#memory.rules = hasRule ? ['expire everything'] : []
    this.#isKeptLocally = !hasRule
    await this.until(this.archive.enable({ keepLocalMs: hasRule ? 0 : HOUR_MS }))
    const [orders, paused, scratch] = [
      await this.#create('orders'),
      await this.#create('paused'),
      await this.#create('scratch')
    ]
    for (let count = 0; count < 16; count++) {
      await this.until(Promise.all([this.append(paused, `paused ${count}`), this.append(scratch, 'scratch')]))
    }
    this.#removed.add(paused.id)
    await this.until(paused.remove({ graceMs: HOUR_MS }))
    const writing = this.#keepWriting(orders)
    writing.catch((err: unknown) => {
      this.fail(err)
    })
    this.#startFaults()

    // As long as the nodes keep their copies, the store may lose anything.
    await this.pass(6_000)
    for (const { id } of [orders, paused]) {
      this.#noteSeals(id)
    }
    for (const key of [...this.#memory.objects.keys()].filter(key => key.startsWith('streams/'))) {
      if (hasRule || random(this.random) < 0.3) {
        this.coverage.count('objects lost')
        this.#memory.objects.delete(key)
        this.bucket.onRemoved(key)
      }
    }
    const { faultOf } = this.bucket
    this.bucket.faultOf = () => undefined
    this.#memory.rules = []
    this.#isKeptLocally = false
    await this.until(this.archive.enable({ keepLocalMs: 0 }))
    this.bucket.faultOf = faultOf
    this.#keptFrom.delete(scratch.id)
    await this.until(scratch.remove({ graceMs: 0 }))

    const [trimRound, mountRound, wipeRound] = [
      has(0.6, 'swept-too-far', 'swept-without-delay'),
      has(0.3, 'unclaimed-deletion'),
      has(0.3)
    ]
      .map(happens => happens ? randomInteger(this.random, 1, ROUNDS) : -1)
    for (let round = 0; round < ROUNDS; round++) {
      await this.pass(1_000 + 2_000 * random(this.random))
      await this.#erase(orders)
      if (round === trimRound) {
        await this.#trim(orders)
      }
      if (round === mountRound) {
        await this.#mountNothing()
      }
      if (this.#mistakes.length === 0) {
        await this.#disturb(round === wipeRound)
      }
    }
    this.#isWriting = false
    await this.until(writing)
    this.bucket.faultOf = () => undefined
    this.trace?.('everything works again')

    await this.#untilErased(orders)
    this.#removed.clear()
    await this.until(this.operator.undeleteStream('paused'))
    await this.#untilTidy([orders, paused], scratch.id)
    this.#checkErased()
    const texts = await this.until(this.textsOf('orders'))
    const kept = [...this.#texts].filter(([height]) => height >= this.#trimmedBelow && !this.#erased.has(height))
    must(texts.join() === kept.map(([, text]) => text).join(), () => `a reader got ${texts.join()}`)
    must((await this.until(this.textsOf('paused'))).length === 16, () => 'the restored stream lacks blocks')
  }

  async #create (name: string): Promise<Stream> {
    const stream = await this.until(this.operator.createStream(name, { content: 'bytes', segmentBytes: SEGMENT_BYTES }))
    this.#keptFrom.set(stream.id, 0)

    return stream
  }

  async #keepWriting (orders: Stream): Promise<void> {
    for (let count = 0; this.#isWriting; count++) {
      const text = `order ${count};`
      this.#texts.set(await this.append(orders, text), text)
      await this.sleep(2 * APPEND_EVERY_MS * random(this.random))
    }
  }

  #startFaults (): void {
    const chance = 0.03 + 0.12 * random(this.random)
    this.bucket.faultOf = (operation, key) => {
      const isSegment = key.endsWith('.segment')
      const faults: RequestFault[] = [
        'failed',
        'unanswered',
        'late',
        1_500 * random(this.random),
        ...operation === 'put' ? ['lost' as const] : [],
        ...isSegment && operation !== 'remove' ? ['damaged' as const, 'damaged' as const] : []
      ]

      // there are far fewer uploads than other requests
      return random(this.random) < chance * (operation === 'put' ? 3 : 0.5) ? oneOf(this, faults) : undefined
    }
  }

  async #erase (orders: Stream): Promise<void> {
    const heights = [...this.#texts.keys()].filter(height => height >= this.#trimmedBelow && !this.#erased.has(height))
    const height = oneOf(this, heights)
    if (height != null) {
      await this.#insist(async () => await orders.erase([height], { delayMs: 0 }))
      this.#erased.add(height)
      this.coverage.count('blocks erased')
    }
  }

  async #trim (orders: Stream): Promise<void> {
    const { segments } = await this.#insist(async () => await orders.info())
    const { number, baseHeight } = segments[Math.min(2, segments.length - 1)]!
    this.#keptFrom.set(orders.id, number)
    this.#trimDueMs.set(orders.id, this.timeline.nowMs + TRIM_DELAY_MS)
    this.#trimmedBelow = baseHeight
    await this.#insist(async () => await orders.trim({ before: baseHeight }))
    this.coverage.count('trims')
  }

  /** Restarts all nodes with an empty directory in place of the archive, and later with the archive again. */
  async #mountNothing (): Promise<void> {
    for (const memory of [this.bucket.newMemory(), this.#memory]) {
      this.machines.forEach(machine => {
        machine.die(true)
      })
      this.bucket.memory = memory
      this.machines.forEach(machine => {
        machine.start(this.cluster)
      })
      await this.pass(memory === this.#memory ? 1_000 : 8_000)
    }
    this.coverage.count('empty mounts')
  }

  async #disturb (wipes: boolean): Promise<void> {
    const machine = oneOf(this, this.machines)!
    const kind = random(this.random)
    if (wipes) {
      this.coverage.count('folders wiped')
      machine.wipe()
    } else if (kind < 0.5) {
      this.coverage.count(kind < 0.25 ? 'kills' : 'power cuts')
      machine.die(kind < 0.25)
    } else if (kind < 0.7) {
      this.coverage.count('pauses')
      machine.life?.process.stop()
    } else if (kind < 0.85) {
      this.coverage.count('outages of the archive')
      this.#memory.isDown = true
    }
    await this.pass(300 + 6_000 * random(this.random))
    this.#memory.isDown = false
    machine.life?.process.goOn()
    machine.start(this.cluster)
    // the others have to replace its shards before the next node fails
    await this.pass(wipes ? 10_000 : 500)
  }

  async #untilErased (orders: Stream): Promise<void> {
    for (const endMs = this.timeline.nowMs + HEAL_MS;; await this.pass(STEP_MS)) {
      const report = await this.#insist(async () => await orders.erasures.report())
      if (leftInCluster(report).length === 0) {
        this.#checkErased()
        return
      }
      must(this.timeline.nowMs < endMs, () => `an erasure isn't complete: ${leftInCluster(report).join()}`)
    }
  }

  #checkErased (): void {
    for (const height of this.#erased) {
      const text = this.#texts.get(height)!
      const [key] = this.bucket.keysWith(text)
      must(key == null, () => `all nodes state that ${text} is gone, and ${key} has it`)
    }
  }

  async #untilTidy (streams: readonly Stream[], purged: StreamId): Promise<void> {
    for (const endMs = this.timeline.nowMs + HEAL_MS;; await this.pass(STEP_MS)) {
      const wrong = await this.#untidy(streams, purged)
      if (wrong == null) {
        return
      }
      must(this.timeline.nowMs < endMs, () => `${HEAL_MS} ms after the last fault, ${wrong}`)
    }
  }

  /** Describes the first difference from one object for each sealed segment, and no copy of an archived one. */
  async #untidy (streams: readonly Stream[], purged: StreamId): Promise<string | undefined> {
    const status = await this.#insist(async () => await this.archive.status({ inspect: false }))
    for (const { id, name } of streams) {
      const { sealedBelow, archivedBelow, localCopies } = status.streams.find(({ stream }) => stream === id)!
      const from = this.#keptFrom.get(id)!
      const numbers = this.bucket.objectsOf(id).map(({ number }) => number).join()
      const pages = (await listSealPages(this.#memory, id)).map(({ count }) => count).join()
      if (numbers !== Array.from({ length: sealedBelow - from }, (_, index) => from + index).join()) {
        return `the objects of ${name} are ${numbers}, and its sealed segments ${from} to ${sealedBelow - 1}`
      }
      if (archivedBelow !== sealedBelow - 1 || localCopies > 0 || pages !== String(archivedBelow)) {
        return `${name} has ${sealedBelow} sealed segments, ${archivedBelow} archived ones, ${localCopies} local copies, and pages of ${pages} seals`
      }
    }
    const surplus = [...this.#memory.objects.keys()].find(key => key.includes(purged))

    return surplus == null ? status.problems[0] : `the purged stream has ${surplus}`
  }

  async #insist<T> (ask: () => Promise<T>): Promise<T> {
    for (const endMs = this.timeline.nowMs + HEAL_MS;; await this.pass(500)) {
      try {
        return await this.until(ask())
      } catch (err) {
        if (!isRetryable(err) || this.timeline.nowMs > endMs) {
          throw err
        }
      }
    }
  }
}
