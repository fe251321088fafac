/**
 * A user's program in a process of its own. It is asked to close while every kind of call is pending, and must then
 * exit without being killed. Reports the outcome of each call to its parent over the IPC channel.
 */
import { once } from 'node:events'
import { connect } from '../../src/api/index.js'

const warnings: string[] = []
process.on('warning', ({ name, message }) => {
  warnings.push(...name === 'MaxListenersExceededWarning' ? [message] : [])
})

const client = await connect({ peers: process.argv.slice(2) })
const stream = await client.openStream('orders')
const first = await stream.append(Buffer.from('block 0'))

const outcome = async (call: Promise<unknown>): Promise<string> =>
  await call.then(() => 'done', (err: Error) => `${err.name}: ${err.message}`)
const follow = async (): Promise<void> => {
  for await (const block of stream.stream({ follow: true })) {
    seen += block.height === first.height ? 1 : 0
  }
}
let seen = 0
const followers = Array.from({ length: 20 }, async () => await outcome(follow()))
const poll = outcome(stream.longPoll({ after: first.token, waitMs: 60_000 }))
while (seen < followers.length) {
  await new Promise(resolve => setImmediate(resolve))
}

process.send!({ waiting: true })
await once(process, 'message')
// the nodes no longer answer
const append = outcome(stream.append(Buffer.from('block 1')))
const create = outcome(client.createStream('invoices', { content: 'bytes' }))
const status = outcome(client.status())
await new Promise(resolve => setImmediate(resolve))

const startedAt = performance.now()
await client.close({ timeoutMs: 300 })
const closedAfterMs = performance.now() - startedAt
process.send!({
  closedAfterMs,
  warnings,
  followers: await Promise.all(followers),
  poll: await poll,
  append: await append,
  create: await create,
  status: await status
})
process.disconnect!()
