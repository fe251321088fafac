#!/usr/bin/env bash
# Expected: replicas with the same entries have the same values.
# Actual: get() of a KeyValueIndexed returns the value that was written first and arrived last, until the key is put
#   again. all() returns the newer value, and so does get() on the other replica. The index compares a new entry only
#   with others that aren't indexed yet.
# Versions: @orbitdb/core 4.0.0
# Workaround: use a KeyValue, whose get() reads the log.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
# without install scripts: what they build isn't used here
npm install --no-audit --no-fund --loglevel=error --ignore-scripts @orbitdb/core@4.0.0 @helia/utils@2.5.2 \
  @helia/block-brokers@5.2.4 blockstore-core@6.1.3 datastore-core@11.0.4 libp2p@3.5.2 @libp2p/gossipsub@15.0.23 \
  @libp2p/identify@4.1.19 @libp2p/tcp@11.0.30 @chainsafe/libp2p-noise@17.0.0 @chainsafe/libp2p-yamux@8.0.1 > /dev/null
npm ls --depth=0 | tail -n +2
# OrbitDB doesn't run on Node 20
mkdir newer
echo '{}' > newer/package.json
npm install --no-audit --no-fund --loglevel=error --prefix newer node@26.10.0 > /dev/null

cat > finding.mjs <<'EOF'
import { setTimeout } from 'node:timers/promises'
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { bitswap } from '@helia/block-brokers'
import { Helia } from '@helia/utils'
import { gossipsub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { tcp } from '@libp2p/tcp'
import { createOrbitDB, IPFSAccessController, KeyValue, KeyValueIndexed } from '@orbitdb/core'
import { MemoryBlockstore } from 'blockstore-core'
import { MemoryDatastore } from 'datastore-core'
import { createLibp2p } from 'libp2p'

async function start (id) {
  const libp2p = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { identify: identify(), pubsub: gossipsub({ allowPublishToZeroTopicPeers: true }) }
  })
  const ipfs = new Helia({
    libp2p, blockstore: new MemoryBlockstore(), datastore: new MemoryDatastore(), blockBrokers: [bitswap()]
  })
  await ipfs.start()
  return await createOrbitDB({ ipfs, id, directory: id })
}

async function replicate (Database) {
  const [office, van] = await Promise.all(['office', 'van'].map(id => start(`${id} ${Database.name}`)))
  const AccessController = IPFSAccessController({ write: ['*'] })
  const atOffice = await office.open('stock', { AccessController, Database: Database() })
  await office.ipfs.libp2p.dial(van.ipfs.libp2p.getMultiaddrs())
  const inVan = await van.open(atOffice.address, { Database: Database(), sync: false })
  await inVan.put('bolts', 'old')
  await atOffice.put('bolts', 'newer')
  await atOffice.put('bolts', 'newest')
  await inVan.sync.start()

  const replicas = [atOffice, inVan]
  const entries = () => Promise.all(replicas.map(async ({ log }) => (await log.values()).length))
  while ((await entries()).join() !== '3,3') {
    await setTimeout(100)
  }
  await setTimeout(1000)
  const values = await Promise.all(replicas.map(async replica => {
    const [{ value }] = await replica.all()
    return `${await replica.get('bolts')}, ${value}`
  }))
  return { 'office: get, all': values[0], 'van: get, all': values[1] }
}
const found = { KeyValue: await replicate(KeyValue), KeyValueIndexed: await replicate(KeyValueIndexed) }
console.table(found)

const text = type => Object.values(found[type]).join('; ')
process.exit(text('KeyValue') === 'newest, newest; newest, newest' &&
  text('KeyValueIndexed') === 'old, newest; newest, newest' ? 0 : 1)
EOF
timeout 50 newer/node_modules/.bin/node finding.mjs
