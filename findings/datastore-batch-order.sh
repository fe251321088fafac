#!/usr/bin/env bash
# Expected: a batch is applied in its order, so a key that is deleted and then put exists afterwards.
# Actual: the MemoryDatastore of datastore-core applies all puts before the deletes, so the key is missing.
#   datastore-level keeps the order. So tests with one and production with the other behave differently.
# Versions: datastore-core 12.0.1 and datastore-level 13.0.1, which libp2p and Helia use
# Workaround: use each key once in a batch.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error datastore-core@12.0.1 datastore-level@13.0.1 \
  interface-datastore@10.0.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { MemoryDatastore } from 'datastore-core'
import { LevelDatastore } from 'datastore-level'
import { Key } from 'interface-datastore'

const key = new Key('/jobs/1')
async function isThereAfterBatch (datastore) {
  await datastore.put(key, Buffer.from('old'))
  const batch = datastore.batch()
  batch.delete(key)
  batch.put(key, Buffer.from('new'))
  await batch.commit()
  return await datastore.has(key)
}
const level = new LevelDatastore('db')
await level.open()
const inLevel = await isThereAfterBatch(level)
const inMemory = await isThereAfterBatch(new MemoryDatastore())
console.log('there after delete and put in one batch:', { inLevel, inMemory })
await level.close()

process.exitCode = inLevel && !inMemory ? 0 : 1
EOF
timeout 50 node finding.mjs
