import { setTimeout as delay } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import { VALUE as value } from './churn.js'
import type { Admin, Producer, ProducerConfig } from 'kafkajs'
import type { Churn } from './churn.js'

const TOPIC = 'topic'
const TIMEOUT_MS = 120_000
const ATTEMPTS = 5
const PAUSE_MS = 2000
/** enough names to reach each of the streams that store groups */
const FIRST_GROUPS = 100

/** Returns the operations of Kafka clients, each with connections of its own. */
export async function kafkaChurn (brokers: readonly string[]): Promise<Record<string, Churn>> {
  const { Kafka, logLevel, Partitioners } = kafkajs
  const kafka = new Kafka({
    brokers: [...brokers],
    logLevel: logLevel.NOTHING,
    connectionTimeout: TIMEOUT_MS,
    retry: { retries: 8 }
  })
  const records = { topic: TOPIC, messages: [{ value }] }

  async function produce (config: ProducerConfig, use: (producer: Producer) => Promise<unknown>): Promise<void> {
    const createPartitioner = Partitioners.DefaultPartitioner
    await withClient(() => kafka.producer({ ...config, idempotent: true, createPartitioner }), use)
  }

  async function administer (use: (admin: Admin) => Promise<unknown>): Promise<void> {
    await withClient(() => kafka.admin(), use)
  }

  /** Joins a group, reads a record, and commits the offset. */
  async function consume (groupId: string): Promise<void> {
    const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 1000 })
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    const timer = setTimeout(() => reject(new Error(`No record arrived within ${TIMEOUT_MS} ms`)), TIMEOUT_MS)
    consumer.on(consumer.events.COMMIT_OFFSETS, resolve)
    consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || reject(payload.error))
    try {
      await consumer.subscribe({ topic: TOPIC })
      await Promise.all([promise, consumer.run({ eachMessage: async () => {} })])
    } finally {
      clearTimeout(timer)
      await consumer.disconnect()
    }
  }

  // nodes create these streams on demand, which would look like a leak for half an hour
  await administer(async admin => {
    for (let number = 0; number < FIRST_GROUPS; number++) {
      await admin.describeGroups([`first-${number}`])
    }
  })

  return {
    'Kafka producers': {
      everyMs: 3000,
      creates: 1,
      run: async () => await produce({}, async producer => await producer.send(records))
    },
    'Kafka transactions': {
      everyMs: 20_000,
      creates: 1,
      run: async round =>
        await produce({ transactionalId: `writer-${round % 10}` }, async producer => {
          const transaction = await producer.transaction()
          await transaction.send(records)
          if (round % 3 === 0) {
            await transaction.abort()
          } else {
            await transaction.commit()
          }
        })
    },
    'Kafka consumers': { everyMs: 30_000, creates: 1, run: async () => await consume('readers') },
    'Kafka groups': {
      everyMs: 30_000,
      creates: 2,
      async run (round) {
        await consume(`short-${round}`)
        await administer(async admin => await admin.deleteGroups([`short-${round}`]))
      }
    }
  }
}

/** Repeats `use` after the errors that Kafka's protocol calls retriable, some of which KafkaJS leaves to its caller. */
async function withClient<C extends Admin | Producer> (
  make: () => C,
  use: (client: C) => Promise<unknown>
): Promise<void> {
  for (let attempt = 1;; attempt++) {
    const client = make()
    try {
      await client.connect()
      await use(client)
      return
    } catch (err) {
      const { groups, ...own } = err as { retriable?: boolean, groups?: Array<{ error?: { retriable?: boolean } }> }
      if (attempt === ATTEMPTS || (groups?.[0]?.error ?? own).retriable !== true) {
        throw groups?.[0]?.error ?? err
      }
      await delay(PAUSE_MS)
    } finally {
      await client.disconnect()
    }
  }
}
