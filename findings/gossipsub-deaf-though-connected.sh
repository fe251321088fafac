#!/usr/bin/env bash
# Expected: two nodes with two connections to each other continue to gossip when one connection is closed.
# Actual: they stay connected, but no longer receive each other's messages. Gossipsub's streams stay on the connection
#   where they began, and libp2p only notifies it when the last connection closes. Nodes that dial each other at the
#   same time have two connections.
# Versions: @libp2p/gossipsub 17.2.2, libp2p 3.5.2
# Workaround: when a connection closes and another one to that peer is left, close that one too, and dial again.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/gossipsub@17.2.2 @libp2p/identify@4.1.19 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { setTimeout as sleep } from 'node:timers/promises'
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
const node = options => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  ...options
})

const pubsub = gossipsub({ allowPublishToZeroTopicPeers: true })
const gossiping = () => node({ services: { identify: identify(), pubsub } })
const [here, there] = [await gossiping(), await gossiping()]
let heard
there.services.pubsub.addEventListener('message', ({ detail }) => { heard = Buffer.from(detail.data).toString() })
there.services.pubsub.subscribe('news')
const isHeard = async text => {
  for (let time = 0; time < 12 && heard !== text; time++) {
    await here.services.pubsub.publish('news', Buffer.from(text))
    await sleep(500)
  }
  console.log(`${text}: ${heard === text ? 'heard' : 'not heard in 6 seconds'}`)
  return heard === text
}
const first = await here.dial(there.getMultiaddrs())
const before = await isHeard('with one connection')
await here.dial(there.getMultiaddrs(), { force: true })
await sleep(2000)
await first.close()
const after = await isHeard('with the second one')
const connections = here.getConnections(there.peerId).length
console.log(`connections: ${connections}`)
await Promise.all([here.stop(), there.stop()])

process.exitCode = before && !after && connections === 1 ? 0 : 1
EOF
timeout 50 node finding.mjs
