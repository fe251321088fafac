#!/usr/bin/env bash
# Expected: a ping measures the round trip to a peer, and has no other effect.
# Actual: libp2p itself pings each connection every 10 seconds, and closes it if that fails. A peer allows one ping at a
#   time. So if an application's ping is in flight at that moment, the connection is closed with all its streams.
# Versions: libp2p 3.5.2, @libp2p/ping 3.1.13. Here libp2p pings five times a second, to keep the script short.
# Workaround: set ping({ maxInboundStreams: 8, maxOutboundStreams: 8 }) at both ends.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/ping@3.1.13 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { noise } from '@libp2p/noise'
import { ping } from '@libp2p/ping'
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

async function connectionAfterPings (options) {
  const services = { ping: ping(options) }
  const [here, there] = [await node({ services, connectionMonitor: { pingInterval: 200 } }), await node({ services })]
  const connection = await here.dial(there.getMultiaddrs())
  for (const end = Date.now() + 8000; Date.now() < end && connection.status === 'open';) {
    await here.services.ping.ping(there.peerId).catch(() => {})
  }
  const { status } = connection
  await Promise.all([here.stop(), there.stop()])
  return status
}
const usual = await connectionAfterPings()
console.log(`by default, the connection is ${usual}`)
const spared = await connectionAfterPings({ maxInboundStreams: 8, maxOutboundStreams: 8 })
console.log(`with eight pings at a time, it is ${spared}`)

process.exitCode = usual === 'aborted' && spared === 'open' ? 0 : 1
EOF
timeout 50 node finding.mjs
