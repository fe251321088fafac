#!/usr/bin/env bash
# Expected: further copies of a message that a node has seen cost it almost nothing.
# Actual: it verifies the signature of each copy first: six nodes verify 460 signatures for 100 delivered messages.
# Versions: @libp2p/gossipsub 17.2.2, libp2p 3.5.2
# Workaround: give gossipsub a `fastMsgIdFn`, such as one that returns the signature as text.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/gossipsub@17.2.2 @libp2p/identify@4.1.19 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import crypto from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { gossipsub } from '@libp2p/gossipsub'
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
const NODES = 6
const MESSAGES = 20
let checks = 0
const verify = crypto.verify
crypto.verify = (...what) => {
  checks++
  return verify(...what)
}

const checksWith = async options => {
  const nodes = await Promise.all(Array.from({ length: NODES }, () => createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { identify: identify(), pubsub: gossipsub({ scoreParams: { IPColocationFactorWeight: 0 }, ...options }) }
  })))
  let read = 0
  for (const { services: { pubsub } } of nodes) {
    pubsub.subscribe('news')
    pubsub.addEventListener('message', () => { read++ })
  }
  for (const [index, node] of nodes.entries()) {
    for (const other of nodes.slice(0, index)) {
      await node.dial(other.getMultiaddrs()[0])
    }
  }
  await delay(3_000) // the mesh has formed
  checks = 0
  for (let message = 0; message < MESSAGES; message++) {
    await nodes[0].services.pubsub.publish('news', Buffer.from(`message ${message}`))
    await delay(20)
  }
  await delay(500)
  const made = checks
  await Promise.all(nodes.map(node => node.stop()))
  return { read, checks: made }
}

const usual = await checksWith({})
console.log('as it comes:', usual)
const fast = await checksWith({ fastMsgIdFn: ({ signature }) => Buffer.from(signature).toString('latin1') })
console.log('with fastMsgIdFn:', fast)

const all = (NODES - 1) * MESSAGES
process.exitCode = usual.read === all && fast.read === all && usual.checks > 2 * all && fast.checks < 1.5 * all ? 0 : 1
EOF
timeout 50 node finding.mjs
