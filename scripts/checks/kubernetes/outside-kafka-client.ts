/**
 * Logs in to the broker in the first argument over TLS, and writes a record to each partition of a new topic. Prints
 * the advertised brokers and the records that a consumer group receives, as JSON.
 */
import { readFileSync } from 'node:fs'
import kafkajs from 'kafkajs'

const PARTITIONS = 6
const TOPIC = 'from-outside'

const [broker, certificate, username, password] = process.argv.slice(2) as [string, string, string, string]
const kafka = new kafkajs.Kafka({
  brokers: [broker],
  ssl: { ca: readFileSync(certificate) },
  sasl: { mechanism: 'plain', username, password },
  connectionTimeout: 10_000,
  logLevel: kafkajs.logLevel.NOTHING
})
const [admin, producer, consumer] = [kafka.admin(), kafka.producer(), kafka.consumer({ groupId: 'outside' })]
await Promise.all([admin.connect(), producer.connect(), consumer.connect()])

await admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: PARTITIONS }], timeout: 30_000 })
await producer.send({
  topic: TOPIC,
  messages: Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: String(partition) }))
})

const values: string[] = []
await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
await new Promise<void>((resolve, reject) => {
  consumer.run({
    eachMessage: async ({ message }) => {
      if (values.push(String(message.value)) === PARTITIONS) {
        resolve()
      }
    }
  }).catch(reject)
})

const { brokers } = await admin.describeCluster()
console.log(
  JSON.stringify({ brokers: brokers.map(({ host, port }) => `${host}:${port}`).sort(), values: values.sort() })
)
await Promise.all([admin.disconnect(), producer.disconnect(), consumer.disconnect()])
