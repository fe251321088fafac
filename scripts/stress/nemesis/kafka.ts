/**
 * Kafka clients while nodes are killed or stalled one after another: an idempotent producer and a group of three
 * consumers each, with kafkajs and with librdkafka, and a transactional producer. Afterwards each record must be there
 * once and in order unless it was aborted, each group must have got each record at least once and in order, and the
 * offsets that a group commits must never have gone backwards.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { connect } from '../../../src/api/connect.js'
import { streamNameOfGroup } from '../../../src/features/kafka/group-streams.js'
import { decodeOffset, SEPARATOR } from '../../../src/features/kafka/groups/offset-codec.js'
import { KeyedBlock } from '../../../src/cluster/pb/keyed-log.pb.js'
import { Dice } from './dice.js'
import { startedInside } from './inside-options.js'
import { say } from './under-load.js'
import { victimsOf } from './victims.js'
import type { ChildProcess } from 'node:child_process'
import type { Client, Stream } from '../../../src/api/surface.js'

const PYTHON_CLIENT = fileURLToPath(new URL('../../../../scripts/stress/nemesis/kafka-client.py', import.meta.url))
const NODES = 3
const TOPIC = 'jobs'
const PARTITIONS = 3
const MEMBERS = 3
const PYTHON_WRITERS = ['idempotent', 'transactional']
const WRITE_EVERY_MS = 10
/** a killed node is away for so long, and then all are up for so long */
const AWAY_MS_MAX = 6_000
const CALM_MS_MAX = 8_000
/** longer than the transactional producer waits for a response, so that its requests arrive after their repetitions */
const STALL_MS = 5_000
/** how long the groups may take for the rest after the last node was killed */
const DONE_MS = 120_000

/** The part of kafkajs that is used. */
interface KafkaJs {
  readonly Kafka: new(options: object) => {
    producer(options: object): {
      connect(): Promise<void>,
      disconnect(): Promise<void>,
      send(record: object): Promise<unknown>
    },
    consumer(options: object): {
      connect(): Promise<void>,
      disconnect(): Promise<void>,
      subscribe(options: object): Promise<void>,
      run(options: object): Promise<void>
    }
  }
}

/** What the members of a group got of each partition: offsets in their order. */
type Got = readonly number[][]

const { options: { minutes, seed, folder, json }, interrupted } = startedInside()
const wrong: string[] = []
const python = await findPython()
const testnet = await startTestnet({ nodes: NODES, data: join(folder, 'testnet'), kafka: true })
try {
  const client = await connect({ peers: testnet.peers, requestTimeoutMs: 15_000, deadlineMs: 120_000 })
  const topic = await client.createStream(TOPIC, { content: 'records', partitions: PARTITIONS })
  const kills = await torment(client, topic.partitions)
  const text = `${kills} nodes killed; ${wrong.length === 0 ? 'nothing was wrong' : wrong.join('; ')}`
  process.stdout.write(json ? `${JSON.stringify({ kills, wrong })}\n` : `${text}\n`)
  process.exitCode = wrong.length === 0 ? 0 : 1
} finally {
  await testnet.stop()
}
process.exit()

async function torment (client: Client, streams: readonly Stream[]): Promise<number> {
  const groups = new Map<string, Got>([startKafkaJs(), ...python == null ? [] : [startPython(python)]])
  const stopWriting = new AbortController()
  const writing = [
    writeWithKafkaJs(stopWriting.signal),
    ...python == null ? [] : PYTHON_WRITERS.map(async name => await writeWithPython(python, name, stopWriting.signal))
  ]

  const dice = new Dice(seed)
  const victims = victimsOf(testnet)
  const untilMs = Date.now() + minutes * 60_000
  let kills = 0
  while (Date.now() < untilMs && !interrupted.aborted) {
    await delay(dice.between(CALM_MS_MAX / 2, CALM_MS_MAX))
    if (dice.next() < 0.5) {
      const stalled = victims[dice.below(victims.length)]!
      await stalled.stall()
      say(`${stalled.name} was stalled`)
      await delay(STALL_MS)
      await stalled.resume()
      continue
    }
    const victim = victims[kills++ % victims.length]!
    await victim.kill()
    say(`${victim.name} was killed`)
    await delay(dice.between(0, AWAY_MS_MAX))
    await victim.start()
  }
  wrong.push(...victims.flatMap(({ deaths }) => deaths))

  stopWriting.abort()
  const written = new Map(await Promise.all(writing))
  const ends = await checkWritten(streams, written)
  for (const [group, got] of groups) {
    await checkRead(group, got, ends)
    await checkCommitted(client, group)
  }

  return kills
}

function startKafkaJs (): [string, Got] {
  const got = partitions()
  for (let member = 0; member < MEMBERS; member++) {
    const consumer = kafkaJs().consumer({ groupId: 'kafkajs' })
    const run = async (): Promise<void> => {
      await consumer.connect()
      await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
      await consumer.run({
        eachMessage: async ({ partition, message }: {
          readonly partition: number,
          readonly message: { readonly offset: string }
        }) => {
          got[partition]!.push(Number(message.offset))
        }
      })
    }
    run().catch((err: unknown) => {
      wrong.push(`a kafkajs consumer could not start: ${String(err)}`)
    })
  }

  return ['kafkajs', got]
}

function startPython (program: string): [string, Got] {
  const got = partitions()
  for (let member = 0; member < MEMBERS; member++) {
    run(program, ['read', 'librdkafka'], line => {
      const [partition, offset] = line.split(' ').map(Number) as [number, number]
      got[partition]!.push(offset)
    })
  }

  return ['librdkafka', got]
}

/** Returns how many records were written. */
async function writeWithKafkaJs (signal: AbortSignal): Promise<[string, number]> {
  const producer = kafkaJs().producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  let number = 0
  while (!signal.aborted) {
    await producer.send({
      topic: TOPIC,
      messages: [{ partition: number % PARTITIONS, value: `kafkajs ${number}` }]
    })
    number++
    await delay(WRITE_EVERY_MS)
  }
  await producer.disconnect()

  return ['kafkajs', number]
}

async function writeWithPython (program: string, name: string, signal: AbortSignal): Promise<[string, number]> {
  let count = 0
  const child = run(program, [name, `${PARTITIONS}`], line => {
    const [what, rest] = line.split(' ', 2)
    if (what === 'wrote') {
      count = Number(rest)
    } else {
      wrong.push(`the ${name} producer: ${line}`)
    }
  })
  signal.addEventListener('abort', () => {
    child.kill()
  })
  await once(child, 'close')

  return [name, count]
}

/** Expects each producer's records once and in order, and returns the offsets of each partition. */
async function checkWritten (streams: readonly Stream[], written: ReadonlyMap<string, number>): Promise<number[][]> {
  const found = new Map([...written.keys()].map(producer => [producer, 0]))
  const offsets: number[][] = []
  for (const [partition, stream] of streams.entries()) {
    const next = new Map([...written.keys()].map(producer => [producer, partition]))
    const own: number[] = []
    for await (const block of stream.stream({ from: 0, until: 'end' })) {
      const [producer, number] = Buffer.from(block.parts().value!).toString().split(' ') as [string, string]
      own.push(block.height)
      if (Number(number) !== next.get(producer)) {
        wrong.push(`partition ${partition} has ${number} of ${producer}, not ${next.get(producer)}`)
      }
      next.set(producer, Number(number) + PARTITIONS)
      found.set(producer, found.get(producer)! + 1)
    }
    offsets.push(own)
  }
  for (const [producer, count] of written) {
    say(`${producer} wrote ${count} records`)
    if (found.get(producer) !== count) {
      wrong.push(`${found.get(producer)} of ${count} records of ${producer} were found`)
    }
  }

  return offsets
}

/** Expects that a group gets all records, in order except for repetitions. */
async function checkRead (group: string, got: Got, offsets: readonly number[][]): Promise<void> {
  const isDone = (): boolean => offsets.every((own, partition) => new Set(got[partition]).size === own.length)
  for (const untilMs = Date.now() + DONE_MS; !isDone() && Date.now() < untilMs && !interrupted.aborted;) {
    await delay(200)
  }
  for (const [partition, own] of offsets.entries()) {
    const first = [...new Set(got[partition])]
    if (first.length !== own.length || first.some((offset, index) => offset !== own[index])) {
      wrong.push(
        `group ${group} got ${first.length} of ${own.length} records of partition ${partition}, or not in order`
      )
    }
  }
  say(`group ${group} got ${got.flat().length} records, of which ${offsets.flat().length} are different`)
}

/** Reads all offsets that a group ever committed. */
async function checkCommitted (client: Client, group: string): Promise<void> {
  const last = new Map<string, number>()
  const state = await client.openStream(streamNameOfGroup(group))
  for await (const { data } of state.stream({ from: 0, until: 'end' })) {
    for (const { key, value } of KeyedBlock.decode(data).entries) {
      const [owner, stream] = key.split(SEPARATOR)
      if (owner !== group || stream == null || value == null) {
        continue
      }
      const { offset } = decodeOffset(value)
      if (offset < (last.get(stream) ?? 0)) {
        wrong.push(`group ${group} committed ${offset} after ${last.get(stream)}`)
      }
      last.set(stream, offset)
    }
  }
  if (last.size !== PARTITIONS) {
    wrong.push(`group ${group} has offsets of ${last.size} partitions`)
  }
}

function partitions (): number[][] {
  return Array.from({ length: PARTITIONS }, () => [])
}

function kafkaJs (): InstanceType<KafkaJs['Kafka']> {
  const { Kafka } = createRequire(import.meta.url)('kafkajs') as KafkaJs

  return new Kafka({ brokers: testnet.kafkaServers, logLevel: 0 })
}

function run (program: string, [role, ...rest]: readonly string[], onLine: (line: string) => void): ChildProcess {
  const child = spawn(program, [PYTHON_CLIENT, role!, testnet.kafkaServers.join(), TOPIC, ...rest], {
    stdio: ['ignore', 'pipe', 'ignore']
  })
  createInterface({ input: child.stdout }).on('line', onLine)
  process.once('exit', () => {
    child.kill('SIGKILL')
  })

  return child
}

/** Returns a Python that has confluent-kafka. */
async function findPython (): Promise<string | undefined> {
  for (const program of ['python3', '/usr/bin/python3']) {
    const child = spawn(program, ['-c', 'import confluent_kafka'], { stdio: 'ignore' })
    if (await once(child, 'exit').then(([code]) => code === 0, () => false)) {
      return program
    }
  }
  say('confluent-kafka for Python is not installed: only kafkajs takes part')

  return undefined
}
