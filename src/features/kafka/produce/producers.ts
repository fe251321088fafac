/**
 * Kafka's rules for the epochs and first sequences of idempotent producers, per partition. The stream's chain has the
 * sequences, with one producer of Catenary for each id and epoch. What is kept here only saves lookups, and describes
 * the producers that have written since this node became the leader.
 *
 * A partition knows a producer for a day after its last batch, as in Kafka, even if the master's table has evicted it.
 * A producer that a partition doesn't know may begin with a sequence above 0, for example because its topic was created
 * again. But the batch may also have overtaken others, which wait at a former leader. Clients repeat their batches in
 * order, so such a batch is refused once, and its repeat *resumes* the producer. That gets another name in Catenary,
 * which shows for as long as the producer is known that the sequences below its last one may never have been written.
 */
import { lruCache } from '../../../base/lru-cache.js'
import { BusyError } from '../../../base/errors.js'
import { producerIdOf } from '../../../chain/index.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Clock } from '../../../base/clock.js'
import type { Sequence, StreamId, Timestamp } from '../../../chain/index.js'
import type { EvictedProducers } from '../../../node/services/evicted-producers.js'
import type { LastBlock } from '../../../chain/log/producers-table.js'
import type { BatchProducer } from '../wire/batch.js'

/** of all partitions together */
export const PRODUCERS_NOTED_MAX = 65_536
/** Kafka's sequences start at 0 again after 2³¹ - 1 */
const SEQUENCES = 2 ** 31
/** how long a client may take to repeat a batch that was refused, in ms */
const RETRY_MS_MAX = 30_000
/** how long a partition knows a producer after its last batch, in ms: Kafka's `producer.id.expiration.ms` */
const PRODUCER_KNOWN_MS = 24 * 3_600_000
/** how long a producer that can't be found waits before it may continue, in ms: clients give up a batch by then */
export const UNCERTAIN_MS = 5 * 60_000
/** a record's time that is further ahead of this node's clock isn't the time at which it was made, in ms */
const CLOCK_SKEW_MS_MAX = 60_000

/** A producer's last batch in a partition. */
export interface LastBatch {
  readonly stream: StreamId
  readonly id: number
  readonly epoch: number
  /** of its last record, in Kafka's numbers */
  readonly sequence: number
  /** when it was written, in ms since 1970 */
  readonly atMs: number
}

/** A batch's producer and first sequence in Catenary's numbers. */
export interface Numbers {
  readonly name: string
  readonly producer?: Uint8Array
  /** 0 if the records aren't numbered */
  readonly sequence: Sequence
  /** the producer's last block in the partition */
  readonly recalled?: LastBlock | undefined
  /** if the partition doesn't know the producer, it may continue with this sequence */
  readonly mayIntroduce?: boolean
  /** the producer's first batch in this partition had a sequence above 0 */
  readonly isResumed?: boolean
  /** the partition has an earlier epoch of the producer, so this one must begin with 0 */
  readonly isNewEpoch?: boolean
}

/** Identifies a batch's partition and login. */
export interface Place {
  readonly peer: string
  readonly topic: string
  readonly partition: number
}

/** The sequence and the time of a batch's first record. */
interface BatchStart {
  readonly sequence: number
  readonly timeMs: number
}

/** One epoch of a Kafka producer, with its name and id in Catenary. */
interface Producer {
  readonly peer: string
  readonly kafkaId: number
  readonly epoch: number
  readonly whole: Identity
  readonly resumed: Identity
}

interface Identity {
  readonly name: string
  readonly producer: Uint8Array
}

export class Producers {
  readonly #clock: Clock
  readonly #evicted: Pick<EvictedProducers, 'recall'>
  readonly #last = lruCache<string, LastBatch>(PRODUCERS_NOTED_MAX)
  /** the lowest sequence that was refused, and that the client will send again */
  readonly #refused = lruCache<string, { readonly sequence: number, readonly atMs: number }>(PRODUCERS_NOTED_MAX)
  /** the producer of the last batch: all batches of a request have the same one */
  #latest: Producer | undefined

  constructor (clock: Clock, evicted: Pick<EvictedProducers, 'recall'>) {
    this.#evicted = evicted
    this.#clock = clock
  }

  /**
   * @param timeMs - the time of the batch's first record
   * @throws {KafkaError} if the partition has a later epoch of the producer, or the batch has no sequence
   * @throws {BusyError} while it is unknown whether the batch is a repeat
   */
  numbersOf (batch: BatchProducer, timeMs: number, owner: SegmentOwner, place: Place): Numbers {
    const { id, epoch, sequence } = batch
    if (sequence < 0 || epoch < 0) {
      throw new KafkaError(KAFKA.invalidRecord, `A batch of producer ${id} has no sequence or no epoch`)
    }
    if (!Number.isSafeInteger(id)) {
      // two such ids can be the same number here, and one producer's batch would count as a repeat of the other's
      throw new KafkaError(KAFKA.invalidRecord, `The producer id ${id} is too large. Get one with InitProducerId`)
    }
    const isKnown = ({ producer }: Identity): boolean => owner.lastSequenceOf(producer) > 0
    const hasEpoch = (epoch: number): boolean => {
      const { whole, resumed } = this.#producerOf(place.peer, id, epoch)
      return isKnown(whole) || isKnown(resumed)
    }
    // after a change of the leader, the chain shows the neighboring epochs
    const known = this.#last.get(`${owner.stream} ${place.peer} ${id}`)?.epoch ??
      [epoch + 1, epoch - 1].find(other => other >= 0 && hasEpoch(other)) ?? epoch
    if (epoch < known) {
      throw new KafkaError(
        KAFKA.invalidProducerEpoch,
        `Producer ${id} has continued with epoch ${known}, after ${epoch}`
      )
    }
    const { whole, resumed } = this.#producerOf(place.peer, id, epoch)
    const inTable = [resumed, whole].find(isKnown)
    const candidates = inTable == null ? [resumed, whole] : [inTable]
    const found = this.#recall(candidates, owner, { sequence, timeMs })
    const recalled = found?.last
    const isNewEpoch = epoch > known
    const mayIntroduce = this.#isRepeatOfOldest(batch, place) && sequence > 0 && !isNewEpoch && found == null
    const isResumed = mayIntroduce || found?.identity === resumed
    const { name, producer } = isResumed ? resumed : whole
    // the sequences that have passed since Kafka's last started at 0 again
    const rounds = Math.max(0, Math.round(((recalled?.sequence ?? 0) - sequence) / SEQUENCES))
    const first = sequence + 1 + rounds * SEQUENCES

    return { name, producer, sequence: first, recalled, mayIntroduce, isResumed, isNewEpoch }
  }

  /**
   * Returns the first of these identities that has written to the partition, with its last block.
   *
   * @throws {BusyError} if the batch may have been written to a part of the partition that can't be searched
   */
  #recall (
    identities: readonly Identity[],
    owner: SegmentOwner,
    batch: BatchStart
  ): { readonly identity: Identity, readonly last: LastBlock } | undefined {
    const nowMicros = this.#clock.nowMicros()
    const since = nowMicros - 1000 * PRODUCER_KNOWN_MS
    let unsearchedUntil: Timestamp | undefined
    for (const identity of identities) {
      const { last, unknownUntil } = this.#evicted.recall(owner, identity.producer, { since })
      if (last != null) {
        return { identity, last }
      }
      unsearchedUntil = unknownUntil ?? unsearchedUntil
    }
    if (unsearchedUntil != null && unsearchedUntil >= since && !isNewer(batch, unsearchedUntil, nowMicros)) {
      throw new BusyError(
        "The batch may repeat one in a part of the partition that was trimmed or can't be searched. " +
          'If the batch is new, give its records the current time'
      )
    }

    return undefined
  }

  /** Notes a batch that the partition has accepted. */
  written ({ id, epoch, sequence }: BatchProducer, count: number, stream: StreamId, place: Place): void {
    const key = `${stream} ${place.peer} ${id}`
    if (epoch >= (this.#last.get(key)?.epoch ?? 0)) {
      const atMs = Math.floor(this.#clock.nowMicros() / 1000)
      this.#last.set(key, { stream, id, epoch, sequence: (sequence + count - 1) % SEQUENCES, atMs })
    }
  }

  /** Notes a batch that the client will send again: those behind it must not be written first. */
  refused (batch: BatchProducer, place: Place): void {
    if (!this.#overtakes(batch, place)) {
      this.#refused.set(refusedKey(batch, place), { sequence: batch.sequence, atMs: this.#clock.nowMs() })
    }
  }

  /** Returns the last batches of all producers by their partitions' streams. */
  byStream (): ReadonlyMap<StreamId, readonly LastBatch[]> {
    const all = new Map<StreamId, LastBatch[]>()
    for (const last of this.#last.values()) {
      const others = all.get(last.stream) ?? []
      others.push(last)
      all.set(last.stream, others)
    }

    return all
  }

  #producerOf (peer: string, kafkaId: number, epoch: number): Producer {
    if (this.#latest?.kafkaId !== kafkaId || this.#latest.epoch !== epoch || this.#latest.peer !== peer) {
      const name = `kafka\0${kafkaId}\0${epoch}`
      const identity = (name: string): Identity => ({ name, producer: producerIdOf(peer, name) })
      this.#latest = { peer, kafkaId, epoch, whole: identity(name), resumed: identity(`${name}\0resumed`) }
    }

    return this.#latest
  }

  /** Returns true if this is the oldest batch that was refused. From this batch on, that refusal no longer counts. */
  #isRepeatOfOldest (batch: BatchProducer, place: Place): boolean {
    const refused = this.#refused.size === 0 ? undefined : this.#refused.get(refusedKey(batch, place))
    if (refused != null && refused.sequence >= batch.sequence) {
      this.#refused.delete(refusedKey(batch, place))
    }

    return refused?.sequence === batch.sequence
  }

  #overtakes (batch: BatchProducer, place: Place): boolean {
    const refused = this.#refused.size === 0 ? undefined : this.#refused.get(refusedKey(batch, place))

    return refused != null && refused.sequence < batch.sequence && this.#clock.nowMs() - refused.atMs < RETRY_MS_MAX
  }
}

/**
 * Returns true if a batch was made after a time, so that it can't have been written before. Its record's time is the
 * only evidence. A producer that has written before also has to wait until its earlier batches have expired.
 */
function isNewer ({ sequence, timeMs }: BatchStart, than: Timestamp, nowMicros: Timestamp): boolean {
  if (1000 * timeMs <= than || 1000 * (timeMs - CLOCK_SKEW_MS_MAX) > nowMicros) {
    return false
  }

  return sequence === 0 || nowMicros - than > 1000 * UNCERTAIN_MS
}

/** The partition may not exist here yet, so it has no stream. */
function refusedKey ({ id, epoch }: BatchProducer, { peer, topic, partition }: Place): string {
  return `${peer} ${id} ${epoch} ${partition} ${topic}`
}
