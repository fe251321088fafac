/**
 * Kafka clients on two topics, of which one is trimmed and one compacted every few seconds. New idempotent producers
 * start all the time, and a consumer gives each record to the checker.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { recordsOf } from '../../../test/features/kafka/raw-client.js'
import { CheckedLoad } from './checked-load.js'
import { Dice } from './dice.js'
import { BrokerConnections, Leaders } from './kafka-brokers.js'
import { produceBatches, produceTransactions } from './kafka-producers.js'
import { RecordChecker } from './record-checker.js'
import type { Client } from '../../../src/api/surface.js'
import type { Topic } from './kafka-producers.js'
import type { Workload, WorkloadOptions } from './runners.js'

export const TOPICS = ['trimmed', 'compacted'] as const
const SEGMENT_BYTES = 64 * 1024
const PRODUCER_EVERY_MS = 500
/** no producer starts while so many are at work */
const PRODUCERS_MAX = 64
const FETCH_EVERY_MS = 200
const FETCH_BYTES = 1024 * 1024
const CLEAN_EVERY_MS = 10_000

export async function startKafkaLoad (client: Client, { kafkaServers, seed }: WorkloadOptions): Promise<Workload> {
  const dice = new Dice(seed)
  const leaders = new Leaders(kafkaServers)
  const topics = TOPICS.map((name): Topic => ({ name, checker: new RecordChecker(name), freeKeys: [] }))
  const load = new CheckedLoad(topics.map(({ checker }) => checker))
  const { ending, stopped: signal } = load
  /** the next offset of each topic's consumer */
  const positions = new Map(topics.map(topic => [topic, 0]))

  const startProducers = async (topic: Topic): Promise<void> => {
    let number = 0
    const produce = async (): Promise<boolean> =>
      await produceBatches(`producer-${++number}`, { topic, leaders, dice, signal })
    while (!ending.aborted) {
      if (load.writers < PRODUCERS_MAX) {
        load.addWriter(produce())
      }
      await delay(PRODUCER_EVERY_MS)
    }
    // Producers may have given up during the faults, but a new one must get through afterwards.
    while (!await produce()) {
      await delay(PRODUCER_EVERY_MS, undefined, { signal })
    }
  }

  const consume = async (topic: Topic): Promise<void> => {
    const connections = new BrokerConnections()
    for (; !signal.aborted; await delay(FETCH_EVERY_MS)) {
      const fetchOffset = positions.get(topic)!
      const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: FETCH_BYTES }]
      const fetched = await connections.to(leaders.of(topic.name))
        .ask('Fetch', 4, { isolationLevel: 1, topics: [{ topic: topic.name, partitions }] })
        .then(({ responses }) => responses![0]!.partitions![0]!, () => undefined)
      if (fetched?.errorCode === KAFKA.offsetOutOfRange) {
        load.fail(`${topic.name}: the consumer's offset ${fetchOffset} was reported to be out of range`)
      }
      const { records, next } = recordsOf(fetched?.records)
      for (const { offset, key, value } of records.filter(({ offset }) => offset >= fetchOffset)) {
        topic.checker.read(offset, value)
        topic.freeKeys.push(...key == null ? [] : [key])
      }
      positions.set(topic, Math.max(fetchOffset, next))
    }
    connections.close()
  }

  for (const topic of topics) {
    const compact = topic.name === 'compacted'
    const stream = await client.createStream(topic.name, { content: 'records', segmentBytes: SEGMENT_BYTES, compact })
    const clean = async (): Promise<void> => {
      while (!ending.aborted) {
        await delay(CLEAN_EVERY_MS, undefined, { signal })
        // once the next segment is sealed too, no node knows that a consumer before a trimmed seal has missed nothing
        const before = Math.max(0, positions.get(topic)! - 1)
        const cleaning = compact ? stream.compact({ signal }) : stream.trim({ before, signal })
        await cleaning.catch((err: unknown) => {
          load.failUnlessRetryable(`${topic.name} could not be ${topic.name}`, err)
        })
      }
    }
    load.add(clean())
    load.add(consume(topic))
    load.addWriter(startProducers(topic))
  }
  load.add(leaders.follow(TOPICS, signal, reason => {
    load.fail(reason)
  }))
  load.addWriter(produceTransactions(ending, { topic: topics[0]!, leaders, dice, signal }))

  return load
}
