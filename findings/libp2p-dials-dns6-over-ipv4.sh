#!/usr/bin/env bash
# Expected: /dns6 means a name's IPv6 address, and /dns4 its IPv4 address, unlike /dns.
# Actual: the TCP transport treats all three alike, and connects to the address that answers first. Here /dns6 reaches a
#   node that has no IPv6 address.
# Versions: @libp2p/tcp 11.0.30
# Workaround: if the family matters, resolve the name yourself and dial /ip6 or /ip4.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @multiformats/multiaddr@13.0.3 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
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

const [here, there] = [await node(), await node()]
const [address] = there.getMultiaddrs()
const port = address.getComponents().find(({ name }) => name === 'tcp').value
const connection = await here.dial(multiaddr(`/dns6/localhost/tcp/${port}`)).catch(err => err)
console.log(`listens on ${address}`)
console.log(`dialled: ${connection.remoteAddr ?? connection}`)
await Promise.all([here.stop(), there.stop()])

process.exitCode = connection.status != null ? 0 : 1
EOF
timeout 50 node finding.mjs
