#!/usr/bin/env bash
# Expected: all bytes of the source are yielded, in fewer and larger chunks.
# Actual: if the source ends while the reader is busy with a chunk, as when it writes to a disk, everything that has
#   arrived since is dropped, and the loop ends normally. A reader that doesn't wait gets everything.
# Versions: it-batched-bytes 2.0.12
# Workaround: collect the bytes in the loop itself, and write the rest after it.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error it-batched-bytes@2.0.12 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { setTimeout as sleep } from 'node:timers/promises'
import batched from 'it-batched-bytes'

async function * source () {
  for (let i = 0; i < 100; i++) {
    yield new Uint8Array(1000)
  }
}
async function read (work) {
  let bytes = 0
  for await (const piece of batched(source(), { size: 10_000 })) {
    bytes += piece.length
    await work()
  }
  return bytes
}
const atOnce = await read(() => {})
const slowly = await read(() => sleep(10))
console.log(`of 100000 bytes there came ${atOnce} to a reader that doesn't wait, ${slowly} to one that does`)

process.exitCode = atOnce === 100_000 && slowly < 100_000 ? 0 : 1
EOF
timeout 50 node finding.mjs
