import { InFlight } from './in-flight.js'
import { connectRabbit, createRabbitStream, rabbitLibrary } from './rabbitmq-library.js'
import type { Connection, Following, OnRecord, OpenConnection, Producer } from '../load/connection.js'
import type { RabbitClient } from './rabbitmq-library.js'

/** the default of the makers' client for Java */
const IN_FLIGHT = 10_000
/** The client sends up to 100 records in a frame, and throws a `RangeError` if that exceeds 1 MiB. */
const FLUSH_BYTES = 512 * 1024
/**
 * The chunks that may be on their way to a reader, as in the client for Java. This client's default of 1 reads half as
 * fast, but with more, it hands out some records in the wrong order.
 */
const CREDIT = 10

export interface RabbitTarget {
  readonly ports: readonly number[]
}

export const open: OpenConnection<RabbitTarget> = async ({ ports }): Promise<Connection> => {
  const { Offset, creditsOnChunkReceived } = rabbitLibrary()
  const client = await connectRabbit(ports[0]!)
  const subscribe = async (stream: string, from: 'first' | 'next', onRecord: OnRecord): Promise<Following> => {
    const options = { stream, offset: Offset[from](), creditPolicy: creditsOnChunkReceived(CREDIT, 1) }
    const { extendedId } = await client.declareConsumer(options, ({ content }) => onRecord(content))

    return {
      async stop () {
        await client.closeConsumer(extendedId)
      }
    }
  }

  return {
    create: async (topic, { copies }) => await createRabbitStream(client, topic, copies),

    producer: async topic => await rabbitProducer(client, topic),

    async read (topic, count, onRecord) {
      const done = Promise.withResolvers<void>()
      let seen = 0
      const following = await subscribe(topic, 'first', record => {
        if (seen < count) {
          onRecord(record)
        }
        if (++seen === count) {
          done.resolve()
        }
      })
      await done.promise
      await following.stop()

      return count
    },

    follow: async (topic, onRecord) => await subscribe(topic, 'next', onRecord),

    close: async () => await client.close()
  }
}

/** Returns a producer that is connected to the stream's leader. */
export async function rabbitProducer (client: RabbitClient, stream: string): Promise<Producer> {
  const publisher = await client.declarePublisher({ stream })
  let unflushedBytes = 0
  const producer: InFlight = new InFlight({
    recordsMax: IN_FLIGHT,
    send (record) {
      publisher.send(record).catch((err: Error) => producer.fail(err))
      unflushedBytes += record.length
      if (unflushedBytes >= FLUSH_BYTES) {
        unflushedBytes = 0
        publisher.flush().catch((err: Error) => producer.fail(err))
      }
    },
    close: async () => await publisher.close()
  })
  publisher.on('publish_confirm', (code, ids) => {
    if (code == null) {
      producer.acknowledge(ids.length)
    } else {
      producer.fail(new Error(`RabbitMQ has refused a record with the code ${code}`))
    }
  })

  return producer
}
