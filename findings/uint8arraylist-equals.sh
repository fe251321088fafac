#!/usr/bin/env bash
# Expected: two Uint8ArrayLists with the same bytes are equal.
# Actual: they are only equal if they also have the same chunks. The chunks that libp2p reads depend on the network, so
#   a comparison passes in tests with short messages, and occasionally fails elsewhere.
# Versions: uint8arraylist 3.0.2
# Workaround: compare subarray() of both.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error uint8arraylist@3.0.2 uint8arrays@6.1.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { Uint8ArrayList } from 'uint8arraylist'
import { equals } from 'uint8arrays/equals'

const one = new Uint8ArrayList(Uint8Array.of(1, 2), Uint8Array.of(3))
const other = new Uint8ArrayList(Uint8Array.of(1), Uint8Array.of(2, 3))
const asLists = one.equals(other)
const asBytes = equals(one.subarray(), other.subarray())
console.log(`1 2 | 3 equals 1 | 2 3: ${asLists} as lists, ${asBytes} as bytes`)

process.exitCode = !asLists && asBytes ? 0 : 1
EOF
timeout 50 node finding.mjs
