#!/usr/bin/env bash
# Expected: the text of an id takes about one byte of memory per character.
# Actual: 53 characters take 1.4 KB. base32, base58btc and the others concatenate single characters, and V8 keeps all
#   these parts until the text is read. So ids that are only stored stay large, such as CIDs in the values of a map.
# Versions: multiformats 14.0.5
# Workaround: flatten ids before you store them: Buffer.from(id, 'latin1').toString('latin1').
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error multiformats@14.0.5 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { randomBytes } from 'node:crypto'
import { base32 } from 'multiformats/bases/base32'

const COUNT = 20_000

function bytesOfOne (make) {
  make(randomBytes(32))
  gc()
  const before = process.memoryUsage().heapUsed
  const ids = Array.from({ length: COUNT }, () => make(randomBytes(32)))
  gc()
  const bytes = (process.memoryUsage().heapUsed - before) / ids.length
  return Math.round(bytes)
}
const asItComes = bytesOfOne(hash => base32.encode(hash))
const together = bytesOfOne(hash => Buffer.from(base32.encode(hash), 'latin1').toString('latin1'))
console.log(`bytes of memory for an id of ${base32.encode(randomBytes(32)).length} characters: ${asItComes} as it comes, ${together} put together`)

process.exitCode = asItComes > 1000 && together < 200 ? 0 : 1
EOF
timeout 100 node --expose-gc finding.mjs
