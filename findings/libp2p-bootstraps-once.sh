#!/usr/bin/env bash
# Expected: a node dials the peers of its bootstrap list until it reaches one.
# Actual: it dials each of them once, a second after its start. Two nodes that start together, each with the other in
#   its list, may never connect.
# Versions: @libp2p/bootstrap 12.0.34. The peer starts 2 seconds after the only attempt, and waits for 10 more.
# Workaround: dial the list yourself while the node has no connection.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/bootstrap@12.0.34 @libp2p/crypto@5.2.0 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { setTimeout as sleep } from 'node:timers/promises'
import { bootstrap } from '@libp2p/bootstrap'
import { generateKeyPair } from '@libp2p/crypto/keys'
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

const privateKey = await generateKeyPair('Ed25519')
const before = await node({ privateKey })
const [address] = before.getMultiaddrs()
await before.stop()

const here = await node({ peerDiscovery: [bootstrap({ list: [`${address}`], timeout: 100 })] })
await sleep(2000)
const there = await node({ privateKey, addresses: { listen: [`${address}`.replace(/\/p2p.*/, '')] } })
await sleep(10_000)
const peers = here.getPeers().length
const byHand = await here.dial(address).then(({ status }) => status, err => err.message)
console.log(`peers after 10 seconds: ${peers}; a connection by hand is ${byHand}`)
await Promise.all([here.stop(), there.stop()])

process.exitCode = peers === 0 && byHand === 'open' ? 0 : 1
EOF
timeout 50 node finding.mjs
