#!/usr/bin/env bash
# Expected: a peer that restarts at another port, and connects, can then be dialled there by its id.
# Actual: this fails if its clock was ahead before, as that of a device without a battery may be. Addresses carry the
#   time at which they were signed, and the latest ones count. So the old ones are kept until that time has passed.
# Versions: @libp2p/identify 4.1.19, libp2p 3.5.2. Here the clock is half an hour ahead for the first of two runs.
# Workaround: call peerStore.delete(id) when such a peer connects, and then services.identify.identify(connection).
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/identify@4.1.19 @libp2p/crypto@5.2.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { generateKeyPair } from '@libp2p/crypto/keys'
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
  services: { identify: identify() },
  ...options
})

const now = Date.now
async function dialAfterMove (aheadMs, tellAnew) {
  const here = await node()
  const privateKey = await generateKeyPair('Ed25519')
  const connected = async () => {
    const peer = await node({ privateKey })
    const told = once(here, 'peer:identify')
    await peer.dial(here.getMultiaddrs())
    await told
    return peer
  }

  Date.now = () => now() + aheadMs
  await (await connected()).stop()
  Date.now = now
  const peer = await connected()
  if (tellAnew) {
    await here.peerStore.delete(peer.peerId)
    await here.services.identify.identify(here.getConnections(peer.peerId)[0])
  }
  await here.hangUp(peer.peerId)
  while (here.getConnections().length > 0 || peer.getConnections().length > 0) {
    await sleep(100)
  }
  const dialled = await here.dial(peer.peerId).then(({ status }) => status, ({ code, message }) => code ?? message)
  await Promise.all([here.stop(), peer.stop()])
  return dialled
}
const right = await dialAfterMove(0, false)
const ahead = await dialAfterMove(1_800_000, false)
const toldAnew = await dialAfterMove(1_800_000, true)
console.log(`after a restart at another port a dial is: ${right}`)
console.log(`if the clock was ahead before: ${ahead}`)
console.log(`if the peer is deleted and asked again: ${toldAnew}`)

process.exitCode = right === 'open' && ahead !== 'open' && toldAnew === 'open' ? 0 : 1
EOF
timeout 50 node finding.mjs
