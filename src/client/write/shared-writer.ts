/**
 * Sends lists, and the appends that have ids or conditions. A master refuses a whole frame if one of its ids is in use,
 * or one of its conditions fails, and names the records. The other calls are then sent again under the same sequences.
 * So each partition has one frame in flight, and the calls that arrive meanwhile share its next frame.
 */
import { nextTurn } from '../../base/clock.js'
import {
  AckTimeoutError,
  BusyError,
  ClosedError,
  DeadlineError,
  FailedConditionsError,
  KeyConflictError,
  LostRecordsError,
  PartitionsChangedError,
  ProtocolError,
  QuotaError,
  RepeatedIdsError,
  TailMismatchError
} from '../../base/errors.js'
import { partitionCountOf, PARTITIONS_MAX } from '../../chain/index.js'
import { partitionOfSequence } from '../../chain/records/partitioner.js'
import { failedConditionsIn } from '../../protocols/append/failed-conditions.js'
import { repeatsIn } from '../../protocols/append/repeated-ids.js'
import { needsPartition } from '../partitions/position.js'
import { isRetryable } from '../routing/attempts.js'
import { resultIn } from './acked-batch.js'
import { checkOnePartition, isConditional, partitionOfCall } from './append-call.js'
import { asRepeat, resultOfRepeat, withReceipt } from './record-ids.js'
import { checkFitsFrame, SharedFrame } from './shared-frame.js'
import type { Clock } from '../../base/clock.js'
import type { InTrace, Tracer } from '../../base/tracer.js'
import type { Settings } from '../../chain/index.js'
import type { RepeatedId } from '../../protocols/append/repeated-ids.js'
import type { StreamAppendResult } from './acked-batch.js'
import type { AppendCall } from './append-call.js'
import type { ReceiptSource } from './record-ids.js'
import type { Writer } from './writer.js'

/** the most bytes of records that may wait for their answers */
const PENDING_BYTES_MAX = 128 * 1024 * 1024

/** What a `SharedWriter` needs of a partition. */
export interface SharedTarget extends ReceiptSource {
  readonly settings: Settings
  readonly batchBytesMax: number
  /** @param partitions - the number of partitions by which the records are routed, if they are */
  appendingWriter(partitions: number | undefined): Writer
  tail(): Promise<{ readonly token?: string | undefined }>
}

/** The partitions to which a `SharedWriter` writes. */
export interface SharedRoutes {
  readonly targets: readonly SharedTarget[]
  /** set if the caller has chosen a single partition: its number */
  readonly fixed?: number | undefined
}

export interface SharedWriterOptions {
  /** resolves once records may be routed among the stream's partitions, of which there are at least `least` */
  readonly routes: (least: number, signal: AbortSignal) => Promise<SharedRoutes>
  readonly clock: Clock
  readonly tracer?: Tracer | undefined
}

interface SharedAppend {
  /** counts the calls */
  readonly number: number
  readonly call: AppendCall
  /** the caller's trace. The frame is sent later, by a loop that another call may have started */
  readonly inTrace: InTrace | undefined
  readonly result: PromiseWithResolvers<StreamAppendResult[]>
  /** true if the call must not be sent before all earlier calls have their results */
  beginsFrame: boolean
}

/** The appends of one partition that have no result yet, except those in flight. */
interface SharedLane {
  readonly target: SharedTarget
  readonly partition: number
  readonly waiting: SharedAppend[]
  writer?: Writer
  /** the stream's limit for a frame when `writer` was made, which a writer keeps */
  writerFrameBytesMax?: number
  sending?: Promise<void> | undefined
}

export class SharedWriter {
  readonly #options: SharedWriterOptions
  readonly #ending = new AbortController()
  readonly #lanes = new Map<number, SharedLane>()
  /** undefined at first, and while the number of partitions changes */
  #routes: SharedRoutes | undefined
  #isRouting = false
  /** the appends that wait for new routes */
  #unrouted: SharedAppend[] = []
  /** the stream is known to have at least this many partitions */
  #partitionsMin = 0
  /** decides which partition gets the first calls without a key */
  #firstPartition: number | undefined
  #calls = 0
  #bytes = 0

  constructor (options: SharedWriterOptions) {
    this.#options = options
  }

  /**
   * Appends the blocks of a call, and takes ownership of their bytes. Returns the position of each block, or for a
   * repeat only the position of the record with the id.
   */
  async append (call: AppendCall): Promise<StreamAppendResult[]> {
    if (this.#bytes > PENDING_BYTES_MAX) {
      throw new BusyError(`${this.#bytes} bytes of appends are not acknowledged yet. Await some of them`)
    }
    const bytes = call.blocks.reduce((sum, { length }) => sum + length, 0)
    const result = Promise.withResolvers<StreamAppendResult[]>()
    this.#route({ number: this.#calls++, call, inTrace: this.#options.tracer?.capture(), result, beginsFrame: false })
    this.#bytes += bytes
    try {
      return await result.promise
    } finally {
      this.#bytes -= bytes
    }
  }

  /** Ends the writer, and gives up the appends that have no result yet. */
  abort (reason: Error): void {
    this.#ending.abort(reason)
    for (const { writer } of this.#lanes.values()) {
      writer?.abort(reason)
    }
  }

  #route (append: SharedAppend): void {
    const routes = this.#routes
    if (routes == null) {
      this.#hold([append], 0)
      return
    }
    const { targets, fixed } = routes
    let partition: number
    try {
      partition = this.#partitionOf(append, routes)
    } catch (err) {
      append.result.reject(err)
      return
    }
    const target = targets[fixed == null ? partition : 0]
    if (target == null) {
      this.#hold([append], partition + 1)
      return
    }
    const lane = this.#lanes.get(partition) ?? { target, partition, waiting: [] }
    this.#lanes.set(partition, lane)
    lane.waiting.push(append)
    lane.sending ??= this.#sendAll(lane, routes)
  }

  /** @throws {InvalidArgumentError} {@link TooLargeError} if no single frame of one partition can take the call */
  #partitionOf ({ call, number }: SharedAppend, { targets, fixed }: SharedRoutes): number {
    const { settings, batchBytesMax } = targets[0]!
    if (expectsOnlyTail(call) && targets.length > 1) {
      throw needsPartition('append: expectTail')
    }
    const partition = fixed ?? call.options.partition ?? partitionOfCall(call, targets.length)
    checkOnePartition(call, partition, partitionCountOf(settings))
    checkFitsFrame(call, batchBytesMax)
    if (partition != null) {
      return partition
    }
    this.#firstPartition ??= Math.floor(this.#options.clock.random() * PARTITIONS_MAX)

    return partitionOfSequence(number, this.#firstPartition, targets.length)
  }

  /** Holds these appends and all later ones back, until they can be routed among at least so many partitions. */
  #hold (appends: readonly SharedAppend[], partitions: number): void {
    this.#unrouted.push(...appends)
    this.#partitionsMin = Math.max(this.#partitionsMin, partitions)
    this.#routes = undefined
    if (!this.#isRouting) {
      this.#isRouting = true
      void this.#reroute()
    }
  }

  async #reroute (): Promise<void> {
    const lanes = [...this.#lanes.values()]
    await Promise.all(lanes.map(async ({ sending }) => await sending))
    this.#lanes.clear()
    for (const { writer } of lanes) {
      writer?.abort()
    }
    let failure: unknown
    try {
      this.#routes = await this.#options.routes(this.#partitionsMin, this.#ending.signal)
    } catch (err) {
      failure = err
    }

    const appends = [...this.#unrouted, ...lanes.flatMap(({ waiting }) => waiting)]
    this.#unrouted = []
    this.#partitionsMin = 0
    this.#isRouting = false
    for (const append of appends.sort((a, b) => a.number - b.number)) {
      if (failure == null) {
        this.#route(append)
      } else {
        append.result.reject(failure)
      }
    }
  }

  /** Sends a partition's appends, frame by frame, until none is left or the routes change. It never rejects. */
  async #sendAll (lane: SharedLane, routes: SharedRoutes): Promise<void> {
    do {
      // The calls of one turn of the event loop share a frame.
      await nextTurn(this.#options.clock)
      const frame = new SharedFrame(lane.target.batchBytesMax, lane.partition)
      const appends = takeInto(frame, lane.waiting)
      if (appends.length > 0) {
        await this.#send(lane, routes, frame, appends).catch((err: unknown) => {
          this.#onFailure(lane, routes, appends, err)
        })
      }
    } while (lane.waiting.length > 0 && this.#routes === routes)
    lane.sending = undefined
  }

  #onFailure (lane: SharedLane, routes: SharedRoutes, appends: readonly SharedAppend[], err: unknown): void {
    if (err instanceof PartitionsChangedError && routes.fixed == null && !expectsOnlyTail(appends[0]!.call)) {
      this.#hold(appends, err.partitions)
      return
    }
    for (const { result } of appends) {
      result.reject(err)
    }
    // The waiting appends may continue the lost ones, so their callers have to learn of the loss too.
    if (err instanceof LostRecordsError) {
      for (const { result } of lane.waiting.splice(0)) {
        result.reject(err)
      }
    }
    // If the partition is unavailable, the waiting appends fail too. Otherwise each frame would wait for its own
    // deadline.
    if (lane.writer?.failure != null && isRetryable(err) && !this.#ending.signal.aborted) {
      const message = `not sent, because an earlier append has failed: ${(err as Error).message}`
      for (const { result } of lane.waiting.splice(0)) {
        result.reject(err instanceof QuotaError ? err : new DeadlineError(message, { cause: err }))
      }
    }
  }

  /** Sends one frame. Each of its appends gets a result or returns to the lane, unless this throws. */
  async #send (
    lane: SharedLane,
    routes: SharedRoutes,
    frame: SharedFrame,
    appends: readonly SharedAppend[]
  ): Promise<void> {
    if (this.#ending.signal.aborted) {
      throw new ClosedError('not written: closed before it was sent')
    }
    const { batchBytesMax } = lane.target
    if (lane.writer == null || lane.writer.failure != null || lane.writerFrameBytesMax !== batchBytesMax) {
      lane.writer?.abort()
      lane.writerFrameBytesMax = batchBytesMax
      lane.writer = lane.target.appendingWriter(routes.fixed == null ? routes.targets.length : undefined)
    }
    const { writer, partition } = lane
    const pending = writer.addWhole(frame.blocks, frame.request(), appends.flatMap(({ inTrace }) => inTrace ?? []))
    try {
      await pending.acked
    } catch (err) {
      if (writer.failure != null || err instanceof AckTimeoutError) {
        throw err
      }
      writer.takeBack(frame.blocks.length)
      lane.waiting.unshift(...await answerRefusal(err, appends, lane.target, routes))
      return
    }
    let index = 0
    for (const { call, result } of appends) {
      const extras = call.hasId ? { partition, repeated: false } : { partition }
      result.resolve(call.blocks.map(() => Object.assign(resultIn(pending.parts, index++), extras)))
    }
  }
}

/** Returns true for a call with `expectTail` that names no partition, so that the stream must have only one. */
function expectsOnlyTail ({ options }: AppendCall): boolean {
  return options.expectTail != null && options.partition == null
}

/** Moves the first waiting appends into a frame, and returns them. It rejects those that were aborted meanwhile. */
function takeInto (frame: SharedFrame, waiting: SharedAppend[]): SharedAppend[] {
  const taken: SharedAppend[] = []
  let count = 0
  for (const append of waiting) {
    const { signal } = append.call.options
    if (signal?.aborted === true) {
      append.result.reject(signal.reason)
    } else if ((taken.length === 0 || !append.beginsFrame) && frame.add(append.call)) {
      taken.push(append)
    } else {
      break
    }
    count++
  }
  waiting.splice(0, count)

  return taken
}

/** Answers the appends for which a master has refused their frame. Returns the others, which are sent again. */
async function answerRefusal (
  err: unknown,
  appends: readonly SharedAppend[],
  target: SharedTarget,
  routes: SharedRoutes
): Promise<readonly SharedAppend[]> {
  if (err instanceof FailedConditionsError || err instanceof RepeatedIdsError) {
    const owners = appends.flatMap(append => append.call.blocks.map(() => append))
    const answered = err instanceof FailedConditionsError
      ? answerConflicts(err, owners)
      : answerRepeats(err, owners, routes)
    return appends.filter(append => !answered.has(append))
  }
  if (appends.length > 1) {
    // The error names no record, so each half of the frame is sent alone, until the call at fault is found.
    appends[Math.floor(appends.length / 2)]!.beginsFrame = true
    return appends
  }
  const append = appends[0]!
  const { call } = append
  if (err instanceof TailMismatchError && call.options.expectTail === 'empty' && await isEmpty(target)) {
    // All blocks were trimmed, so the stream counts as empty. The master still knows the last trimmed block as its
    // tail, so the append is repeated with that block's token.
    return [{ ...append, call: { ...call, options: { ...call.options, expectTail: err.tail } } }]
  }
  throw err
}

async function isEmpty (target: SharedTarget): Promise<boolean> {
  return await target.tail().then(({ token }) => token == null, () => false)
}

/** Rejects the appends whose conditions have failed, and returns them. @param owners - the append of each block */
function answerConflicts (refusal: FailedConditionsError, owners: readonly SharedAppend[]): Set<SharedAppend> {
  const answered = new Set<SharedAppend>()
  for (const [index, err] of failedConditionsIn(refusal, owners.length)) {
    const append = owners[index]!
    if (append.call.isTransaction === true && err instanceof KeyConflictError) {
      append.result.reject(new KeyConflictError(err.expected, err.height, index - owners.indexOf(append)))
    } else {
      append.result.reject(err)
    }
    answered.add(append)
  }

  return answered
}

/** Answers the appends whose ids are in use, and returns them. @param owners - the append of each block */
function answerRepeats (
  refusal: RepeatedIdsError,
  owners: readonly SharedAppend[],
  routes: SharedRoutes
): Set<SharedAppend> {
  const answered = new Set<SharedAppend>()
  for (const repeat of repeatsIn(refusal, owners.length).values()) {
    const append = owners[repeat.index]!
    const earlier = repeat.first == null ? owners[repeat.earlier]! : undefined
    if (!append.call.hasId || earlier === append) {
      throw new ProtocolError('The master has reported a repeated id for a record without an id')
    }
    if (earlier == null) {
      append.result.resolve(storedRepeat(repeat, append.call, routes))
      answered.add(append)
    } else if (isConditional(earlier.call) || earlier.call.options.signal != null) {
      // The earlier call may still fail or be aborted, and this call is then no repeat.
      append.beginsFrame = true
    } else {
      append.result.resolve(earlier.result.promise.then(([first]) => [asRepeat(first!, repeat.differs)]))
      answered.add(append)
    }
  }

  return answered
}

async function storedRepeat (
  repeat: RepeatedId,
  { blocks, options }: AppendCall,
  { targets, fixed }: SharedRoutes
): Promise<StreamAppendResult[]> {
  const result = resultOfRepeat(repeat)
  const target = (fixed == null ? targets[result.partition] : undefined) ?? targets[0]!

  return [options.proof ? await withReceipt(result, blocks[0]!, target) : result]
}
