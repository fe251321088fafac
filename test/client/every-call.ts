/** Every call of a client that may have to wait, for the tests that hold of all of them. */
import { collect } from './support.js'
import type { Setup } from './support.js'

export interface SomeCall {
  readonly name: string
  /** it changes something, so that a request of it may be answered while the client is being closed */
  readonly writes?: boolean
  /** it only asks, so that it gives up soon */
  readonly asks?: boolean
  /** `token` is that of the stream's first block */
  readonly call: (all: Setup, token: string, signal?: AbortSignal) => Promise<unknown>
}

const data = Buffer.from('block')

export const EVERY_CALL: readonly SomeCall[] = [
  {
    name: 'createStream',
    writes: true,
    call: async ({ client }, _, signal) => client.createStream('invoices', { content: 'bytes' }, { signal })
  },
  { name: 'openStream', asks: true, call: async ({ client }, _, signal) => client.openStream('orders', { signal }) },
  { name: 'listStreams', asks: true, call: async ({ client }, _, signal) => client.listStreams({ signal }) },
  {
    name: 'openStreamOf',
    asks: true,
    call: async ({ client }, token, signal) => client.openStreamOf(token, { signal })
  },
  {
    name: 'fetch of the client',
    asks: true,
    call: async ({ client }, token, signal) => client.fetch(token, { signal })
  },
  { name: 'status', call: async ({ client }, _, signal) => client.status({ signal }) },
  { name: 'scrub', call: async ({ client }, _, signal) => client.scrub({ signal }) },
  { name: 'append', writes: true, call: async ({ stream }, _, signal) => stream.append(data, { signal }) },
  {
    name: 'append that expects the tail',
    writes: true,
    call: async ({ stream }, token, signal) => stream.append(data, { expectTail: token, signal })
  },
  { name: 'stream', call: async ({ stream }, _, signal) => collect(stream.stream({ signal })) },
  { name: 'frames', call: async ({ stream }, _, signal) => collect(stream.frames({ signal })) },
  { name: 'poll', call: async ({ stream }, _, signal) => stream.poll({ signal }) },
  { name: 'longPoll', call: async ({ stream }, _, signal) => stream.longPoll({ waitMs: 60_000, signal }) },
  { name: 'fetch', asks: true, call: async ({ stream }, token, signal) => stream.fetch(token, { signal }) },
  { name: 'fetchBatch', call: async ({ stream }, token, signal) => stream.fetchBatch({ from: token, signal }) },
  { name: 'tail', asks: true, call: async ({ stream }, _, signal) => stream.tail({ signal }) },
  { name: 'heightAt', asks: true, call: async ({ stream }, _, signal) => stream.heightAt(new Date(0), { signal }) },
  { name: 'heightOf', asks: true, call: async ({ stream }, _, signal) => stream.heightOf(new Date(0), { signal }) },
  { name: 'info', asks: true, call: async ({ stream }, _, signal) => stream.info({ signal }) },
  { name: 'verify', call: async ({ stream }, _, signal) => stream.verify({ signal }) },
  {
    name: 'prove',
    call: async ({ stream, log }, _, signal) => stream.prove({ height: 0, receipt: log.receipt(log.tail), signal })
  },
  {
    name: 'flush',
    writes: true,
    call: async ({ stream }, _, signal) => {
      const writer = stream.writer()
      writer.write(data)
      await writer.flush({ signal })
    }
  },
  {
    name: 'flush with a proof',
    writes: true,
    call: async ({ stream }, _, signal) => {
      const writer = stream.writer({ proof: true })
      writer.write(data)
      await writer.flush({ signal })
    }
  },
  {
    name: 'drained',
    call: async ({ stream }, _, signal) => {
      const writer = stream.writer({ inFlightBytes: 1 })
      writer.write(data)
      await writer.drained({ signal })
    }
  },
  // a whole stream would first wait for a lookup of its partitions, which changes nothing
  {
    name: 'trim',
    writes: true,
    call: async ({ stream }, _, signal) => stream.partitions[0]!.trim({ before: 0, signal })
  },
  {
    name: 'alter',
    writes: true,
    call: async ({ stream }, _, signal) => stream.partitions[0]!.alter({ durability: 'interval' }, { signal })
  },
  // the last one: nothing can be appended after it
  { name: 'lock', writes: true, call: async ({ stream }, _, signal) => stream.partitions[0]!.lock({ signal }) }
]
