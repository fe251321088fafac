#!/usr/bin/env bash
# Expected: a cuckoo filter can have false positives, but no false negatives.
# Actual: of 1000 names in a filter for 1000, bloom-filters misses a third, and libp2p about 70, although add() returned
#   true for each. If a bucket is full, the first moves a name to a place where it doesn't search, and the second drops
#   it. Half full, they still miss a few.
# Versions: bloom-filters 3.0.4, @libp2p/utils 7.4.6
# Workaround: use the Bloom filter, which both packages also have.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error bloom-filters@3.0.4 @libp2p/utils@7.4.6 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { createBloomFilter, createCuckooFilter } from '@libp2p/utils'
import filters from 'bloom-filters'

const names = Array.from({ length: 1000 }, (_, i) => `job ${i}`)
function missing (what, filter) {
  const added = names.filter(name => filter.add(name) !== false)
  const missed = added.filter(name => !filter.has(name)).length
  console.log(`${what}: ${added.length} added, ${missed} of them missing`)
  return missed
}
const ofCuckoo = [
  missing('cuckoo filter of bloom-filters', filters.CuckooFilter.create(1000, 0.01)),
  missing('cuckoo filter of libp2p', createCuckooFilter(1000, 0.01))
]
const ofBloom = [
  missing('Bloom filter of bloom-filters', filters.BloomFilter.create(1000, 0.01)),
  missing('Bloom filter of libp2p', createBloomFilter(1000, 0.01))
]
process.exitCode = Math.min(...ofCuckoo) > 10 && Math.max(...ofBloom) === 0 ? 0 : 1
EOF
timeout 50 node finding.mjs
