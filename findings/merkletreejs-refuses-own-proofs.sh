#!/usr/bin/env bash
# Expected: verify() accepts the proof that getProof() has created for a leaf.
# Actual: with `complete`, it rejects the proofs of 7 of 9 leaves, and with `duplicateOdd` those of the last leaves.
#   Trees of 4, 7 or 8 leaves work, so a test may pass. The library recommends `complete` for proofs of several leaves.
# Versions: merkletreejs 0.6.0
# Workaround: use neither option if you need proofs of single leaves.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error merkletreejs@0.6.0 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOS'
import { createHash } from 'node:crypto'
import { MerkleTree } from 'merkletreejs'

const hash = data => createHash('sha256').update(data).digest()
const refused = (count, options) => {
  const leaves = Array.from({ length: count }, (_, index) => hash(`entry ${index}`))
  const tree = new MerkleTree(leaves, hash, options)
  return leaves.filter(leaf => !tree.verify(tree.getProof(leaf), leaf, tree.getRoot())).length
}
const counts = [4, 5, 6, 7, 8, 9]
const [plain, complete, duplicate] = [{}, { complete: true }, { duplicateOdd: true }].map(options => {
  const all = counts.map(count => refused(count, options))
  console.log('leaves:', counts.join(), 'refused:', all.join(), options)
  return all.join()
})

process.exitCode = plain === '0,0,0,0,0,0' && complete === '0,3,2,0,0,7' && duplicate === '0,1,2,1,0,1' ? 0 : 1
EOS
timeout 50 node finding.mjs
