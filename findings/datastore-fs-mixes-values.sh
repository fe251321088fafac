#!/usr/bin/env bash
# Expected: if two values are put under one key concurrently, one of them is stored.
# Actual: both puts succeed, and the result is the short value followed by the end of the long one. Files are written
#   under a temporary name and then renamed, but both puts use the same name.
# Versions: datastore-fs 12.0.1
# Workaround: run the puts of each key one after the other.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error datastore-fs@12.0.1 interface-datastore@10.0.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { FsDatastore } from 'datastore-fs'
import { Key } from 'interface-datastore'

const store = new FsDatastore('db')
await store.open()
const found = {}
await Promise.all(Array.from({ length: 20 }, async (_, i) => {
  const key = new Key(`/state/${i}`)
  await Promise.all(['{"state":"restarting"}', '{"state":"up"}'].map(value => store.put(key, Buffer.from(value))))
  const value = Buffer.from(await store.get(key)).toString()
  found[value] = (found[value] ?? 0) + 1
}))
console.log('found:', found)

process.exitCode = found['{"state":"up"}arting"}'] > 0 ? 0 : 1
EOF
timeout 50 node finding.mjs
