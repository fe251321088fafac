/** Appends the record batches that clients produce. */
import { splitFrame, producerIdOf, frameBytesMax } from '../chain/index.js'
import { lruCache } from '../base/lru-cache.js'
import { withDeadline } from '../base/deadline.js'
import { BusyError, DeadlineError, NotMasterError, StreamLockedError } from '../base/errors.js'
import { parseBatch, toFrames } from './batch.js'
import { BatchTurns } from './batch-turns.js'
import { UNPACKED_BYTES_MAX, windowWork } from './compression.js'
import { KAFKA, KafkaError, produceCode } from './errors.js'
import { quotaWaitMs } from './quota-wait.js'
import { partitionOf } from './topics.js'
import type { AppendRequest } from '../protocols/append/service.js'
import type { Frame, Height, StreamId } from '../chain/index.js'
import type { NamedStream } from '../cluster/catalog.js'
import type { SegmentOwner } from '../actors/shard/segment-owner.js'
import type { Ack } from '../replication/types.js'
import type { Counter } from '../base/meter.js'
import type { Batch, BatchProducer, FramesOptions } from './batch.js'
import type { RequestOf, ResponseOf } from './apis.js'
import type { RequestBudget } from './request-budget.js'
import type { GatewayRuntime } from './runtime.js'
import type { ItemOf } from './schema.js'
import type { Handlers, Session } from './session.js'

/** most producers whose highest epoch is remembered */
const PRODUCERS_MAX = 4096
const PRODUCER_ID_BYTES = 6
const EPOCH_MAX = 32_767
/** Kafka's sequences start at 0 again after 2³¹ - 1 */
const SEQUENCES = 2 ** 31
/** limit for requests without one, in ms */
const TIMEOUT_MS_MAX = 600_000
/** work for zstd's window that is free: that of two blocks with the largest window, which any batch may need */
const FREE_WINDOW_WORK = 256 * 1024

const ACKS: ReadonlyMap<number, Ack> = new Map([[-1, 'quorum'], [0, 'none'], [1, 'master']])

type Runtime = Pick<GatewayRuntime, 'catalog' | 'access' | 'shards' | 'clock'> & {
  readonly services: Pick<GatewayRuntime['services'], 'append'>
}

export interface ProduceOptions {
  /** counts records that were written */
  readonly written: Counter
  readonly budget: Pick<RequestBudget, 'charge' | 'pauseMs'>
  /** called with errors that clients can do nothing about */
  readonly onError: (err: Error, topic: string) => void
}

type PartitionResponse = ItemOf<ItemOf<ResponseOf<'Produce'>['responses']>['partitionResponses']>

/** What the batches of one request share. */
interface Writing {
  readonly ack: Ack
  readonly timeoutMs: number
  readonly session: Session
  readonly turns: BatchTurns
}

export class Produce {
  readonly handlers: Handlers<'Produce' | 'InitProducerId'> = {
    Produce: async (request, session) => await this.#produce(request, session),
    InitProducerId: request => this.#init(request)
  }

  readonly #runtime: Runtime
  readonly #options: ProduceOptions
  /** highest epoch seen, by producer id */
  readonly #epochs = lruCache<number, number>(PRODUCERS_MAX)
  /** by the signal of a connection */
  readonly #turns = new WeakMap<AbortSignal, BatchTurns>()

  constructor (runtime: Runtime, options: ProduceOptions) {
    this.#runtime = runtime
    this.#options = options
  }

  /** Returns how long a client has to wait for its quota before its next request is processed, in ms. */
  delayMs ({ topicData }: RequestOf<'Produce'>, { peer }: Session): number {
    const { catalog, access } = this.#runtime
    const streams = topicData.flatMap(({ name, partitionData }) =>
      partitionData.flatMap(({ index }) => partitionOf(catalog, name, index)?.stream ?? [])
    )

    return quotaWaitMs(access.rates, peer, 'append', streams)
  }

  #init ({ transactionalId, producerId, producerEpoch }: RequestOf<'InitProducerId'>): ResponseOf<'InitProducerId'> {
    if (transactionalId != null) {
      return { errorCode: KAFKA.transactionalIdAuthorizationFailed }
    }
    if (producerId >= 0 && producerEpoch >= 0 && producerEpoch < EPOCH_MAX) {
      this.#epochs.set(producerId, Math.max(producerEpoch + 1, this.#epochs.get(producerId) ?? 0))
      return { producerId, producerEpoch: this.#epochs.get(producerId) }
    }

    return { producerId: Number.parseInt(this.#runtime.clock.randomHex(PRODUCER_ID_BYTES), 16), producerEpoch: 0 }
  }

  // no await before all batches have taken their place in the connection's turns, so that records are written in the
  // order of the requests
  async #produce (
    { transactionalId, acks, timeoutMs, topicData }: RequestOf<'Produce'>,
    session: Session
  ): Promise<ResponseOf<'Produce'> | undefined> {
    const ack = ACKS.get(acks)
    const turns = this.#turns.get(session.signal) ?? new BatchTurns(this.#runtime.clock, this.#options.budget)
    this.#turns.set(session.signal, turns)
    const results = topicData.map(({ name, partitionData }) => ({
      name,
      partitions: partitionData.map(async ({ index, records }): Promise<PartitionResponse> => {
        try {
          if (transactionalId != null) {
            throw new KafkaError(
              KAFKA.transactionalIdAuthorizationFailed,
              'Transactions are not supported. A pipeline reads and writes exactly once'
            )
          }
          if (ack == null) {
            throw new KafkaError(KAFKA.invalidRequiredAcks, `acks is ${acks}, not 0, 1 or all`)
          }
          const baseOffset = await turns.run(session, async () => {
            const named = partitionOf(this.#runtime.catalog, name, index)
            return await this.#write(named, records, { ack, timeoutMs, session, turns })
          })
          return { index, baseOffset }
        } catch (err) {
          if (session.signal.aborted && err === session.signal.reason) {
            return { index, errorCode: KAFKA.requestTimedOut, baseOffset: -1 }
          }
          return { index, ...this.#failure(err as Error, name), baseOffset: -1 }
        }
      })
    }))
    const responses = await Promise.all(
      results.map(async ({ name, partitions }) => ({ name, partitionResponses: await Promise.all(partitions) }))
    )
    if (ack !== 'none') {
      return { responses }
    }
    if (responses.some(({ partitionResponses }) => partitionResponses.some(({ errorCode }) => errorCode != null))) {
      // without an answer, this is the only way to make a client look for the new leader
      throw new KafkaError(KAFKA.unknownServerError, 'A request with acks 0 failed')
    }

    return undefined
  }

  #failure (err: Error, topic: string): PartitionResponse {
    const error = produceCode(err)
    if (error == null) {
      this.#options.onError(err, topic)
    }

    return { errorCode: error ?? KAFKA.unknownServerError, errorMessage: err.message }
  }

  /** Returns the offset of the first record; -1 if it was written before and isn't known any longer. */
  async #write (
    named: NamedStream | undefined,
    records: Uint8Array | null,
    request: Writing
  ): Promise<Height> {
    const { ack, timeoutMs, session: { peer } } = request
    const { access, clock } = this.#runtime
    if (named == null) {
      await access.check(peer, 'describe') // a client without permissions doesn't learn whether the topic exists
      throw new KafkaError(KAFKA.unknownTopicOrPartition, 'The topic or partition does not exist')
    }
    const { stream } = named
    if (!access.may(peer, 'append', { stream })) {
      await access.check(peer, 'describe')
      await access.check(peer, 'append', { stream })
      throw new BusyError(`Permission for ${peer} on ${stream} is still propagating`)
    }
    const owner = this.#ownerOf(stream)
    const { settings } = owner.descriptor
    const batch = parseBatch(records ?? new Uint8Array(0))
    const numbers = this.#numbersOf(batch, owner, peer)
    const frames = this.#toFrames(batch, request, {
      content: settings.content ?? 'bytes',
      frameBytesMax: frameBytesMax(owner.descriptor),
      ...numbers
    })
    // clients count offsets up from the first one, so no segment may end within a batch
    const batchBytes = frames.reduce((sum, { length }) => sum + length, 0)
    const writing = Promise.all(
      frames.map(async (frame, index) =>
        await this.#place({
          stream,
          frame,
          batchBytes: index === 0 ? batchBytes : undefined,
          ack,
          follows: Math.max(0, frame.sequence - 1),
          producerName: numbers.name,
          ackTimeoutMs: timeoutMs
        }, peer)
      )
    ).catch((err: unknown) => {
      if (batch.codec !== 0 && !(err instanceof NotMasterError)) {
        this.#options.budget.charge(request.session, batchBytes) // no quota counts a rejected batch
      }
      throw err
    })
    const late = (): Error => new DeadlineError(`The records were not committed within ${timeoutMs} ms`)
    const [first] = await withDeadline(clock, Math.min(timeoutMs, TIMEOUT_MS_MAX), { late }, async () => await writing)
    this.#options.written.add(batch.count)

    return first!
  }

  /** Converts a batch, and counts the work of its decompression. */
  #toFrames (batch: Batch, { session, turns }: Writing, options: FramesOptions): Frame[] {
    if (batch.codec === 0) {
      return toFrames(batch, options)
    }

    try {
      const frames = toFrames(batch, options)
      const bytes = frames.reduce((sum, { length }) => sum + length, 0)
      const work = Math.max(bytes, windowWork(batch.codec, batch.records))
      turns.count(work)
      // quotas count only the bytes that are written
      if (work > bytes + FREE_WINDOW_WORK) {
        this.#options.budget.charge(session, work - bytes)
      }
      return frames
    } catch (err) {
      // the decoder may have run up to its limit, and no quota counts a rejected batch
      turns.count(UNPACKED_BYTES_MAX)
      this.#options.budget.charge(session, UNPACKED_BYTES_MAX)
      throw err
    }
  }

  #ownerOf (stream: StreamId): SegmentOwner {
    const { shards } = this.#runtime
    const owner = shards.tail(stream)
    if (shards.isLocked(stream)) {
      throw new StreamLockedError(stream)
    }
    if (owner?.role !== 'master') {
      throw new NotMasterError(stream, owner?.master)
    }

    return owner
  }

  /** Returns the producer and the first sequence of a batch in Catenary's numbers. */
  #numbersOf (
    { producer }: Batch,
    owner: SegmentOwner,
    peer: string
  ): { readonly name: string, readonly producer?: Uint8Array, readonly sequence: number } {
    if (producer == null) {
      return { name: '', sequence: 0 }
    }
    this.#checkEpoch(producer)
    const name = `kafka\0${producer.id}\0${producer.epoch}`
    const id = producerIdOf(peer, name)
    // the sequences that have passed since Kafka's last started at 0 again
    const rounds = Math.max(0, Math.round((owner.lastSequenceOf(id) - producer.sequence) / SEQUENCES))

    return { name, producer: id, sequence: producer.sequence + 1 + rounds * SEQUENCES }
  }

  #checkEpoch ({ id, epoch }: BatchProducer): void {
    const highest = this.#epochs.get(id) ?? 0
    if (epoch < highest) {
      throw new KafkaError(
        KAFKA.invalidProducerEpoch,
        `Producer ${id} has continued with epoch ${highest}, after ${epoch}`
      )
    }
    this.#epochs.set(id, epoch)
  }

  /** Appends a frame. If its first blocks were written by an earlier request, appends the others. */
  async #place (request: AppendRequest, peer: string): Promise<Height> {
    const { placed, repeated } = await this.#runtime.services.append.place(request, peer)
    if (placed != null) {
      return placed.height
    }
    const { frame } = request
    const { until, exact, height } = repeated!
    if (until < frame.lastSequence) {
      const rest: Frame = splitFrame(frame, until - frame.sequence + 1)[1]
      await this.#place({ ...request, frame: rest, follows: until }, peer)
    }

    return exact ? height : -1
  }
}
