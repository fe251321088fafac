// Workers move money between accounts that are in different streams. Each transfer debits one account, credits another
// and acknowledges its request in one transaction. So it happens once, although every third attempt fails afterwards.
import { connect, json } from 'catenary'

const log = await connect()
try {
  const create = name => log.createStream(`${name}-${Date.now()}`)
  const requests = await create('transfers')
  const accounts = { ada: await create('ada'), alan: await create('alan') }

  for (let amount = 1; amount <= 10; amount++) {
    await requests.append({ value: json({ from: 'ada', to: 'alan', amount }) })
  }
  await requests.lock() // `consume` returns when all requests are done

  let attempts = 0
  await requests.group('bank', { from: 'start' }).consume(async delivery => {
    const { from, to, amount } = delivery.record.json()
    await log.transaction(tx => {
      tx.append(accounts[from], { value: json(-amount) })
      tx.append(accounts[to], { value: json(amount) })
      tx.ack(delivery)
    })
    if (++attempts % 3 === 0) {
      throw new Error('the worker has failed after its commit')
    }
  }, { onError: () => {} })

  for (const [name, account] of Object.entries(accounts)) {
    const entries = await account.poll()
    console.log(
      `${name}: ${entries.reduce((sum, entry) => sum + Number(entry.json()), 0)} in ${entries.length} entries`
    )
  }
} finally {
  await log.close()
}
