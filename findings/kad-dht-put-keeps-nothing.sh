#!/usr/bin/env bash
# Expected: contentRouting.put() fails if the DHT rejects the value.
# Actual: without a validator for the first part of the key, put() succeeds, but every other node rejects the value. No
#   get() finds it, not even on the same node.
# Versions: @libp2p/kad-dht 16.4.5
# Workaround: for keys in /jobs/, set kadDHT({ validators: { jobs: check }, selectors: { jobs: choose } }) on every
#   node.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/kad-dht@16.4.5 @libp2p/ping@3.1.13 @libp2p/identify@4.1.19 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { setTimeout as sleep } from 'node:timers/promises'
import { identify } from '@libp2p/identify'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { noise } from '@libp2p/noise'
import { ping } from '@libp2p/ping'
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

const text = new TextEncoder()
async function putAndGet (more) {
  const dht = kadDHT({ protocol: '/jobs/kad/1.0.0', clientMode: false, peerInfoMapper: passthroughMapper, ...more })
  const services = { identify: identify(), ping: ping(), dht }
  const [here, there] = [await node({ services }), await node({ services })]
  await here.dial(there.getMultiaddrs())
  await sleep(1000)
  const said = []
  const tell = async (what, promise) => { said.push(`${what}: ${await promise.then(() => 'ok', err => err.name)}`) }
  await tell('put', here.contentRouting.put(text.encode('/jobs/1'), text.encode('done')))
  await tell('get there', there.contentRouting.get(text.encode('/jobs/1')))
  await tell('get here', here.contentRouting.get(text.encode('/jobs/1')))
  await Promise.all([here.stop(), there.stop()])
  return said.join(', ')
}
const without = await putAndGet()
const withValidator = await putAndGet({ validators: { jobs: () => {} }, selectors: { jobs: () => 0 } })
console.log('without a validator:', without)
console.log('with one:', withValidator)

process.exitCode = /^put: ok, get there: \w*Error, get here: \w*Error$/.test(without) ? 0 : 1
EOF
timeout 50 node finding.mjs
