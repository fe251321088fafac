import { createHash } from 'node:crypto'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { HashTree, leavesBelow, rootOfPath } from '../../src/chain/index.js'
import { hex } from './model.js'

const sha256 = (...parts: Uint8Array[]): Buffer => createHash('sha256').update(Buffer.concat(parts)).digest()

/** The tree's hash as RFC 6962 defines it. */
function hashOf (leaves: readonly Buffer[]): Buffer {
  if (leaves.length < 2) {
    return leaves.length === 0 ? sha256() : sha256(Buffer.of(0), leaves[0]!)
  }
  let split = 1
  while (split * 2 < leaves.length) {
    split *= 2
  }

  return sha256(Buffer.of(1), hashOf(leaves.slice(0, split)), hashOf(leaves.slice(split)))
}

describe('the tree over block hashes', () => {
  const leaves = Array.from({ length: 70 }, (_, index) => sha256(Buffer.of(index)))

  it('has the root of RFC 6962 for any number of leaves, also an earlier one, and after a cut', () => {
    const tree = new HashTree()
    leaves.forEach((leaf, index) => {
      tree.append(leaf)
      expect(hex(tree.root()), `${index + 1} leaves`).to.equal(hex(hashOf(leaves.slice(0, index + 1))))
    })
    leaves.forEach((_, count) => {
      expect(hex(tree.root(count)), `${count} of 70`).to.equal(hex(hashOf(leaves.slice(0, count))))
    })

    tree.cut(21)
    for (const [from, to] of [[40, 40], [40, 43], [43, 44], [44, 70]]) {
      tree.append(Buffer.concat(leaves.slice(from, to)))
      expect(hex(tree.root())).to.equal(hex(hashOf([...leaves.slice(0, 21), ...leaves.slice(40, to)])))
    }
  })

  it('has a path from each leaf to the root, which leads nowhere else if any of it changes', async () => {
    const tree = new HashTree()
    tree.append(Buffer.concat(leaves))
    await fc.assert(fc.property(fc.integer({ min: 1, max: 70 }), fc.nat(), fc.nat(), (count, one, other) => {
      const index = one % count
      const path = tree.path(index, count)
      const root = hex(tree.root(count))
      expect(path.length).to.be.at.most(7)
      expect(hex(rootOfPath(leaves[index]!, index, count, path)!)).to.equal(root)

      const wrong = rootOfPath(leaves[index]!, other % count, count, path)
      expect(wrong != null && hex(wrong) === root).to.equal(other % count === index)
      expect(hex(rootOfPath(leaves[(index + 1) % 70]!, index, count, path)!)).not.to.equal(root)
      expect(rootOfPath(leaves[index]!, index, count, [...path, leaves[0]!])).to.equal(undefined)
      expect(rootOfPath(leaves[index]!, count, count, path)).to.equal(undefined)
    }))
  })

  it('has a leaf for each 16th height of the stream', () => {
    expect(
      [[0, 0], [15, 0], [16, 0], [33, 0], [20, 17], [32, 17], [32, 16], [48, 16]].map(([end, base]) =>
        leavesBelow(end!, base!)
      )
    ).to.deep.equal([0, 0, 1, 2, 0, 1, 1, 2])
  })
})
