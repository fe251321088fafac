/** Kafka producers send requests of mixed sizes under overload and quotas, and close at any moment. */
import { mock } from 'node:test'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { Pressure } from '../../src/base/pressure.js'
import { ANONYMOUS } from '../../src/access/users.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { batchOf } from '../features/kafka/raw-client.js'
import { connectKafka } from '../features/kafka/virtual-brokers.js'
import { gatewayWithSockets } from './node/sim-socket.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { Stream } from '../../src/api/surface.js'

const TOPICS = ['orders', 'invoices'] as const
/** the size of a record that gets a large frame of its own */
const LARGE_BYTES = 1_200_000

const batches = fc.record({
  topic: fc.constantFrom(...TOPICS),
  bytes: fc.oneof(
    { arbitrary: fc.constant(20), weight: 20 },
    { arbitrary: fc.constant(40_000), weight: 5 },
    { arbitrary: fc.constant(LARGE_BYTES), weight: 1 }
  )
})
const requests = fc.record({
  batches: fc.array(batches, { minLength: 1, maxLength: 6 }),
  pauseAfterMs: fc.constantFrom(0, 0, 0, 0, 1, 30)
})
const producers = fc.record({
  acks: fc.constantFrom(0, 1, -1),
  requests: fc.array(requests, { minLength: 1, maxLength: 20, size: 'max' }),
  /** how the producer closes its connection after its last request, without waiting for any response */
  ending: fc.constantFrom('close', 'reset')
})
const scenarios = fc.record({
  isOverloaded: fc.boolean(),
  recordsPerSecond: fc.option(fc.constantFrom(5, 200), { nil: undefined }),
  producers: fc.array(producers, { minLength: 1, maxLength: 4, size: 'max' })
})

type Producer = typeof producers extends fc.Arbitrary<infer T> ? T : never

/** A record that was sent. `unknown` means that its producer got no response. */
interface Sent {
  readonly topic: string
  readonly label: string
  outcome: 'acknowledged' | 'refused' | 'unknown'
}

/** Sends a producer's requests, and returns its records in their order once the connection is closed. */
async function produce (cluster: VirtualCluster, name: string, { acks, requests, ending }: Producer): Promise<Sent[]> {
  const kafka = await connectKafka(cluster)
  const all: Sent[] = []
  const responses: Array<Promise<void>> = []
  for (const { batches, pauseAfterMs } of requests) {
    const sent = batches.map(({ topic }, at): Sent => ({
      topic,
      label: `${name} ${all.length + at}`,
      outcome: 'unknown'
    }))
    all.push(...sent)
    const topicData = batches.map(({ topic, bytes }, at) => ({
      name: topic,
      partitionData: [{ index: 0, records: [batchOf([sent[at]!.label.padEnd(bytes, '.')])] }]
    }))
    const request = { acks, timeoutMs: 60_000, topicData }
    if (acks === 0) {
      kafka.tell('Produce', 7, [request])
    } else {
      responses.push(
        kafka.ask('Produce', 7, request).then(response => {
          response.responses!.forEach(({ partitionResponses }, at) => {
            sent[at]!.outcome = partitionResponses![0]!.errorCode === 0 ? 'acknowledged' : 'refused'
          })
        }, () => {})
      )
    }
    if (pauseAfterMs > 0) {
      await cluster.sleep(pauseAfterMs)
    }
  }
  if (ending === 'close') {
    kafka.end()
  } else {
    kafka.close()
  }
  await Promise.all([kafka.closed, ...responses])

  return all
}

async function labelsIn (stream: Stream): Promise<string[]> {
  const labels = []
  for await (const block of stream.stream({ fresh: true })) {
    labels.push(block.text().slice(0, 20).replaceAll('.', ''))
  }

  return labels
}

/** Checks one producer's records of one topic against all labels in that topic. */
function expectInOrder ({ acks, ending }: Producer, sent: readonly Sent[], labels: readonly string[]): void {
  const written = labels.filter(label => sent.some(record => record.label === label))
  const mustBeWritten = ({ outcome }: Sent): boolean => outcome === 'acknowledged' || (acks === 0 && ending === 'close')
  const mayBeWritten = ({ outcome, label }: Sent): boolean => outcome === 'unknown' && written.includes(label)

  expect(written).to.deep.equal(sent.filter(each => mustBeWritten(each) || mayBeWritten(each)).map(each => each.label))
  if (acks !== 0 && ending === 'close') {
    expect(sent.filter(({ outcome }) => outcome === 'unknown'), 'unanswered').to.deep.equal([])
  }
}

describe("Kafka producers' requests of mixed sizes, under overload and quotas", () => {
  it('keep their order, and each is carried out or refused, whenever the connection closes', async () => {
    await fc.assert(
      fc.property(scenarios, async ({ isOverloaded, recordsPerSecond, producers }) => {
        const cluster = await VirtualCluster.start(1, { closed: true, kafka: gatewayWithSockets })
        try {
          const operator = await cluster.operator()
          const settings = { content: 'records', recordBytesMax: 2 * LARGE_BYTES } as const
          const streams = await Promise.all(TOPICS.map(async name => await operator.createStream(name, settings)))
          const quota = recordsPerSecond == null ? undefined : { recordsPerSecond }
          await operator.access.grant(onlyGiven({ subject: ANONYMOUS, rights: ['append'], streams: '*', quota }))
          await Promise.all(streams.map(async stream => await stream.append({ value: 'first' })))
          if (isOverloaded) {
            mock.getter(Pressure.prototype, 'isLate', () => true) // Virtual timers are never late.
            mock.getter(Pressure.prototype, 'isBusy', () => true)
            await cluster.sleep(500)
          }

          const sent = await Promise.all(producers.map(async (each, at) => await produce(cluster, `p${at}`, each)))

          for (const stream of streams) {
            const labels = await labelsIn(stream)
            producers.forEach((producer, at) => {
              expectInOrder(producer, sent[at]!.filter(({ topic }) => topic === stream.name), labels)
            })
          }
        } finally {
          mock.restoreAll()
          await cluster.stop()
        }
      }),
      { numRuns: 30, endOnFailure: true }
    )
  })
})
