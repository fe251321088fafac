/** The process of the library's clients. It sends each `Outcome` to its parent. */
import { connect, json } from '../../../src/api/index.js'
import { repeatAll, VALUE as value } from './churn.js'
import type { Stream } from '../../../src/api/index.js'

const SMALL = { content: 'records', segmentBytes: 65_536 } as const
const TRIMMED = { ...SMALL, retention: { segments: 4 } }
const KEYS = 100
const TIMEOUT_MS = 60_000

const [speed, keyFile, ...peers] = process.argv.slice(2)
process.once('disconnect', () => process.exit())

const client = await connect({ peers, keyFile })
await client.cluster.archive.enable()
const events = await client.createStream('events', TRIMMED)
const ledger = await client.createStream('ledger', TRIMMED)
const prices = await client.createStream('prices', { ...SMALL, compact: { tombstoneMs: 60_000 } })
await client.createStream('topic', TRIMMED)

/** Creates a stream with one record, and removes it after `use`. */
async function withStream (
  name: string,
  partitions: number | undefined,
  use: (stream: Stream, token: string) => Promise<unknown>
): Promise<void> {
  const stream = await client.createStream(name, { ...SMALL, partitions })
  try {
    await use(stream, (await stream.append({ key: 'key', value })).token)
  } finally {
    await stream.remove({ graceMs: 0 })
  }
}

/** Runs a consumer or a pipeline until it calls `done`. */
async function untilDone (run: (done: () => void, signal: AbortSignal) => Promise<void>): Promise<void> {
  const stop = new AbortController()
  const timer = setTimeout(() => stop.abort('late'), TIMEOUT_MS)
  await run(() => stop.abort(), stop.signal).finally(() => clearTimeout(timer))
  if (stop.signal.reason === 'late') {
    throw new Error(`No record arrived within ${TIMEOUT_MS} ms`)
  }
}

repeatAll(
  {
    appends: {
      everyMs: 3000,
      run: async round =>
        await Promise.all(Array.from({ length: 5 }, async () => await events.append({ key: `${round % KEYS}`, value })))
    },
    transactions: {
      everyMs: 10_000,
      run: async () => await client.transaction(tx => [events, ledger].forEach(stream => tx.append(stream, { value })))
    },
    puts: { everyMs: 3000, run: async round => await prices.table().put(`${round % KEYS}`, json(round)) },
    compactions: { everyMs: 60_000, run: async () => await prices.compact() },
    proofs: { everyMs: 20_000, run: async () => await ledger.prove((await ledger.append({ value })).token) },
    streams: {
      everyMs: 8000,
      creates: 1,
      run: async round => await withStream(`short-${round}`, undefined, async stream => await stream.poll())
    },
    partitions: {
      everyMs: 60_000,
      creates: 3,
      run: async round =>
        await withStream(`wide-${round}`, 2, async stream => {
          await stream.alter({ partitions: 3 })
          await client.transaction(tx => ['a', 'b', 'c'].forEach(key => tx.append(stream, { key, value })))
        })
    },
    erasures: {
      everyMs: 60_000,
      creates: 1,
      run: async round =>
        await withStream(`erased-${round}`, undefined, async (stream, token) => {
          await stream.erase([token], { delayMs: 0 })
          await stream.erasures.gone({ signal: AbortSignal.timeout(2 * TIMEOUT_MS) })
        })
    },
    groups: {
      everyMs: 40_000,
      creates: 1,
      async run (round) {
        const group = events.group(`short-${round}`, { from: 'end' })
        await untilDone(async (done, signal) => await group.consume(done, { signal }))
        await group.delete()
      }
    },
    pipelines: {
      everyMs: 60_000,
      creates: 2,
      run: async round =>
        await withStream(
          `copy-${round}`,
          undefined,
          async target =>
            await untilDone(async (done, signal) =>
              await events.pipe(target, { name: 'copy', from: 'end', signal, onProgress: done })
            )
        )
    },
    clients: {
      everyMs: 8000,
      creates: 1,
      async run () {
        await using visitor = await connect({ peers })
        await (await visitor.openStream('ledger')).append({ value })
      }
    },
    'steady group': { everyMs: 1000, run: async () => await events.group('steady', { from: 'end' }).consume(() => {}) }
  },
  Number(speed),
  outcome => process.send!(outcome)
)
