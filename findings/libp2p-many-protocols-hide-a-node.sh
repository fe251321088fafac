#!/usr/bin/env bash
# Expected: a node may serve a protocol for each of its chat rooms, and its peers learn of all of them.
# Actual: with about 200 protocols, peers get no protocols, no addresses and no peer:identify. Services that wait for
#   peers with register(), such as gossipsub and the DHT, never see the node. It lists all protocols in one message, and
#   peers silently reject messages of 8 KiB or more.
# Versions: @libp2p/identify 4.1.19, libp2p 3.5.2
# Workaround: use one protocol, with the room in its first message. Or set identify({ maxMessageSize: 65536 }) on all
#   peers.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/identify@4.1.19 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { setTimeout as sleep } from 'node:timers/promises'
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
  services: { identify: identify(options) }
})

async function isHeardOf (rooms, options) {
  const [here, there] = [await node(options), await node()]
  for (let room = 0; room < rooms; room++) {
    await there.handle(`/my-service/rooms/room-${room}/messages/1.0.0`, () => {})
  }
  let heard = false
  await here.register('/my-service/rooms/room-1/messages/1.0.0', { onConnect: () => { heard = true } })
  await here.dial(there.getMultiaddrs())
  for (let tries = 0; tries < 30 && !heard; tries++) {
    await sleep(100)
  }
  await Promise.all([here.stop(), there.stop()])
  return heard
}
const few = await isHeardOf(50)
const many = await isHeardOf(250)
const manyWithRoom = await isHeardOf(250, { maxMessageSize: 65_536 })
console.log(`heard of a node with 50 protocols: ${few}, with 250: ${many}, with more room for them: ${manyWithRoom}`)

process.exitCode = few && !many && manyWithRoom ? 0 : 1
EOF
timeout 50 node finding.mjs
