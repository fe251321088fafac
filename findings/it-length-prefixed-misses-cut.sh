#!/usr/bin/env bash
# Expected: decode() fails with UnexpectedEOFError if the stream ends within a message.
# Actual: it ends normally if the stream ends between a message's length and its data, so a message is missing. encode()
#   yields these two as separate chunks, so a stream that breaks off between two writes can end exactly there.
# Versions: it-length-prefixed 11.0.1
# Workaround: mark the last message. Or pass onLength and onData, and compare how often each was called.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error it-length-prefixed@11.0.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { decode, encode } from 'it-length-prefixed'

const pieces = [...encode([Buffer.from('one'), Buffer.from('two')])]
const all = Buffer.concat(pieces)
const ends = []
for (let length = 4; length <= all.length; length++) {
  let end = 'the end'
  const messages = []
  try {
    for (const message of decode([all.subarray(0, length)])) {
      messages.push(Buffer.from(message.subarray()).toString())
    }
  } catch (err) {
    end = err.name
  }
  console.log(`${length} of ${all.length} bytes: ${messages.join(', ')}, ${end}`)
  ends.push(end)
}
console.log('pieces of encode():', pieces.map(({ length }) => length))

const [whole, afterLength, ...within] = ends
process.exitCode = whole === 'the end' && afterLength === 'the end' && within[0] === 'UnexpectedEOFError' ? 0 : 1
EOF
timeout 50 node finding.mjs
