/**
 * A process of `npm run check -- webhooks`: a sender that delivers every webhook twice, or the worker that counts them.
 * It keeps no state, so a sender begins with the first webhook again after it was killed.
 */
import { connect } from '../../../src/api/connect.js'
import { inParallel } from '../../../src/base/in-parallel.js'
import { webhookOf } from './webhook.js'
import type { Webhook } from './webhook.js'

const DELIVERIES_IN_FLIGHT = 32
const HANDLERS = 8
const [role, count, ...peers] = process.argv.slice(2)

// Without this, the worker would outlive a check that was killed.
process.on('disconnect', () => process.exit(1))
const client = await connect({ peers, deadlineMs: 120_000 })
const webhooks = await client.openStream('webhooks')
if (role === 'sender') {
  const numbers = Array.from({ length: Number(count) }, (_, number) => number)
  await inParallel([...numbers, ...numbers], DELIVERIES_IN_FLIGHT, async number => {
    const webhook = webhookOf(number)
    await webhooks.append({ key: webhook.user, value: JSON.stringify(webhook) }, { id: webhook.id })
  })
} else {
  const counts = (await client.openStream('counts')).table()
  await webhooks.group('count').consume(async ({ record: block }) => {
    const { repository } = JSON.parse(block.text()) as Webhook
    await counts.update(repository, latest => String(Number(latest?.text() ?? 0) + 1), { id: block.token })
  }, { concurrency: HANDLERS })
}
await client.close()
process.exit(0)
