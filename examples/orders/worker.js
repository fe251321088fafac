// Books each order in PostgreSQL, once. Start as many workers as you like: they share the orders.
import { connect } from 'catenary'
import pg from 'pg'

const database = new pg.Pool() // PGHOST, PGUSER and so on say where it is
database.on('error', err => {
  console.error(`lost a connection to PostgreSQL: ${err.message}`)
}) // it makes a new one

const log = await connect()
const orders = await log.createStream('orders', {}, { ifExists: 'open' })
const booking = orders.group('booking', { from: 'start', maxDeliveries: 3, deadLetters: 'orders.dead' })

await booking.consume(async ({ record }) => {
  const { id, customer, price } = record.json()
  if (price == null) {
    throw new Error(`order ${id} has no price`)
  }
  // an order may come again after a crash: its token tells that it is booked already
  await database.query(
    'INSERT INTO bookings (token, customer, price) VALUES ($1, $2, $3) ON CONFLICT (token) DO NOTHING',
    [record.token, customer, price]
  )
}, {
  onError: err => {
    console.error(String(err))
  }
})
