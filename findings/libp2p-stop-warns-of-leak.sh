#!/usr/bin/env bash
# Expected: a node stops without a warning while a peer has some streams open to it.
# Actual: with eleven streams or more, Node.js warns of a "possible EventTarget memory leak". There is no leak: one
#   signal ends all streams, and each of them listens to it.
# Versions: libp2p 3.5.2, @libp2p/utils 7.4.1
# Workaround: first close the connections with close({ signal }), after setMaxListeners(0, signal) of node:events. Then
#   abort those that don't close in time.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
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
const node = () => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()]
})

let warnings = 0
process.on('warning', ({ name }) => { warnings += name === 'MaxListenersExceededWarning' ? 1 : 0 })

async function warningsOfStop (streams, closeFirst) {
  const [here, there] = [await node(), await node()]
  await there.handle('/talk/1', () => {}, { maxInboundStreams: 100 })
  const connection = await here.dial(there.getMultiaddrs())
  for (let count = 0; count < streams; count++) {
    await connection.newStream('/talk/1', { maxOutboundStreams: 100 })
  }
  await sleep(100)
  warnings = 0
  if (closeFirst) {
    const signal = AbortSignal.timeout(1000)
    setMaxListeners(0, signal)
    await Promise.all(there.getConnections().map(connection => connection.close({ signal }).catch(err => { connection.abort(err) })))
  }
  await there.stop()
  await sleep(100)
  const found = warnings
  await here.stop()
  return found
}
const [ten, eleven, closed] = [await warningsOfStop(10, false), await warningsOfStop(11, false), await warningsOfStop(11, true)]
console.log(`warnings of a leak when a node stops: ${ten} with 10 streams, ${eleven} with 11, ${closed} if it closes first`)

process.exitCode = ten === 0 && eleven > 0 && closed === 0 ? 0 : 1
EOF
timeout 100 node finding.mjs
