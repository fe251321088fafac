#!/usr/bin/env bash
# Expected: a node that listens on a public address announces it, in getMultiaddrs() and through identify.
# Actual: it announces only private addresses. A public one must first be confirmed as reachable, which needs a service
#   for that purpose. Without one, other nodes learn of 127.0.0.1, or of no address.
# Versions: libp2p 3.5.2. It runs in a network namespace of its own, whose loopback has a public address as well.
# Workaround: put the public address into addresses.announce, or use @libp2p/autonat if other nodes run it too.
set -euo pipefail
unshare --map-root-user --net true 2> /dev/null || { echo 'It needs network namespaces'; exit 2; }
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { tcp } from '@libp2p/tcp'
import { createLibp2p } from 'libp2p'

// for Node 20
Promise.withResolvers ??= () => {
  const it = {}
  it.promise = new Promise((...ends) => { [it.resolve, it.reject] = ends })
  return it
}
const told = async addresses => {
  const node = await createLibp2p({ addresses, transports: [tcp()] })
  const all = node.getMultiaddrs().map(address => address.toString().replace(/\/p2p\/.*/, ''))
  await node.stop()
  return all
}

const both = await told({ listen: ['/ip4/0.0.0.0/tcp/4001'] })
const alone = await told({ listen: ['/ip4/8.8.4.1/tcp/4001'] })
const announced = await told({ listen: ['/ip4/8.8.4.1/tcp/4001'], announce: ['/ip4/8.8.4.1/tcp/4001'] })
console.log('listening on all addresses, it tells:', both)
console.log('listening on the public one alone:', alone)
console.log('with announce:', announced)

process.exitCode = both.join() === '/ip4/127.0.0.1/tcp/4001' && alone.length === 0 && announced.length === 1 ? 0 : 1
EOF
timeout 50 unshare --map-root-user --net sh -c 'ip link set lo up && ip addr add 8.8.4.1/32 dev lo && exec node finding.mjs'
