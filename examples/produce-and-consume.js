// Appends a thousand orders, reads some, and resumes later from the same position.
import { connect, json } from 'catenary'

const log = await connect()
try {
  const orders = await log.createStream(`orders-${Date.now()}`)

  // write() returns false when the buffer is full: wait for it to drain
  const writer = orders.writer()
  for (let number = 1; number <= 1000; number++) {
    if (!writer.write(json({ order: number }))) {
      await writer.drained()
    }
  }
  // resolves once a majority has stored all records on disk
  await writer.close()

  let last
  for await (const record of orders.stream({ limit: 10 })) {
    // a token is a reader's position: store it together with the results
    last = record.token
  }
  // without `fresh`, a node may answer that doesn't have the newest records yet
  const rest = await orders.poll({ after: last, limit: 1000, fresh: true })
  const { order } = rest[0].json()
  console.log(`went on at order ${order}, ${rest.length} were left`)
} finally {
  await log.close()
}
