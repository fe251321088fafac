#!/usr/bin/env bash
# Expected: a receiver updates its window only occasionally, because the window starts at 256 KiB.
# Actual: it answers every message with an update, however small the message is. With Noise, each update takes two
#   writes to the socket, so the receiver of small messages writes more often than their sender.
# Versions: libp2p 3.5.2, @libp2p/yamux 8.0.3
# Workaround: combine small messages. There is no setting for this.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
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
  connectionMonitor: { enabled: false }
})

const [here, there] = [await node(), await node()]
let messages = 0
await there.handle('/take', stream => { stream.addEventListener('message', () => { messages++ }) })
const [address] = there.getMultiaddrs()
const stream = await (await here.dial(address)).newStream('/take')
await delay(300)

// the receiver's side of the connection is the one at the port that it listens on
const port = Number(/\/tcp\/(\d+)/.exec(address.toString())[1])
let writes = 0
for (const name of ['_write', '_writev']) {
  const write = Socket.prototype[name]
  Socket.prototype[name] = function (...args) {
    writes += this.localPort === port ? 1 : 0
    return write.apply(this, args)
  }
}
for (let sent = 0; sent < 500; sent++) {
  stream.send(new Uint8Array(10))
  await delay(1)
}
await delay(300)
console.log(`${messages} messages of 10 bytes came, and their receiver wrote ${writes} times to its socket`)
await Promise.all([here.stop(), there.stop()])

process.exitCode = messages === 500 && writes >= 500 ? 0 : 1
EOF
timeout 50 node finding.mjs
