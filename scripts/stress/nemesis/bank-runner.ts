/** Four tellers, each with its own client: a process that is killed and stalled, and another one after it. */
import { json } from '../../../src/api/index.js'
import { ACCOUNTS, TELLERS, TRANSFERS } from './bank-options.js'
import { again, connectRunner } from './runner.js'
import type { Entry, Transfer } from './bank-options.js'

const CLIENTS = 4
/** the share of handlers that fail after their commit */
const FAILING = 0.02

await Promise.all(Array.from({ length: CLIENTS }, async () => {
  const client = await connectRunner()
  await again(async () => {
    const accounts = await Promise.all(ACCOUNTS.map(async name => await client.openStream(name)))
    const group = (await client.openStream(TRANSFERS)).group(TELLERS.name, TELLERS.options)
    await group.consume(async delivery => {
      const { from, to, amount } = delivery.record.json<Transfer>()!
      const transfer = delivery.record.height
      await client.transaction(tx => {
        tx.append(accounts[from]!, { value: json({ transfer, amount: -amount } satisfies Entry) })
        tx.append(accounts[to]!, { value: json({ transfer, amount } satisfies Entry) })
        tx.ack(delivery)
      })
      if (Math.random() < FAILING) {
        throw new Error('the teller has failed after its commit')
      }
    }, {
      onError: err => {
        process.stderr.write(`${new Date().toISOString()} ${String(err)}\n`)
      }
    })
  })
}))
