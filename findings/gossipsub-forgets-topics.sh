#!/usr/bin/env bash
# Expected: a libp2p node that is stopped and started again serves its protocols, and receives the messages of its
#   topics.
# Actual: it serves its protocols, but has silently lost its subscriptions.
# Versions: @libp2p/gossipsub 17.2.2, libp2p 3.5.2
# Workaround: subscribe after every start().
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/gossipsub@17.2.2 @libp2p/identify@4.1.19 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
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

const libp2p = await node({ services: { identify: identify(), pubsub: gossipsub() } })
await libp2p.handle('/jobs/1.0.0', stream => stream.close())
libp2p.services.pubsub.subscribe('news')
const kept = () => {
  const protocol = libp2p.getProtocols().includes('/jobs/1.0.0')
  const topic = libp2p.services.pubsub.getTopics().includes('news')
  console.log({ protocol, topic })
  return [protocol, topic].join()
}
const before = kept()
await libp2p.stop()
await libp2p.start()
const after = kept()
await libp2p.stop()

process.exitCode = before === 'true,true' && after === 'true,false' ? 0 : 1
EOF
timeout 50 node finding.mjs
