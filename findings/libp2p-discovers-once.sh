#!/usr/bin/env bash
# Expected: libp2p reports a peer that is discovered again at another address, after it has restarted or moved.
# Actual: peer:discovery is emitted once for each peer. A new address is silently added to the old one. A program that
#   dials on that event never reconnects to a peer that was away.
# Versions: libp2p 3.5.2, with any discovery: mDNS, bootstrap, or a few lines that imitate mDNS, as here.
# Workaround: keep dialling a missing peer by its id, and listen to peer:update for new addresses.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/interface@3.4.0 @multiformats/multiaddr@13.0.3 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { setTimeout as sleep } from 'node:timers/promises'
import { peerDiscoverySymbol, TypedEventEmitter } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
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

const discovery = new TypedEventEmitter()
discovery[peerDiscoverySymbol] = discovery
const [here, there] = [await node({ peerDiscovery: [() => discovery] }), await node()]
const told = []
here.addEventListener('peer:discovery', ({ detail }) => { told.push(...detail.multiaddrs.map(String)) })
for (const port of [4001, 4002]) {
  const found = { id: there.peerId, multiaddrs: [multiaddr(`/ip4/127.0.0.1/tcp/${port}`)] }
  discovery.dispatchEvent(new CustomEvent('peer', { detail: found }))
  await sleep(500)
}
const { addresses } = await here.peerStore.get(there.peerId)
console.log('reported:', told)
console.log('known:', addresses.map(({ multiaddr }) => `${multiaddr}`))
await Promise.all([here.stop(), there.stop()])

process.exitCode = told.length === 1 && addresses.length === 2 ? 0 : 1
EOF
timeout 50 node finding.mjs
