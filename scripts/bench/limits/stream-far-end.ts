/** The far end of `stream.ts`: a process with a libp2p that sends back what it is sent. */
import '../../../src/base/polyfill.js'
import { createStreamHost, ECHO } from './stream-host.js'
import type { Stream } from '@libp2p/interface'

const host = await createStreamHost(['/ip4/127.0.0.1/tcp/0'])
await host.handle(ECHO, stream => {
  stream.addEventListener('message', ({ data }) => {
    stream.send(data)
  })
  stream.addEventListener('remoteCloseWrite', () => {
    close(stream)
  })
})

process.on('disconnect', () => {
  process.exit()
})
process.send?.(host.getMultiaddrs().map(address => address.toString())[0])

function close (stream: Stream): void {
  stream.close().catch((err: Error) => {
    stream.abort(err)
  })
}
