#!/usr/bin/env bash
# Expected: opening a stream on an existing connection costs a message or two.
# Actual: before it returns the stream, libp2p reads the peer from its datastore, adds the stream's protocol even if it
#   is known, and writes the peer back. The other side does the same. With a datastore on disk, each request costs a
#   write at both ends.
# Versions: libp2p 3.5.2, @libp2p/peer-store 12.0.33
# Workaround: use one stream for many requests, or keep libp2p's peers in a datastore in memory.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/peer-store@12.0.33 datastore-core@12.0.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { MemoryDatastore } from 'datastore-core'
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

let [reads, writes] = [0, 0]
class Counting extends MemoryDatastore {
  get (...args) {
    reads++
    return super.get(...args)
  }

  put (...args) {
    writes++
    return super.put(...args)
  }
}
const [here, there] = [await node({ datastore: new Counting(), connectionMonitor: { enabled: false } }), await node()]
await there.handle('/ask', stream => stream.close())
const connection = await here.dial(there.getMultiaddrs())
await (await connection.newStream('/ask')).close()

reads = writes = 0
for (let question = 0; question < 50; question++) {
  const stream = await connection.newStream('/ask')
  await stream.close()
}
console.log(`50 streams of a protocol that was known: ${reads} reads, ${writes} writes`)
await Promise.all([here.stop(), there.stop()])

process.exitCode = reads >= 50 && writes >= 50 ? 0 : 1
EOF
timeout 50 node finding.mjs
