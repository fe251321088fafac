#!/usr/bin/env bash
# Expected: a write is cut into frames of at most `maxMessageSize`, which is 64 KiB by default and can be configured.
# Actual: the setting is validated, and then has no effect. A frame is as large as the stream's window, and the receiver
#   gets it only once all of it has arrived. On a slow link, a busy stream therefore seems silent for seconds.
# Versions: libp2p 3.5.2, @libp2p/yamux 8.0.3
# Workaround: write smaller pieces, or watch the bytes that arrive on the connection.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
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
const LIMIT = 16 * 1024
const WRITTEN = 200 * 1024
const node = () => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux({ maxMessageSize: LIMIT })],
  connectionMonitor: { enabled: false }
})

const [here, there] = [await node(), await node()]
const sizes = []
const arrived = Promise.withResolvers()
await there.handle('/take', stream => {
  stream.addEventListener('message', ({ data }) => {
    sizes.push(data.byteLength)
    if (sizes.reduce((sum, size) => sum + size) === WRITTEN) arrived.resolve()
  })
})
const stream = await (await here.dial(there.getMultiaddrs())).newStream('/take')
await new Promise(resolve => setTimeout(resolve, 300))
stream.send(new Uint8Array(WRITTEN))
await arrived.promise
console.log(`with a maxMessageSize of ${LIMIT}, a write of ${WRITTEN} bytes arrived in frames of ${sizes.join(', ')}`)
await Promise.all([here.stop(), there.stop()])

process.exitCode = Math.max(...sizes) > 64 * 1024 ? 0 : 1
EOF
timeout 50 node finding.mjs
