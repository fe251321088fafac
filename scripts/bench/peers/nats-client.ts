import { setTimeout as delay } from 'node:timers/promises'
import { InFlight } from './in-flight.js'
import { Nats } from './nats-wire.js'
import type { Connection, OnRecord, OpenConnection, Producer } from '../load/connection.js'
import type { NatsTarget } from './nats-wire.js'

const IN_FLIGHT = 8_000
const HEARTBEAT_NANOSECONDS = 5_000_000_000
/** records that a member of a group asks for in one request; it keeps two requests open */
const PULLED = 5_000
const ACK = Buffer.from('+ACK')
const LOOK_EVERY_MS = 1
const ACKS_A_WRITE = 64
const CR_LF = Buffer.from('\r\n')
/** an acknowledgement begins with {"stream", a refusal with {"error" */
const E = 0x65

interface StreamAnswer {
  readonly cluster?: { readonly leader?: string }
}

export const open: OpenConnection<NatsTarget> = async ({ ports }): Promise<Connection> => {
  const anyone = await Nats.connect(Object.values(ports)[0]!)
  const leaders = new Map<string, Promise<Nats>>()
  const others: Nats[] = [anyone]

  /** A connection to the server that leads a topic, one for each server. */
  const leaderOf = async (topic: string): Promise<Nats> => {
    const { cluster } = await anyone.ask<StreamAnswer>(`STREAM.INFO.${topic}`, {})
    const leader = cluster?.leader ?? ''
    const known = leaders.get(leader) ?? connectTo(leader)
    leaders.set(leader, known)

    return known
  }
  const connectTo = async (name: string): Promise<Nats> => {
    const port = ports[name]
    if (port == null) {
      return anyone
    }
    const client = await Nats.connect(port)
    others.push(client)

    return client
  }

  return {
    async create (topic, { copies }) {
      await anyone.ask(`STREAM.CREATE.${topic}`, {
        name: topic,
        subjects: [topic],
        storage: 'file',
        retention: 'limits',
        discard: 'old',
        num_replicas: copies,
        max_msgs: -1,
        max_bytes: -1,
        max_age: 0
      })
    },

    async producer (topic, { onAck }): Promise<Producer> {
      const client = await leaderOf(topic)
      const inFlight = new InFlight(client.wire, IN_FLIGHT)
      const reply = `${client.inbox}.acks-${topic}`
      let failure: Error | undefined
      const sid = client.subscribe(reply, data => {
        // the stream's acknowledgements come in order, one for each record
        if (data[2] === E) {
          failure = new Error(String(data))
        }
        onAck?.(1)
        inFlight.settle(inFlight.acked + 1)
      })
      const check = (): void => {
        if (failure != null) {
          throw failure
        }
      }

      let size = -1
      let head = Buffer.alloc(0)
      return {
        write (record) {
          if (record.length !== size) {
            size = record.length
            head = Buffer.from(`PUB ${topic} ${reply} ${size}\r\n`)
          }
          const { piece, at } = client.wire.reserve(head.length + size + 2)
          piece.set(head, at)
          piece.set(record, at + head.length)
          piece.set(CR_LF, at + head.length + size)
          inFlight.sent++
          return inFlight.hasRoom
        },
        async drained () {
          await inFlight.drained()
          check()
        },
        async flush () {
          await inFlight.flushed()
          check()
        },
        async close () {
          client.unsubscribe(sid)
        }
      }
    },

    async read (topic, count, onRecord) {
      const done = Promise.withResolvers<void>()
      let seen = 0
      const client = await leaderOf(topic)
      const stop = await consume(client, topic, 'all', record => {
        if (seen < count) {
          onRecord(record)
        }
        if (++seen === count) {
          done.resolve()
        }
      })
      await client.wire.orFailure(done.promise)
      await stop()

      return count
    },

    async begin (topic, group) {
      await anyone.ask(`CONSUMER.DURABLE.CREATE.${topic}.${group}`, {
        stream_name: topic,
        config: {
          durable_name: group,
          deliver_policy: 'all',
          ack_policy: 'explicit',
          replay_policy: 'instant',
          max_ack_pending: 4 * PULLED
        }
      })
    },

    async consume (topic, group, _order, onRecord) {
      return await pull(await leaderOf(topic), topic, group, onRecord)
    },

    async follow (topic, onRecord) {
      return { stop: await consume(await leaderOf(topic), topic, 'new', onRecord) }
    },

    async close () {
      others.forEach(client => {
        client.close()
      })
    }
  }
}

/**
 * Fetches from a pull consumer until it is empty, and acknowledges each record. Resolves once all of that has arrived.
 */
async function pull (client: Nats, topic: string, group: string, onRecord: OnRecord): Promise<number> {
  const done = Promise.withResolvers<void>()
  const inbox = `${client.inbox}.pull-${++consumers}`
  let [seen, asked] = [0, 0]
  const ask = (): void => {
    asked += PULLED
    client.publish(
      `$JS.API.CONSUMER.MSG.NEXT.${topic}.${group}`,
      Buffer.from(JSON.stringify({ batch: PULLED, expires: HEARTBEAT_NANOSECONDS })),
      inbox
    )
  }
  const sid = client.subscribe(inbox, (data, reply) => {
    if (reply == null) {
      return // a question has expired
    }
    onRecord(data)
    client.publish(reply, ACK)
    if (++seen === asked - PULLED) {
      ask()
    }
    if (reply.endsWith('.0')) {
      done.resolve() // none is left
    }
    if (seen % ACKS_A_WRITE === 0) {
      client.wire.flush()
    }
  })
  ask()
  ask()
  client.wire.flush()
  await client.wire.orFailure(done.promise)
  client.wire.flush()
  client.unsubscribe(sid)
  while ((await client.ask<{ num_ack_pending: number }>(`CONSUMER.INFO.${topic}.${group}`, {})).num_ack_pending > 0) {
    await delay(LOOK_EVERY_MS)
  }

  return seen
}

let consumers = 0

/** Resolves with what ends it. */
async function consume (
  client: Nats,
  topic: string,
  from: 'all' | 'new',
  onRecord: OnRecord
): Promise<() => Promise<void>> {
  const deliver = `${client.inbox}.deliver-${++consumers}`
  const sid = client.subscribe(deliver, (data, reply, headers) => {
    if (headers == null) {
      onRecord(data)
      return
    }
    // flow control: the server goes on once it is answered
    const stalled = /^Nats-Consumer-Stalled: *(\S+)/mi.exec(headers)?.[1] ?? reply
    if (stalled != null) {
      client.publish(stalled, Buffer.alloc(0))
      client.wire.flush()
    }
  })
  const { name } = await client.ask<{ name: string }>(`CONSUMER.CREATE.${topic}`, {
    stream_name: topic,
    config: {
      deliver_subject: deliver,
      deliver_policy: from,
      ack_policy: 'none',
      replay_policy: 'instant',
      flow_control: true,
      idle_heartbeat: HEARTBEAT_NANOSECONDS
    }
  })

  return async () => {
    client.unsubscribe(sid)
    await client.ask(`CONSUMER.DELETE.${topic}.${name}`, {})
  }
}
