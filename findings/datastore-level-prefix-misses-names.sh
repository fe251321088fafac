#!/usr/bin/env bash
# Expected: query({ prefix: '/names/' }) finds all keys with this prefix, in every datastore.
# Actual: datastore-level omits those that continue with ÿ or a later character: Łukasz, Жанна, 王. get() and a query
#   without a prefix find them, and so does the MemoryDatastore, which tests use.
# Versions: datastore-level 13.0.1, datastore-core 12.0.1
# Workaround: query the prefix '/names' without the slash, and filter the result. Or encode names with
#   encodeURIComponent().
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error interface-datastore@10.0.1 datastore-core@12.0.1 \
  datastore-level@13.0.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { MemoryDatastore } from 'datastore-core'
import { LevelDatastore } from 'datastore-level'
import { Key } from 'interface-datastore'

const names = ['Anna', 'Özlem', 'Łukasz', 'Жанна', '王']
const found = async (datastore, prefix) => {
  for (const name of names) {
    await datastore.put(new Key(`/names/${name}`), Buffer.from('here'))
  }
  const keys = []
  for await (const key of datastore.queryKeys({ prefix })) {
    keys.push(key.baseNamespace())
  }
  return keys
}

const level = new LevelDatastore('db')
await level.open()
const inMemory = await found(new MemoryDatastore(), '/names/')
const onDisk = await found(level, '/names/')
const withoutSlash = await found(level, '/names')
console.log('in memory:', inMemory)
console.log('in LevelDB:', onDisk)
console.log('in LevelDB, without the slash:', withoutSlash)
await level.close()

process.exitCode = inMemory.length === 5 && onDisk.join() === 'Anna,Özlem' && withoutSlash.length === 5 ? 0 : 1
EOF
timeout 50 node finding.mjs
