#!/usr/bin/env bash
# Expected: a peer with a keep-alive tag is dialled until it returns.
# Actual: after six attempts, or half a minute by default, libp2p removes the tag from its store. A peer that is away
#   for longer is never dialled again, even after a restart.
# Versions: libp2p 3.5.2. Here the pauses are short.
# Workaround: on peer:reconnect-failure, set the tag again and dial. Or do all dialling yourself.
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
const node = options => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  ...options
})

const reconnecting = { reconnectRetryInterval: 50, reconnectBackoffFactor: 1 }
const [here, there] = [await node({ connectionManager: reconnecting }), await node()]
await here.dial(there.getMultiaddrs())
await here.peerStore.merge(there.peerId, { tags: { 'keep-alive-friend': { value: 50 } } })
const tags = async () => [...(await here.peerStore.get(there.peerId)).tags.keys()]
const before = await tags()
const failed = new Promise(resolve => { here.addEventListener('peer:reconnect-failure', resolve, { once: true }) })
await there.stop()
await failed
const after = await tags()
console.log('tags before:', before, 'after:', after)
await here.stop()

process.exitCode = before.length === 1 && after.length === 0 ? 0 : 1
EOF
timeout 50 node finding.mjs
