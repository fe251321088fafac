#!/usr/bin/env bash
# Expected: a relay that has reached its limit of bytes ends the stream with an error at both ends.
# Actual: only the writer gets an error. The reader sees the same clean end as after a whole file, and keeps a part of
#   it.
# Versions: @libp2p/circuit-relay-v2 4.2.13, which allows 128 KiB by default
# Workaround: send the length of a response or an end marker, and check it at the other end.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/circuit-relay-v2@4.2.13 @libp2p/identify@4.1.19 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { setTimeout as sleep } from 'node:timers/promises'
import { circuitRelayServer, circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'

// for Node 20
Promise.withResolvers ??= () => {
  const it = {}
  it.promise = new Promise((...ends) => { [it.resolve, it.reject] = ends })
  return it
}
const node = options => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  ...options
})

const services = { identify: identify() }
const transports = [tcp(), circuitRelayTransport()]
const relay = await node({ services: { ...services, relay: circuitRelayServer() } })
const server = await node({ services, transports, addresses: { listen: [`${relay.getMultiaddrs()[0]}/p2p-circuit`] } })
const client = await node({ services, transports, addresses: { listen: [] } })
while (server.getMultiaddrs().length === 0) {
  await sleep(50)
}
const overRelay = { runOnLimitedConnection: true }
const written = Promise.withResolvers()
await server.handle('/file', async stream => {
  try {
    for (let piece = 0; piece < 20; piece++) {
      stream.send(new Uint8Array(10_000))
      await sleep(20)
    }
    written.resolve('no error')
  } catch (err) {
    written.resolve(err.name)
  }
}, overRelay)

let bytes = 0
let end = 'a clean end'
try {
  for await (const piece of await client.dialProtocol(server.getMultiaddrs(), '/file', overRelay)) {
    bytes += piece.byteLength
  }
} catch (err) {
  end = err.name
}
console.log(`the reader got ${bytes} of 200000 bytes and ${end}, the writer got ${await written.promise}`)
await Promise.all([client, server, relay].map(node => node.stop()))

process.exitCode = bytes < 200_000 && end === 'a clean end' ? 0 : 1
EOF
timeout 50 node finding.mjs
