#!/usr/bin/env bash
# Expected: deepEqual() of node:assert fails for two different addresses.
# Actual: any two multiaddrs are deeply equal for node:assert and for chai, because all their fields are private. A test
#   that compares the addresses of a node can't fail.
# Versions: @multiformats/multiaddr 13.0.3, chai 6.3.0
# Workaround: compare address.toString(), or use a.equals(b).
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error @multiformats/multiaddr@13.0.3 chai@6.3.0 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import assert from 'node:assert/strict'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'

const expected = { listen: [multiaddr('/ip4/127.0.0.1/tcp/4001')] }
const actual = { listen: [multiaddr('/dns6/node.example/tcp/80')] }
const passes = (name, check) => {
  let passed = true
  try {
    check()
  } catch {
    passed = false
  }
  console.log(`${name}: ${passed ? 'equal' : 'different'}`)
  return passed
}
const byAssert = passes('node:assert', () => { assert.deepEqual(actual, expected) })
const byChai = passes('chai', () => { expect(actual).to.deep.equal(expected) })
const byText = passes('as texts', () => { assert.deepEqual(`${actual.listen}`, `${expected.listen}`) })

process.exitCode = byAssert && byChai && !byText ? 0 : 1
EOF
timeout 50 node finding.mjs
