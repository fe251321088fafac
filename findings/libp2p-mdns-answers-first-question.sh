#!/usr/bin/env bash
# Expected: a node that uses mDNS answers every query for _p2p._udp.local.
# Actual: it only answers if this is the first question of the packet. A program that asks for several services in one
#   packet, as RFC 6762 allows, finds the node or not depending on their order. _P2P._UDP.local, which is the same name,
#   gets no answer either.
# Versions: @libp2p/mdns 12.0.34, libp2p 3.5.2. It needs Linux, for 127.0.0.2.
# Workaround: ask for this name alone, in lower case.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/mdns@12.0.34 @libp2p/tcp@11.0.30 \
  @libp2p/noise@17.0.3 @libp2p/yamux@8.0.3 dns-packet@5.6.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { mdns } from '@libp2p/mdns'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import packet from 'dns-packet'
import { createLibp2p } from 'libp2p'

// for Node 20
Promise.withResolvers ??= () => {
  const it = {}
  it.promise = new Promise((...ends) => { [it.resolve, it.reject] = ends })
  return it
}

// 127.0.0.2 takes the place of the multicast address, so that nothing leaves this machine.
const browser = createSocket({ type: 'udp4', reuseAddr: true }).bind(0, '127.0.0.2')
await once(browser, 'listening')
const { address: ip, port } = browser.address()
const node = await createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  peerDiscovery: [mdns({ ip, port })]
})
let answers = 0
browser.on('message', message => { answers += packet.decode(message).type === 'response' ? 1 : 0 })
async function ask (...names) {
  answers = 0
  const questions = names.map(name => ({ name, type: 'PTR' }))
  browser.send(packet.encode({ type: 'query', questions }), port, '127.0.0.1')
  await sleep(500)
  console.log(`${names.join(' and ')}: ${answers} answers`)
  return answers
}
const first = await ask('_p2p._udp.local', '_http._tcp.local')
const second = await ask('_http._tcp.local', '_p2p._udp.local')
await node.stop()
browser.close()

process.exitCode = first === 1 && second === 0 ? 0 : 1
EOF
timeout 50 node finding.mjs
