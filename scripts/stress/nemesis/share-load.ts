/**
 * One share group with members in Java, Go and Python, which are killed and stalled while faults are injected into
 * nodes. They accept most records, and release or reject the others.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { throwIfFailed } from '../../../test/features/kafka/acl-client.js'
import { BrokerConnection } from './kafka-brokers.js'
import { Runners } from './runners.js'
import { ShareChecker } from './share-checker.js'
import { shareMemberCommands } from './share-members.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { Workload, WorkloadOptions } from './runners.js'

const TOPIC = 'jobs'
const DEAD_LETTERS = 'dlq.jobs'
const DEAD_LETTER_CONFIGS = [
  { name: 'errors.deadletterqueue.group.enable', value: 'true' },
  { name: 'segment.bytes', value: '1048576' }
]
const GROUP = 'workers'
const GROUP_RESOURCE = 32
const GROUP_CONFIGS = {
  'share.auto.offset.reset': 'earliest',
  'share.record.lock.duration.ms': '15000',
  'errors.deadletterqueue.topic.name': DEAD_LETTERS,
  'errors.deadletterqueue.copy.record.enable': 'true'
}
const PARTITIONS = 3
const SEGMENT_BYTES = 256 * 1024
const WRITE_EVERY_MS = 10
/** the values of the first records of each hundred. The other records are accepted */
const PLANS = ['reject', 'release', 'release accept', 'release release accept', 'release reject']
/** A JVM needs seconds to start, and some stalls must be longer than a lock. */
const PACE = { calmMsMax: 15_000, stallMsMax: 25_000 }
const ANOMALIES_SHOWN = 20

export async function startShareLoad (
  client: Client,
  { kafkaServers, folder, seed }: WorkloadOptions
): Promise<Workload> {
  const settings = { content: 'records', segmentBytes: SEGMENT_BYTES, partitions: PARTITIONS } as const
  const source = await client.createStream(TOPIC, settings)
  await prepareGroup(kafkaServers[0]!)
  const deadLetters = await client.openStream(DEAD_LETTERS)
  const file = join(folder, 'share-members.log')
  await writeFile(file, '')
  const commands = shareMemberCommands(folder)
  const clients = Object.keys(commands)
  const runners = new Runners({
    ...PACE,
    folder,
    seed,
    commandOf: index => [...commands[clients[index % clients.length]!]!, kafkaServers.join(), TOPIC, GROUP, file],
    source,
    recordOf: number => ({ key: `${number}`, value: PLANS[number % 100] ?? 'accept' }),
    writeEveryMs: WRITE_EVERY_MS
  })
  await runners.start()

  const check = async (): Promise<ShareChecker> => new ShareChecker(clients, (await readFile(file, 'utf8')).split('\n'))
  const whatIsLeft = async (): Promise<string | undefined> => {
    const { lagRecords } = await source.group(`share.${GROUP}`).info()
    if (lagRecords > 0) {
      return `the share group has a lag of ${lagRecords}`
    }
    const missing = (await check()).missing(await keysIn(source), await keysIn(deadLetters))

    return missing.length === 0 ? undefined : `${missing.length} records are neither accepted nor dead letters`
  }

  return {
    wrong: runners.wrong,

    async finish () {
      await runners.finish(whatIsLeft)
      const checker = await check()
      const written = await keysIn(source)
      const dead = await keysIn(deadLetters)
      const anomalies = checker.anomalies(written, dead)

      return {
        summary: `share group: ${written.size} records, ${dead.size} dead letters, ${anomalies.length} anomalies; ` +
          `${checker.summary()}; ${runners.summary}`,
        wrong: [...runners.wrong, ...anomalies.slice(0, ANOMALIES_SHOWN)]
      }
    },

    kill () {
      runners.kill()
    }
  }
}

/** Creates the topic for dead letters, and sets the group's configs. */
async function prepareGroup (address: string): Promise<void> {
  const topics = [{ name: DEAD_LETTERS, numPartitions: 1, replicationFactor: 3, configs: DEAD_LETTER_CONFIGS }]
  const configs = Object.entries(GROUP_CONFIGS).map(([name, value]) => ({ name, value }))
  const resources = [{ resourceType: GROUP_RESOURCE, resourceName: GROUP, configs }]
  const connection = new BrokerConnection(address)
  try {
    throwIfFailed(await connection.ask('CreateTopics', 4, { topics }))
    throwIfFailed(await connection.ask('IncrementalAlterConfigs', 1, { resources }))
  } finally {
    connection.close()
  }
}

async function keysIn ({ partitions }: Stream): Promise<Set<string>> {
  const keys = new Set<string>()
  for (const partition of partitions) {
    for await (const block of partition.stream({ from: 0, until: 'end' })) {
      keys.add(Buffer.from(block.parts().key ?? []).toString())
    }
  }

  return keys
}
