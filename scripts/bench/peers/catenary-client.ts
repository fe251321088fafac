import { tuneCollector } from '../../../src/node/start/tune-collector.js'
import { connect } from '../../../src/api/connect.js'
import type { Stream } from '../../../src/api/surface.js'
import type { Connection, OnRecord, OpenConnection } from '../load/connection.js'
import type { CatenaryMode, CatenaryTarget } from './catenary.js'

// as the commands that append and read do, and as docs/reference/performance.md recommends to users of the client
tuneCollector()

export const open: OpenConnection<CatenaryTarget & CatenaryMode> = async (
  { cluster, peers, wholeFrames }
): Promise<Connection> => {
  const client = await connect({ cluster, peers })
  /** how many keys a topic's records have */
  const keyed = new Map<string, number>()

  return {
    async create (topic, { copies, durability = 'sync', keys }) {
      await client.createStream(topic, {
        replication: copies,
        durability,
        content: keys == null ? 'bytes' : 'records'
      })
      if (keys != null) {
        keyed.set(topic, keys)
      }
    },

    async producer (topic, { ack, onAck }) {
      const stream = await client.openStream(topic)
      const writer = stream.writer({
        ack,
        ...onAck == null ? {} : {
          onAck: ({ count }) => {
            onAck(count)
          }
        }
      })

      const keys = keyed.get(topic)

      return keys == null
        ? writer
        : {
          write: record =>
            writer.write(
              keys === 0 ? { value: record } : { key: `key ${Math.floor(Math.random() * keys)}`, value: record }
            ),
          drained: async () => {
            await writer.drained()
          },
          flush: async () => {
            await writer.flush()
          },
          close: async () => {
            await writer.close()
          }
        }
    },

    async read (topic, count, onRecord) {
      const stream = await client.openStream(topic)
      if (!wholeFrames) {
        return handOut(stream, { limit: count }, onRecord)
      }

      let seen = 0
      for await (const batch of stream.frames({ limit: count })) {
        seen += batch.count
      }

      return seen
    },

    async begin (topic, group, order) {
      const stream = await client.openStream(topic)
      await stream.lock()
      await stream.group(group, { from: 'start', order }).create()
    },

    async consume (topic, group, order, onRecord) {
      const stream = await client.openStream(topic)
      let seen = 0
      await stream.group(group, { order }).consumeBatch(deliveries => {
        deliveries.forEach(({ record: { data } }) => {
          onRecord(data)
        })
        seen += deliveries.length
      }, order === 'key' ? { size: 4_096, waitMs: 0, repeatKeys: true } : { size: 4_096, waitMs: 0 })

      return seen
    },

    async acknowledge (topic, group, records) {
      const times: number[] = []
      for await (const delivery of (await client.openStream(topic)).group(group).deliveries()) {
        const handedOutMs = performance.now()
        await delivery.ack()
        if (times.push(performance.now() - handedOutMs) === records) {
          break
        }
      }

      return times
    },

    async pipe (from, to) {
      const source = await client.openStream(from)
      await source.lock()
      await source.pipe(await client.openStream(to), { name: 'copy' })
    },

    async follow (topic, onRecord) {
      const stream = await client.openStream(topic)
      const { end } = await stream.tail()
      const stop = new AbortController()
      const following = handOut(stream, { from: end, follow: true, signal: stop.signal }, onRecord)
      // handled when it is stopped
      following.catch(() => {})

      return {
        async stop () {
          stop.abort()
          await following.catch((err: unknown) => {
            if (err !== stop.signal.reason) {
              throw err
            }
          })
        }
      }
    },

    async close () {
      await client.close()
    }
  }
}

async function handOut (stream: Stream, options: Parameters<Stream['frames']>[0], onRecord: OnRecord): Promise<number> {
  let seen = 0
  for await (const batch of stream.frames(options)) {
    for (const { data } of batch.records()) {
      onRecord(data)
      seen++
    }
  }

  return seen
}
