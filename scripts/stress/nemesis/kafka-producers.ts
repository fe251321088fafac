/** Kafka producers on this repository's own codec, so that they need nothing but Node.js. */
import { setTimeout as delay } from 'node:timers/promises'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { batchOf } from '../../../test/features/kafka/raw-client.js'
import { TransactionalClient } from '../../../test/features/kafka/transactional-client.js'
import { BrokerConnection, BrokerConnections, REQUEST_MS } from './kafka-brokers.js'
import type { Dice } from './dice.js'
import type { Leaders } from './kafka-brokers.js'
import type { RecordChecker } from './record-checker.js'

/** as `max.in.flight.requests.per.connection` */
const IN_FLIGHT_MAX = 5
const BATCHES_MAX = 12
const RECORDS_MAX = 3
/** half of the batches follow the one before immediately, and the others after a pause of up to this many ms */
const PAUSE_MS_MAX = 1_500
const RETRY_MS = 250
const TRANSACTION_EVERY_MS = 250
const ABORTING = 0.25

const [NETWORK_EXCEPTION, NOT_ENOUGH_REPLICAS_AFTER_APPEND, DUPLICATE_SEQUENCE, UNKNOWN_PRODUCER] = [13, 20, 46, 59]
const RETRIED: readonly number[] = [
  KAFKA.unknownTopicOrPartition,
  KAFKA.leaderNotAvailable,
  KAFKA.notLeader,
  KAFKA.requestTimedOut,
  NETWORK_EXCEPTION,
  KAFKA.notEnoughReplicas,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  KAFKA.kafkaStorageError,
  // As in Kafka, a leader whose clock is over an hour behind refuses each batch. The fault ends, so it is sent again.
  KAFKA.invalidTimestamp
]

/** the message of a leader that has no evidence that a batch is new, and therefore keeps refusing it */
const MAY_BE_REPEAT = /may repeat one in a part of the partition that was trimmed/

export interface Topic {
  readonly name: string
  readonly checker: RecordChecker
  /** keys of records that were read. Only these are used again, so that no compaction removes an unread record */
  readonly freeKeys: string[]
}

export interface ProducerOptions {
  readonly topic: Topic
  readonly leaders: Leaders
  readonly dice: Dice
  /** ends all retries */
  readonly signal: AbortSignal
}

/**
 * Writes a few batches as a new idempotent producer, like Java's: a new batch goes to the current leader even if
 * earlier ones are still in flight to another node, and failed batches are repeated in order.
 *
 * @returns false if the producer got no id, or gave up because the leader can't tell whether its oldest batch is a
 *   repeat. Java's producer would give up on that batch after its `delivery.timeout.ms`
 * @throws for an error code that no fault explains
 */
export async function produceBatches (
  name: string,
  { topic, leaders, dice, signal }: ProducerOptions
): Promise<boolean> {
  const connections = new BrokerConnections()
  const leader = (): BrokerConnection => connections.to(leaders.of(topic.name))
  const batches: Array<Promise<void>> = []
  const givingUp = new AbortController()
  let settled = 0
  let lastRepeated: Promise<void> | undefined

  const deliver = async (index: number, values: readonly string[], batch: Buffer): Promise<void> => {
    const topicData = [{ name: topic.name, partitionData: [{ index: 0, records: [batch] }] }]
    while (!signal.aborted && !givingUp.signal.aborted) {
      const isOldest = settled === index
      const { errorCode = KAFKA.none, errorMessage, baseOffset = -1 } = await leader()
        .ask('Produce', 8, { transactionalId: null, acks: -1, timeoutMs: REQUEST_MS, topicData })
        .then(({ responses }) => responses![0]!.partitionResponses![0]!)
        .catch(() => ({ errorCode: NETWORK_EXCEPTION, errorMessage: null, baseOffset: -1 }))
      const isOutOfOrder = errorCode === KAFKA.outOfOrderSequence || errorCode === UNKNOWN_PRODUCER
      if (errorCode === KAFKA.none || errorCode === DUPLICATE_SEQUENCE) {
        values.forEach((value, delta) => {
          topic.checker.acknowledged(value, baseOffset < 0 ? undefined : baseOffset + delta)
        })
        return
      }
      if (isOutOfOrder && isOldest) {
        // Java's producer would send it again in a new epoch, so it must not have been written
        values.forEach(value => {
          topic.checker.aborted(value)
        })
        return
      }
      if (isOldest && MAY_BE_REPEAT.test(errorMessage ?? '')) {
        givingUp.abort()
      }
      if (!isOutOfOrder && !RETRIED.includes(errorCode)) {
        throw new Error(`a batch of ${name} for ${topic.name} has failed with error code ${errorCode}`)
      }
      await delay(RETRY_MS)
      lastRepeated = batches.at(-1)
      await batches[index - 1]
    }
  }

  try {
    const { producerId: id = -1 }: { readonly producerId?: number } = await connections.to(dice.pick(leaders.addresses))
      .ask('InitProducerId', 1, { transactionalId: null }).catch(() => ({}))
    for (let index = 0, sequence = 0, count = 1 + dice.below(BATCHES_MAX); id >= 0 && index < count; index++) {
      await delay(dice.next() < 0.5 ? 0 : dice.between(0, PAUSE_MS_MAX))
      await Promise.all([lastRepeated, batches[index - IN_FLIGHT_MAX]])
      const values = Array.from({ length: 1 + dice.below(RECORDS_MAX) }, (_, delta) => `${name}/${sequence + delta}`)
      values.forEach(value => {
        topic.checker.sent(name, value)
      })
      const keys = values.map(value => topic.freeKeys.pop() ?? value)
      const delivered = deliver(index, values, batchOf(values, { id, epoch: 0, sequence }, [], keys))
      const inOrder = Promise.all([batches.at(-1), delivered]).then(() => {
        settled++
      })
      inOrder.catch(() => {/* the last batch fails with it, and is awaited */})
      batches.push(inOrder)
      sequence += values.length
    }
    await batches.at(-1)

    return id >= 0 && !givingUp.signal.aborted
  } finally {
    connections.close()
  }
}

/** Commits and aborts transactions until `ending` aborts. After an error, it continues in a new epoch. */
export async function produceTransactions (
  ending: AbortSignal,
  { topic: { name, checker }, leaders: { addresses }, dice, signal }: ProducerOptions
): Promise<void> {
  const client = new TransactionalClient({
    count: addresses.length,
    connect: async node => new BrokerConnection(addresses[node]!),
    repeat: async (_, attempt) => {
      for (let result = await attempt();; result = await attempt()) {
        if (result != null) {
          return result
        }
        await delay(RETRY_MS, undefined, { signal })
      }
    },
    wallMs: Date.now
  }, name)

  try {
    for (let number = 0, isReady = false; !ending.aborted; number++) {
      await delay(TRANSACTION_EVERY_MS)
      isReady ||= await client.init() === KAFKA.none
      if (!isReady) {
        continue
      }
      const value = `transaction/${number}`
      checker.sent('transactions', value)
      const isStaged = (await client.add(name))[0] === KAFKA.none && await client.produce(name, [value]) >= 0
      const commits = isStaged && dice.next() >= ABORTING
      isReady = isStaged && await client.end(commits ? 'commit' : 'abort') === KAFKA.none
      if (!commits) {
        checker.aborted(value)
      } else if (isReady) {
        checker.committed(value)
      }
    }
  } finally {
    client.close()
  }
}
