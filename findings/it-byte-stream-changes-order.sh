#!/usr/bin/env bash
# Expected: bytes are read in the order in which they were sent, whatever size each read() requests.
# Actual: a read() of a few bytes keeps the rest of their chunk for the next read() with a size. A read() without a size
#   skips this rest, and returns the next chunk. So the bytes after a header are wrong, unless the header arrived alone.
# Versions: it-byte-stream 3.0.0. byteStream() of @libp2p/utils, which has the same methods, keeps the order.
# Workaround: always pass a size.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error it-byte-stream@3.0.0 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { byteStream } from 'it-byte-stream'

const read = async (...sent) => {
  const stream = byteStream({
    source: (async function * () { yield * sent.map(text => Buffer.from(text)) })(),
    sink: async () => {}
  })
  const header = await stream.read({ bytes: 2 })
  const body = await stream.read()
  return [header, body].map(bytes => Buffer.from(bytes.subarray()).toString()).join(' ')
}
const apart = await read('v1', 'first', 'second')
const together = await read('v1first', 'second')
console.log(`header and body that came apart: ${apart}\nthat came together: ${together}`)

process.exitCode = apart === 'v1 first' && together === 'v1 second' ? 0 : 1
EOF
timeout 50 node finding.mjs
