import { setTimeout as delay } from 'node:timers/promises'
import { InFlight } from './in-flight.js'
import { connectNats, createNatsStream } from './nats-library.js'
import type { Connection, OpenConnection } from '../load/connection.js'
import type { NatsConsumer, NatsMessage, NatsSession } from './nats-library.js'
import type { NatsTarget } from './nats.js'

/** the default of the makers' client for Go */
const IN_FLIGHT = 4_000
/** A server that syncs each record needs longer than the client's default to work through that many. */
const PUBLISH = { timeout: 60_000 }
/** the number of records that a reader asks for ahead */
const PULLED = 5_000
const LOOK_EVERY_MS = 1

export const open: OpenConnection<NatsTarget> = async ({ ports }): Promise<Connection> => {
  const sessions = new Map<string, NatsSession>()
  for (const [name, port] of Object.entries(ports)) {
    sessions.set(name, await connectNats(port))
  }
  const anyone = [...sessions.values()][0]!
  const leaderOf = async (topic: string): Promise<NatsSession> => {
    const { cluster } = await anyone.manager.streams.info(topic)

    return sessions.get(cluster?.leader ?? '') ?? anyone
  }

  return {
    async create (topic, { copies }) {
      await createNatsStream(anyone, topic, copies)
    },

    async producer (topic, { onAck }) {
      const { jetStream } = await leaderOf(topic)
      const producer: InFlight = new InFlight({
        recordsMax: IN_FLIGHT,
        onAck,
        send (record) {
          jetStream.publish(topic, record, PUBLISH).then(
            () => producer.acknowledge(1),
            (err: Error) => producer.fail(err)
          )
        }
      })

      return producer
    },

    async read (topic, count, onRecord) {
      const { jetStream } = await leaderOf(topic)
      const consumer = await jetStream.consumers.get(topic)
      let seen = 0
      await consumeUntil(consumer, ({ data }) => {
        onRecord(data)
        return ++seen === count
      })

      return seen
    },

    async begin (topic, group) {
      const config = { durable_name: group, ack_policy: 'explicit', max_ack_pending: 4 * PULLED }
      await anyone.manager.consumers.add(topic, config)
    },

    async consume (topic, group, _order, onRecord) {
      const { jetStream } = await leaderOf(topic)
      const consumer = await jetStream.consumers.get(topic, group)
      let seen = 0
      await consumeUntil(consumer, message => {
        onRecord(message.data)
        message.ack()
        seen++
        return message.info.pending === 0
      })
      while ((await consumer.info()).num_ack_pending > 0) {
        await delay(LOOK_EVERY_MS)
      }

      return seen
    },

    async follow (topic, onRecord) {
      const { jetStream, manager } = await leaderOf(topic)
      const { state } = await manager.streams.info(topic)
      const consumer = await jetStream.consumers.get(topic, { opt_start_seq: state.last_seq + 1 })
      const messages = await consumer.consume({ max_messages: PULLED, callback: ({ data }) => onRecord(data) })

      return {
        async stop () {
          await messages.close()
        }
      }
    },

    async close () {
      await Promise.all([...sessions.values()].map(async session => await session.close()))
    }
  }
}

/** Passes messages to `handle` until that returns true. */
async function consumeUntil (consumer: NatsConsumer, handle: (message: NatsMessage) => boolean): Promise<void> {
  const done = Promise.withResolvers<void>()
  let isDone = false
  const messages = await consumer.consume({
    max_messages: PULLED,
    callback (message) {
      isDone ||= handle(message)
      if (isDone) {
        done.resolve()
      }
    }
  })
  await done.promise
  await messages.close()
}
