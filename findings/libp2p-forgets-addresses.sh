#!/usr/bin/env bash
# Expected: a peer whose address is in libp2p's peer store can be dialled by its id.
# Actual: an address expires an hour after it was first stored, and storing it again keeps the original time. A client
#   that loses a connection after some hours fails to dial, although it has the right address.
# Versions: libp2p 3.5.2, @libp2p/peer-store 12.0.33. Here addresses expire after a second.
# Workaround: dial the addresses directly, or first call peerStore.merge(id, {}), which drops the expired entry.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/peer-store@12.0.33 > /dev/null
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
const node = options => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  ...options
})

const here = await node({ peerStore: { maxAddressAge: 1000 } })
const there = await node()
const said = []
const putAndDial = async what => {
  const { addresses } = await here.peerStore.merge(there.peerId, { multiaddrs: there.getMultiaddrs() })
  const dialled = await here.dial(there.peerId).then(() => 'connected', err => err.name)
  console.log(`${what}: ${addresses.length} address in the store, dial by id: ${dialled}`)
  said.push(dialled)
}
await here.peerStore.merge(there.peerId, { multiaddrs: there.getMultiaddrs() })
await sleep(1500)
await putAndDial('put there again after its time')
await here.peerStore.merge(there.peerId, {})
await putAndDial('once more, after a merge of nothing')
await Promise.all([here.stop(), there.stop()])

process.exitCode = said.join() === 'NoValidAddressesError,connected' ? 0 : 1
EOF
timeout 50 node finding.mjs
