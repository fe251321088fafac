/**
 * A client of the cluster, and what it does: appends of all kinds and reads, one after the other or concurrently,
 * each noted down.
 */
import { Client } from '../../../src/api/surface.js'
import { BrokenChainError, CatenaryError, StreamExistsError, TailMismatchError } from '../../../src/base/errors.js'
import { wireConnector } from '../../../src/client/wire-connector.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { judgeOptions } from './blame.js'
import { signerOf, verify } from './keys.js'
import { valueOf } from './losses.js'
import { oneOf } from './machine.js'
import { KINDS_OF_READS, readAs } from './sim-reads.js'
import { SimHost } from './sim-network.js'
import { SimProcess } from './sim-process.js'
import { SimWriter } from './sim-writer.js'
import { Violation } from './violation.js'
import type { Receipt } from '../../../src/chain/index.js'
import type { Stream } from '../../../src/api/surface.js'
import type { Appended, Operation } from './history.js'
import type { Acknowledged, Noted } from './sim-reads.js'
import type { World } from './world.js'

/** of calls that hit a fault */
const UNEXPECTED: readonly string[] = [
  'BrokenChainError',
  'InvariantError',
  'InternalError',
  'InvalidFrameError',
  'CorruptSegmentError',
  'SequenceTakenError',
  'InvalidArgumentError'
]
/** timeout of an impatient client, which gets an error while no node knows what is decided */
const IMPATIENT_MS = 300
/** size of a block that is written again and again: it must fit the frames of every stream */
const REPEATED_BYTES_MAX = 4096
/** how many of the calls trim, where some do */
const TRIMS_SHARE = 0.08
/** where streams are trimmed: no run takes so long, so nothing goes for its age */
const KEPT = { ageMs: 60 * 60_000 }
/** maximum number of concurrent calls of one kind */
const AT_ONCE = 3

/** A block with the signatures of those that have it on disk. */
export interface Proven {
  readonly stream: Stream
  readonly value: string
  readonly height: number
  readonly receipt: Receipt
}

export class SimClient {
  readonly receipts: Proven[] = []
  readonly histories = new Map<string, Operation[]>()
  /** for each stream, the highest height before which a trim was requested */
  readonly trims = new Map<string, number>()
  readonly client: Client
  readonly process: SimProcess
  isStopping = false
  /** calls that aren't answered */
  readonly waiting = new Set<string>()
  readonly #world: World
  readonly #index: number
  readonly #streams: Stream[] = []
  /** the value of the last block known, and its token, by stream */
  readonly #tails = new Map<string, { readonly value: string, readonly token: string }>()
  /** what was acknowledged, by stream */
  readonly #acknowledged = new Map<string, Acknowledged[]>()
  /** writers that begin again, by stream */
  readonly #writers = new Map<string, SimWriter>()
  #count = 0
  #calls = 0

  constructor (world: World, index: number, peerId: string) {
    this.#world = world
    this.#index = index
    this.process = new SimProcess(`client ${index}`, world.timeline, world.random, { offsetMicros: 0 })
    const host = new SimHost(world.network, peerId, this.process)
    world.network.attach(host)
    this.client = new Client(wireConnector(signerOf(peerId), host, verify, async () => {}), {
      ...judgeOptions(world),
      peers: world.machines.map(machine => ({ peerId: machine.peerId, addresses: [] })),
      requestTimeoutMs: 500,
      deadlineMs: this.#isImpatient ? IMPATIENT_MS : 20_000,
      clock: this.process
    })
  }

  /** Makes the streams, or finds them made, and begins. */
  start (names: readonly string[]): void {
    for (const [index, name] of names.entries()) {
      this.#track(`making ${name}`, async () => {
        const stream = await this.#open(name, this.#world.profile.streams[index])
        this.histories.set(name, [])
        this.#streams.push(stream)
        this.#loop(stream)
      })
    }
  }

  get #isImpatient (): boolean {
    return this.#world.profile.restarts && this.#index === 1
  }

  get streams (): readonly Stream[] {
    return this.#streams
  }

  async #open (name: string, durability?: 'sync' | 'interval'): Promise<Stream> {
    while (true) {
      try {
        return await this.client.createStream(name, {
          content: 'bytes',
          replication: 3,
          segmentBytes: 64 * 1024,
          durability,
          ...(this.#world.profile.trims ? { retention: KEPT } : {})
        }).catch(async (err: unknown) => {
          if (err instanceof StreamExistsError) {
            return await this.client.openStream(name)
          }
          throw err
        })
      } catch (err) {
        // also that it isn't found: the client that was first may not have opened it yet
        this.#expected(err, this.process.nowMs())
        await this.process.delay(200)
      }
    }
  }

  #loop (stream: Stream): void {
    if (this.isStopping) {
      return
    }
    const { random: generator, profile } = this.#world
    const what = random(generator)
    const times = random(generator) < 0.3 ? randomInteger(generator, 2, AT_ONCE + 1) : 1
    const isTrim = profile.trims && random(generator) < TRIMS_SHARE
    const call = async (): Promise<void> => {
      if (isTrim) {
        await this.#trim(stream)
      } else if (what < 0.08) {
        await this.#writeAgain(stream)
      } else if (what < 0.5) {
        await this.#append(stream)
      } else if (what < 0.62) {
        await this.#appendExpecting(stream)
      } else if (what < 0.8) {
        await this.#read(stream, what < 0.74)
      } else {
        await this.#readOtherwise(stream)
      }
    }
    const name = what < 0.08
      ? 'write again to'
      : what < 0.5
      ? 'append to'
      : what < 0.62
      ? 'append expecting the tail of'
      : what < 0.74
      ? 'fresh read of'
      : what < 0.8
      ? 'read of'
      : 'another read of'
    this.#track(`${name} ${stream.name}`, async () => {
      await Promise.all(Array.from({ length: times }, call))
      this.process.after(random(generator) * profile.pauseMs, () => {
        this.#loop(stream)
      })
    })
  }

  async #append (stream: Stream, expects?: { readonly value: string, readonly token: string }): Promise<void> {
    const { random: generator, profile, coverage } = this.#world
    const sequence = ++this.#count
    const value = `${this.#index}.${sequence}`
    const calledMs = this.process.nowMs()
    const data = Buffer.alloc(randomInteger(generator, 16, profile.recordBytesMax))
    data.write(value)
    // an append that must be alone may be overtaken by those called later, so it has an order of its own
    const writer = `${this.#index}${expects == null ? '' : `!${sequence}`}`
    const note = (outcome: Appended['outcome'], height?: number): void => {
      const answeredMs = outcome === 'unknown' ? Infinity : this.process.nowMs()
      this.histories.get(stream.name)?.push({
        type: 'append',
        value,
        calledMs,
        answeredMs,
        outcome,
        height,
        expects: expects?.value,
        writer,
        sequence
      })
      this.#world.trace?.(`client ${this.#index} ${stream.name}: ${value} ${outcome} ${height ?? ''}`)
    }

    try {
      const proof = random(generator) < profile.proofs
      const { height, token, timestamp, receipt } = await stream.append(data, {
        ...expects == null ? {} : { expectTail: expects.token },
        proof
      })
      if (receipt != null) {
        coverage.count('receipts')
        this.receipts.push({ stream, value, height, receipt })
      }
      coverage.count('appends acknowledged')
      this.#tails.set(stream.name, { value, token })
      this.#acknowledged.set(stream.name, [...this.#acknowledged.get(stream.name) ?? [], {
        value,
        token,
        height,
        timestamp
      }])
      note('acknowledged', height)
    } catch (err) {
      this.#expected(err, calledMs)
      if (err instanceof TailMismatchError) {
        coverage.count('tails mismatched')
        note('mismatch')
      } else {
        coverage.count('appends in doubt')
        note('unknown')
      }
    }
  }

  /** Writes a few blocks by way of a writer that was used before, and with them some that it wrote then. */
  async #writeAgain (stream: Stream): Promise<void> {
    const { random: generator, profile, coverage } = this.#world
    const writer = this.#writers.get(stream.name) ?? new SimWriter(this.#world, `${this.#index}:${stream.name}`)
    this.#writers.set(stream.name, writer)
    const calledMs = this.process.nowMs()
    const name = writer.writer
    const added = Array.from({ length: randomInteger(generator, 1, 4) }, () => {
      const sequence = ++this.#count
      return {
        sequence,
        value: `${this.#index}.${sequence}`,
        bytes: randomInteger(generator, 16, Math.min(profile.recordBytesMax, REPEATED_BYTES_MAX))
      }
    })
    const note = (outcome: Appended['outcome']): void => {
      const answeredMs = outcome === 'unknown' ? Infinity : this.process.nowMs()
      for (const { value, sequence } of added) {
        this.histories.get(stream.name)?.push({
          type: 'append',
          value,
          calledMs,
          answeredMs,
          outcome,
          height: writer.placeOf(value)?.height,
          writer: name,
          sequence
        })
      }
    }

    try {
      if (await writer.write(stream, added)) {
        coverage.count('writers begun again')
        note('acknowledged')
      }
    } catch (err) {
      note('unknown')
      this.#expected(err, calledMs)
    }
  }

  async #appendExpecting (stream: Stream): Promise<void> {
    this.#world.coverage.count('tails expected')
    await this.#append(stream, this.#known(stream) ?? { value: '', token: 'empty' })
  }

  async #read (stream: Stream, fresh: boolean): Promise<void> {
    const calledMs = this.process.nowMs()
    try {
      const values: string[] = []
      const known = this.#known(stream)
      const whole = known == null || random(this.#world.random) < 0.1
      for await (const { value, token } of valuesOf(stream, fresh, whole ? 'start' : known.token)) {
        values.push(value)
        this.#tails.set(stream.name, { value, token })
      }
      // the token of a block that was lost meanwhile is no longer known
      if (!whole && values.length === 0 && this.#known(stream) != null) {
        throw new Violation(`a read from ${known.value} ended before it`)
      }
      this.#world.coverage.count(fresh ? 'fresh reads' : 'stale reads')
      const what = fresh ? 'a fresh read' : 'a read'
      this.histories.get(stream.name)?.push({
        type: 'read',
        what,
        calledMs,
        answeredMs: this.process.nowMs(),
        values,
        fresh,
        whole
      })
      this.#world.trace?.(`client ${this.#index} ${stream.name}: ${fresh ? 'fresh ' : ''}read of ${values.length}`)
    } catch (err) {
      this.#expected(err, calledMs, true)
    }
  }

  /** Trims the stream before a known block. */
  async #trim (stream: Stream): Promise<void> {
    const before = oneOf(this.#world, this.#stillThere(stream))
    const calledMs = this.process.nowMs()
    if (before == null) {
      return
    }
    this.trims.set(stream.name, Math.max(before.height, this.trims.get(stream.name) ?? 0))
    try {
      const height = await stream.trim({ before: before.token })
      this.#world.coverage.count('trims')
      this.#world.trace?.(`client ${this.#index} ${stream.name}: kept from ${height} on`)
    } catch (err) {
      this.#expected(err, calledMs, true)
    }
  }

  /** Any of the other calls that a stream has, of blocks that were acknowledged. */
  async #readOtherwise (stream: Stream): Promise<void> {
    const { random: generator, coverage } = this.#world
    const calledMs = this.process.nowMs()
    const kind = oneOf(this.#world, KINDS_OF_READS)!
    const known = this.#stillThere(stream)
    const note = (operation: Noted): void => {
      const noted: Operation = { calledMs, answeredMs: this.process.nowMs(), ...operation }
      this.histories.get(stream.name)?.push(noted)
      this.#world.trace?.(`client ${this.#index} ${stream.name}: ${kind} ${JSON.stringify(noted)}`)
    }

    try {
      await readAs(kind, { stream, acknowledged: known, isImpatient: this.#isImpatient, generator, note })
      coverage.count('other reads')
    } catch (err) {
      this.#expected(err, calledMs, true)
    }
  }

  /** What was acknowledged of a stream, without what was lost since as its durability allows. */
  #stillThere ({ name }: Stream): readonly Acknowledged[] {
    return (this.#acknowledged.get(name) ?? []).filter(({ value }) => !this.#world.losses.values.has(value))
  }

  /** The last block known of a stream, unless it was lost. */
  #known ({ name }: Stream): { readonly value: string, readonly token: string } | undefined {
    const known = this.#tails.get(name)

    return known == null || this.#world.losses.values.has(known.value) ? undefined : known
  }

  /** Faults may lead to errors, to those that are documented. */
  #expected (err: unknown, calledMs: number, isOfKnown = false): void {
    const unexpected = isOfKnown ? [...UNEXPECTED, 'RecordNotFoundError', 'StreamNotFoundError'] : UNEXPECTED
    if (err instanceof CatenaryError && err.name === 'TrimmedError') {
      this.#world.coverage.count('places trimmed')
    }
    if (err instanceof CatenaryError && err.name === 'NotKnownYetError') {
      this.#world.coverage.count('unknown ends')
    }
    const { machines } = this.#world
    // a client with no time to wait for the other nodes gets the error of the only available copy
    const isOfOnlyCopy = err instanceof BrokenChainError && machines.some(({ damage }) => damage.size > 0) &&
      machines.some(({ life }) => life == null)
    const isOfForger = err instanceof BrokenChainError && this.#isImpatient &&
      err.reason.endsWith(`(from ${this.#world.network.forger})`)
    const isOfLoss = calledMs <= this.#world.losses.lastMs
    const isExpected = err instanceof CatenaryError &&
      (isOfLoss || isOfOnlyCopy || isOfForger || !unexpected.includes(err.name))
    this.#world.trace?.(`client ${this.#index}: ${String(err)}`)
    if (!isExpected) {
      this.#world.fail(err)
    }
  }

  #track (what: string, work: () => Promise<void>): void {
    const call = `${what} since ${this.process.nowMs().toFixed(1)} ms (${++this.#calls})`
    this.waiting.add(call)
    work()
      .catch((err: unknown) => {
        this.#world.fail(err)
      })
      .finally(() => {
        this.waiting.delete(call)
      })
  }
}

/** Blocks of a stream, as the values that were appended. */
export async function* valuesOf (stream: Stream, fresh: boolean, from = 'start'): AsyncGenerator<Acknowledged> {
  for await (const { data, token, height, timestamp } of stream.stream({ from, fresh })) {
    yield { value: valueOf(data), token, height, timestamp }
  }
}
