/** The only member of a native group. It prints each record's height. The arguments are a testnet, stream and zone. */
import { join } from 'node:path'
import { connect } from '../../../src/api/connect.js'

const [folder, name, zone] = process.argv.slice(2) as [string, string, string]
const client = await connect({ peers: join(folder, 'cluster.json'), zone })
const stream = await client.openStream(name)
await stream.group(zone, { from: 'start' }).consume(({ record: block }) => {
  process.stdout.write(`${block.height}\n`)
})
