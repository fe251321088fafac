/** Prints how many of 20 connections a connection guard still holds after a client has used and closed them. */
import { createLibp2p } from 'libp2p'
import { ConnectionGuard } from '../../src/transport/connection-guard.js'
import { bothEncrypters } from '../../src/transport/encrypters.js'
import { baseOptions } from '../../src/transport/host.js'
import { eventually } from '../cluster/eventually.js'
import { ManualClock } from '../manual-clock.js'
import { startLibp2p } from '../protocols/world.js'
import { usedBytes } from './heap.js'

const CONNECTIONS = 20
const PROTOCOL = '/test/nothing/1'

const clock = new ManualClock()
const guard = new ConnectionGuard({ clock })
const node = await createLibp2p({
  ...baseOptions(undefined, await bothEncrypters()),
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] }
})
guard.watch(node)
const served: Array<WeakRef<object>> = []
await node.handle(PROTOCOL, (_stream, connection) => {
  served.push(new WeakRef(connection))
})

const client = await startLibp2p()
for (let number = 0; number < CONNECTIONS; number++) {
  const connection = await client.dial(node.getMultiaddrs())
  await eventually('the guard has the connection', () => node.getConnections().length === 1)
  await connection.newStream(PROTOCOL)
  await eventually('the stream is served', () => served.length > number)
  await clock.advance(1000)
  await connection.close()
  await eventually('the connection is closed', () => node.getConnections().length === 0)
}
await usedBytes()
process.stdout.write(String(served.filter(connection => connection.deref() != null).length))
await Promise.all([client.stop(), node.stop()])
guard.refusals.close()
