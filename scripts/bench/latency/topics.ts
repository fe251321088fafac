/** Opens the topics of each system, in its client process. */
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { open } from '../peers/nats-client.js'
import { dialFloor, onFloorRecords } from './floor-wire.js'
import { openKafkaTopic } from './kafka-topic.js'
import type * as Library from '../../../src/api/index.js'
import type { Stream } from '../../../src/api/surface.js'
import type { OnRecord } from '../load/connection.js'
import type { NatsTarget } from '../peers/nats.js'
import type { LatencyRow } from './rows.js'
import type { BuildTarget, TimedTarget } from './servers.js'
import type { OpenTimedTopic, TimedTopic } from './timed-load.js'

export async function connectTopics (target: TimedTarget): Promise<OpenTimedTopic> {
  switch (target.kind) {
    case 'catenary':
      return await catenaryTopics(target)
    case 'floor':
      return floorTopics(target.port)
    case 'nats':
      return await natsTopics(target)
  }
}

async function catenaryTopics ({ checkout, peers, kafkaPorts }: BuildTarget): Promise<OpenTimedTopic> {
  // docs/reference/performance.md recommends this flag. Unlike `tuneCollector`, it does the same for every build.
  setFlagsFromString('--heap-growing-percent=200')
  const { connect } = await import(join(checkout, 'dist/src/bin/index.js')) as typeof Library
  const client = await connect({ peers })

  return async (name, row, arrived) => {
    if (row.kafka != null) {
      await client.createStream(name, { content: 'records', partitions: row.kafka.partitions })
      return await openKafkaTopic(kafkaPorts, name, row, arrived)
    }
    const names = Array.from({ length: row.streams ?? 1 }, (_, index) => `${name}-${index}`)
    const streams = await Promise.all(names.map(async name => await client.createStream(name, { content: 'bytes' })))

    return topicOfStreams(streams, row, arrived)
  }
}

function topicOfStreams (streams: readonly Stream[], row: LatencyRow, arrived: OnRecord): TimedTopic {
  const first = streams[0]!
  if (row.proof === true) {
    return { write: async record => await first.append(record, { proof: true }) }
  }
  if (row.fetches === true) {
    return {
      async write (record) {
        const { token } = await first.append(record)
        await first.fetch(token)
      }
    }
  }

  const targets = row.writers == null ? streams : Array.from({ length: row.writers }, () => first.writer())
  let written = 0
  const write = async (record: Buffer): Promise<void> => {
    written++
    await targets[written % targets.length]!.append(record)
  }
  if (row.to === 'ack') {
    return { write }
  }
  if (row.to === 'bulk') {
    return { write, bulk: first.writer() }
  }

  const read = async (stream: Stream, signal: AbortSignal): Promise<void> => {
    if (row.to === 'group') {
      await stream.group(`from-${written}`).consume(({ record: block }) => arrived(block.data), { signal })
      return
    }
    const { end } = await stream.tail()
    for await (const batch of stream.frames({ from: end, follow: true, signal })) {
      for (const { data } of batch.records()) {
        arrived(data)
      }
    }
  }

  return {
    write,
    async listen (signal) {
      try {
        await Promise.all(streams.map(async stream => await read(stream, signal)))
      } catch (err) {
        if (!signal.aborted) {
          throw err
        }
      }
    }
  }
}

function floorTopics (port: number): OpenTimedTopic {
  return async (_name, { to }, arrived) => {
    const acks: Array<() => void> = []
    const writer = await dialFloor(port, 'writer')
    onFloorRecords(writer, records => acks.splice(0, records.length).forEach(resolve => resolve()))
    if (to === 'reader') {
      const reader = await dialFloor(port, `reader ${writer.localPort!}`)
      onFloorRecords(reader, records => records.forEach(arrived))
    }

    return {
      async write (record) {
        writer.write(record)
        await new Promise<void>(resolve => acks.push(resolve))
      }
    }
  }
}

async function natsTopics (target: NatsTarget): Promise<OpenTimedTopic> {
  const connection = await open(target)

  return async (name, { to }, arrived) => {
    await connection.create(name, { copies: 3 })
    const acks: Array<() => void> = []
    const onAck = (count: number): void => acks.splice(0, count).forEach(resolve => resolve())
    const producer = await connection.producer(name, { ack: 'quorum', onAck })
    if (to === 'reader') {
      await connection.follow(name, arrived)
    }

    return {
      async write (record) {
        await new Promise<void>((resolve, reject) => {
          acks.push(resolve)
          producer.write(record)
          producer.flush().catch(reject)
        })
      }
    }
  }
}
