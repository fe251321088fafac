// Spreads orders over three partitions, adds two more while it writes, and handles each customer's orders in order.
import { connect } from 'catenary'

const ORDERS = 2000
const log = await connect()
try {
  const orders = await log.createStream(`orders-${Date.now()}`, { partitions: 3 })
  const billing = orders.group('billing', { order: 'key' })
  await billing.create()

  const writer = orders.writer()
  for (let order = 0; order < ORDERS; order++) {
    if (!writer.write({ key: `customer-${order % 50}`, value: String(order) })) {
      await writer.drained()
    }
    if (order === ORDERS / 2) {
      await orders.alter({ partitions: 5 }) // most customers move to another partition
    }
  }
  await writer.close()

  const lastOf = new Map()
  const stop = new AbortController()
  let [handled, late] = [0, 0]
  await billing.consume(({ record }) => {
    const customer = new TextDecoder().decode(record.parts().key)
    late += Number(record.text()) < lastOf.get(customer) ? 1 : 0
    lastOf.set(customer, Number(record.text()))
    if (++handled === ORDERS) {
      stop.abort()
    }
  }, { concurrency: 8, signal: stop.signal })

  console.log(`${handled} orders from ${orders.partitions.length} partitions, ${late} out of order`)
} finally {
  await log.close()
}
