#!/usr/bin/env bash
# Expected: merge() yields all values of all sources.
# Actual: if one source yields null or undefined, for example for a missing key, all sources end there. If all sources
#   are arrays, it yields everything, including nulls.
# Versions: it-merge 3.0.15
# Workaround: wrap each value in an object.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error it-merge@3.0.15 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import merge from 'it-merge'

async function * source (...values) {
  yield * values
}
const all = async values => {
  const all = []
  for await (const value of values) {
    all.push(value)
  }
  return all
}
const streams = await all(merge(source(1, null, 3), source('a', 'b', 'c')))
const arrays = await all(merge([1, null, 3], ['a', 'b', 'c']))
console.log({ streams, arrays })

process.exitCode = streams.length < 6 && !streams.includes(3) && !streams.includes('c') && arrays.length === 6 ? 0 : 1
EOF
timeout 50 node finding.mjs
