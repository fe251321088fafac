// Writes an invoice for each order that has a price to another stream, once and in order.
import { connect, json } from 'catenary'

const log = await connect()
const orders = await log.createStream('orders', {}, { ifExists: 'open' })
const invoices = await log.createStream('invoices', {}, { ifExists: 'open' })

await orders.pipe(invoices, {
  name: 'invoices',
  map: record => {
    const { id, customer, price } = record.json()

    return price == null ? undefined : json({ order: id, customer, total: price * 1.2 })
  }
})
