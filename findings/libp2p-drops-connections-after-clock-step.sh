#!/usr/bin/env bash
# Expected: a node whose clock was an hour ahead, and is corrected, keeps its connections.
# Actual: it closes every connection at its next ping, including new ones, until it is restarted. The timeout of a ping
#   follows a moving average whose weights come from the wall clock. The step makes it NaN, permanently.
# Versions: libp2p 3.5.2. Here it pings every 200 ms instead of every 10 s.
# Workaround: set connectionMonitor: { enabled: false }, or give MovingAverage of @libp2p/utils a monotonic time.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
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
  streamMuxers: [yamux()],
  connectionMonitor: { pingInterval: 200 }
})

const now = Date.now
async function afterStep (backMs) {
  Date.now = () => now() + backMs
  const [here, peer] = [await node(), await node()]
  await here.dial(peer.getMultiaddrs())
  await sleep(1000)
  Date.now = now
  await sleep(1000)
  let kept = 0
  for (let round = 0; round < 3; round++) {
    const connection = await here.dial(peer.getMultiaddrs())
    await sleep(1000)
    kept += connection.status === 'open' ? 1 : 0
  }
  await Promise.all([here.stop(), peer.stop()])
  return kept
}
const steady = await afterStep(0)
const stepped = await afterStep(3_600_000)
console.log(`connections that last a second, of 3: ${steady}`)
console.log(`after the clock was set back by an hour: ${stepped}`)

process.exitCode = steady === 3 && stepped === 0 ? 0 : 1
EOF
timeout 50 node finding.mjs
