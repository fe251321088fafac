#!/usr/bin/env bash
# Expected: a client is served if it sends the protocol's name, its request and a half-close together, as go-libp2p
#   does.
# Actual: if these arrive while the server still sets up the connection, the stream is reset, and its handler is never
#   called. The negotiation reads the request too, and can't put it back into a stream that has ended.
# Versions: libp2p 3.5.2. Here a connection gater takes 200 ms.
# Workaround: half-close after the response, or set the stream's readStatus to 'readable' before its unshift.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 > /dev/null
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

const prefixed = text => [text.length, ...Buffer.from(text)]
async function ask (waitMs) {
  const here = await node()
  const there = await node({ connectionGater: { denyInboundUpgradedConnection: () => sleep(200, false) } })
  let request = 'nothing'
  await there.handle('/ask', stream => {
    stream.addEventListener('message', ({ data }) => { request = Buffer.from(data.slice()).toString() })
  })
  const connection = await here.dial(there.getMultiaddrs())
  await sleep(waitMs)
  const stream = await connection.muxer.createStream()
  stream.send(Uint8Array.from([...prefixed('/multistream/1.0.0\n'), ...prefixed('/ask\n'), ...Buffer.from('hello')]))
  await stream.close()
  await sleep(1000)
  const result = `the handler got ${request}, the stream is ${stream.status}`
  await Promise.all([here.stop(), there.stop()])
  return result
}
const [late, early] = [await ask(1000), await ask(0)]
console.log(`a second after the dial: ${late}`)
console.log(`immediately after it: ${early}`)

process.exitCode = late.includes('hello') && early === 'the handler got nothing, the stream is reset' ? 0 : 1
EOF
timeout 50 node finding.mjs
