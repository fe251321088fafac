/** Verifies proofs by the algorithms of RFC 9162, which have nothing in common with those that create them. */
import { createHash } from 'node:crypto'
import { expect } from 'chai'

export const sha256 = (...parts: Uint8Array[]): Buffer => createHash('sha256').update(Buffer.concat(parts)).digest()
export const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
const node = (left: Uint8Array, right: Uint8Array): Buffer => sha256(Buffer.of(1), left, right)

/** Computes the root that an inclusion proof leads to, by the algorithm of RFC 9162, section 2.1.3.2. */
export function rootByInclusion (entry: Uint8Array, index: number, size: number, path: readonly Uint8Array[]): string {
  let [at, last] = [index, size - 1]
  let root = sha256(Buffer.of(0), entry)
  for (const other of path) {
    expect(last).to.be.above(0)
    if (at % 2 === 1 || at === last) {
      root = node(other, root)
      while (at % 2 === 0 && at !== 0) {
        ;[at, last] = [at >> 1, last >> 1]
      }
    } else {
      root = node(root, other)
    }
    ;[at, last] = [at >> 1, last >> 1]
  }
  expect(last).to.equal(0)

  return hex(root)
}

/** Computes both roots that a consistency proof leads to, by the algorithm of RFC 9162, section 2.1.4.2. */
export function rootsByConsistency (from: number, to: number, oldRoot: string, proof: readonly Uint8Array[]): string[] {
  const path = Number.isInteger(Math.log2(from)) ? [Buffer.from(oldRoot, 'hex'), ...proof] : proof
  let [at, last] = [from - 1, to - 1]
  while (at % 2 === 1) {
    ;[at, last] = [at >> 1, last >> 1]
  }
  let [old, root] = [path[0]!, path[0]!]
  for (const other of path.slice(1)) {
    expect(last).to.be.above(0)
    if (at % 2 === 1 || at === last) {
      ;[old, root] = [node(other, old), node(other, root)]
      while (at % 2 === 0 && at !== 0) {
        ;[at, last] = [at >> 1, last >> 1]
      }
    } else {
      root = node(root, other)
    }
    ;[at, last] = [at >> 1, last >> 1]
  }
  expect(last).to.equal(0)

  return [hex(old), hex(root)]
}
