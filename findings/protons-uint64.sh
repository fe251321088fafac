#!/usr/bin/env bash
# Expected: a uint64 field that protons writes is read as the same number.
# Actual: every value from 2 ** 31 to 2 ** 32 - 1 is written as another one, and 2 ** 31 as 0. Smaller and larger ones
#   are correct, so tests with 1 and 2 ** 40 pass, and a counter breaks when it reaches that range. The same applies to
#   int64.
# Versions: protons-runtime 7.1.2, which protons 9 and libp2p use, and 8.0.1. protobufjs shows the correct bytes.
# Workaround: add [jstype = JS_NUMBER] to the field, if its values stay below 2 ** 53.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error protons-runtime@7.1.2 protobufjs@8.8.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import protobufjs from 'protobufjs/minimal.js'
import { reader, writer } from 'protons-runtime'

const hex = bytes => Buffer.from(bytes).toString('hex')
const wrong = []
for (const value of [2 ** 31 - 1, 2 ** 31, 2 ** 31 + 5, 2 ** 32]) {
  const written = writer().uint64(BigInt(value)).finish()
  const read = reader(written).uint64()
  const right = protobufjs.Writer.create().uint64(value).finish()
  console.log(`${value}: written as ${hex(written)}, read as ${read}; right is ${hex(right)}`)
  if (read !== BigInt(value)) {
    wrong.push(value)
  }
}
const asNumber = reader(writer().uint64Number(2 ** 31).finish()).uint64Number()
console.log(`as JS_NUMBER: ${asNumber}`)

process.exitCode = wrong.join() === `${2 ** 31},${2 ** 31 + 5}` && asNumber === 2 ** 31 ? 0 : 1
EOF
timeout 50 node finding.mjs
