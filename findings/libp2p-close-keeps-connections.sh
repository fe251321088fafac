#!/usr/bin/env bash
# Expected: a closed connection is freed, even if close({ signal }) got a signal that lives as long as the process.
# Actual: the signal keeps a listener for each connection, and with it the connection's memory. p-event, which waits for
#   the end, never removes its listener. hangUp() does the same.
# Versions: libp2p 3.5.2, p-event 8.0.2
# Workaround: use a new signal for each call: AbortSignal.any([stopping, AbortSignal.timeout(5000)]).
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { getEventListeners, setMaxListeners } from 'node:events'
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
const node = options => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  ...options
})

const [here, there] = [await node(), await node()]
async function listenersAfterClosing (signalOfCall) {
  const stopping = new AbortController().signal
  setMaxListeners(0, stopping)
  for (let count = 0; count < 4; count++) {
    const connection = await here.dial(there.getMultiaddrs())
    await connection.close({ signal: signalOfCall(stopping) })
    await sleep(100)
  }
  return getEventListeners(stopping, 'abort').length
}
const left = await listenersAfterClosing(stopping => stopping)
const leftOfAny = await listenersAfterClosing(stopping => AbortSignal.any([stopping, AbortSignal.timeout(5000)]))
console.log(`listeners left after 4 closed connections: ${left}, with a signal for each call: ${leftOfAny}`)
await Promise.all([here.stop(), there.stop()])

process.exitCode = left === 4 && leftOfAny === 0 ? 0 : 1
EOF
timeout 50 node finding.mjs
