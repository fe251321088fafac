#!/usr/bin/env bash
# Expected: a datastore keeps a value for each key, including binary ones, because new Key() accepts a Uint8Array.
# Actual: keys are stored as text, in which all invalid UTF-8 looks the same. Of 256 values with consecutive numbers as
#   keys, 130 are left.
# Versions: interface-datastore 10.0.1, datastore-core 12.0.1, datastore-level 13.0.1
# Workaround: encode the bytes as text: new Key(`/${bytes.toString('hex')}`). Hex keeps the order of numbers.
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

const NUMBERS = 256
const keysLeft = async (datastore, toKey) => {
  for (let number = 0; number < NUMBERS; number++) {
    const bytes = Buffer.alloc(8)
    bytes.writeBigUInt64BE(1000n + BigInt(number))
    await datastore.put(toKey(bytes), Buffer.from(`value ${number}`))
  }
  let left = 0
  for await (const _ of datastore.queryKeys({})) {
    left++
  }
  return left
}

const [level, levelOfHex] = [new LevelDatastore('db'), new LevelDatastore('db-of-hex')]
await Promise.all([level.open(), levelOfHex.open()])
const inMemory = await keysLeft(new MemoryDatastore(), bytes => new Key(bytes))
const onDisk = await keysLeft(level, bytes => new Key(bytes))
const asHex = await keysLeft(levelOfHex, bytes => new Key(`/${bytes.toString('hex')}`))
console.log(`of ${NUMBERS} keys there are ${inMemory} in memory, ${onDisk} on disk, and ${asHex} as hex`)
await Promise.all([level.close(), levelOfHex.close()])

process.exitCode = inMemory < NUMBERS && onDisk < NUMBERS && asHex === NUMBERS ? 0 : 1
EOF
timeout 50 node finding.mjs
