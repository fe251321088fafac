/**
 * The Merkle tree over every 16th block hash of a segment (RFC 6962). Shards sign its root together with the last hash,
 * so a proof of one block contains the headers of at most 15 others, and the tree's path, instead of the whole chain.
 */
import { allocate, concat } from '../platform/native.js'
import { HASH_BYTES, sha256 } from '../platform/sha256.js'
import { hashLeaves, hashNodes } from './tree-rows.js'

const LEAVES_AT_FIRST = 8

/** Holds all complete subtrees, so that the root and paths for any earlier number of leaves take few steps. */
export class HashTree {
  /** number of leaves */
  count = 0
  /** by height in the tree, the hashes of all complete subtrees, side by side */
  readonly #levels: Uint8Array[] = []

  /** Returns the tree that `rows` were taken from; it aliases them. */
  static of (rows: Uint8Array, count: number): HashTree {
    const tree = new HashTree()
    tree.count = count
    for (let level = 0, at = 0; count >> level > 0; level++) {
      const end = at + (count >> level) * HASH_BYTES
      tree.#levels.push(rows.subarray(at, end))
      at = end
    }

    return tree
  }

  /** the hashes of all complete subtrees, side by side, those of single leaves first; they alias the tree */
  get rows (): readonly Uint8Array[] {
    return this.#levels.map((row, level) => row.subarray(0, (this.count >> level) * HASH_BYTES))
  }

  /** Adds leaves: block hashes, side by side. */
  append (hashes: Uint8Array): void {
    if (hashes.length === 0) {
      return
    }
    let from = this.count
    let to = from + hashes.length / HASH_BYTES
    this.count = to
    hashLeaves(hashes, this.#row(0, from, to))
    for (let level = 0; from >> 1 < to >> 1; level++) {
      from >>= 1
      to >>= 1
      hashNodes(
        this.#levels[level]!.subarray(from * 2 * HASH_BYTES, to * 2 * HASH_BYTES),
        this.#row(level + 1, from, to)
      )
    }
  }

  /** Removes all leaves from number `count` on. */
  cut (count: number): void {
    this.count = Math.min(count, this.count)
  }

  /** Returns the root over the first `count` leaves. */
  root (count = this.count): Uint8Array {
    return count === 0 ? sha256(new Uint8Array(0)) : this.hashOf(0, count)
  }

  /** Returns the hashes that lead from a leaf to the root over the first `count` leaves, the lowest first. */
  path (index: number, count = this.count): Uint8Array[] {
    return siblingsOf(index, count).map(([from, to]) => this.hashOf(from, to))
  }

  /** Returns the hash of a subtree, which begins at a multiple of its size rounded up to a power of two. */
  hashOf (from: number, to: number): Uint8Array {
    const size = to - from
    const level = Math.log2(size)
    if (Number.isInteger(level)) {
      const at = from / size * HASH_BYTES

      return Uint8Array.from(this.#levels[level]!.subarray(at, at + HASH_BYTES))
    }
    const middle = from + splitOf(size)

    return nodeOf(this.hashOf(from, middle), this.hashOf(middle, to))
  }

  /** Returns the memory for these entries of a level. */
  #row (level: number, from: number, to: number): Uint8Array {
    let row = this.#levels[level] ?? allocate(LEAVES_AT_FIRST * HASH_BYTES)
    if (to * HASH_BYTES > row.length) {
      const grown = allocate(Math.max(to * HASH_BYTES, row.length * 2))
      grown.set(row)
      row = grown
    }
    this.#levels[level] = row

    return row.subarray(from * HASH_BYTES, to * HASH_BYTES)
  }
}

/**
 * Some runs of a tree's leaves, with the paths of their first and last leaves. The path of each leaf in a run follows
 * from these, and also its path in a smaller tree that ends in a run.
 */
export class PartialTree {
  readonly #runs: Array<{ readonly from: number, readonly hashes: Uint8Array }> = []
  readonly #subtrees = new Map<string, Uint8Array>()
  #upper: { readonly leaves: number, readonly tree: HashTree } | undefined

  /** Adds leaves, starting at an index: block hashes, side by side. */
  addLeaves (from: number, hashes: Uint8Array): void {
    this.#runs.push({ from, hashes })
  }

  /** Adds the path of a leaf in the tree over `count` leaves. */
  addPath (index: number, count: number, path: readonly Uint8Array[]): void {
    siblingsOf(index, count).slice(0, path.length).forEach(([from, to], at) => {
      this.#subtrees.set(`${from}-${to}`, path[at]!)
    })
  }

  /** Adds the rows of the tree over `count` leaves, starting with row `lowest`, side by side. */
  addRows (lowest: number, rows: Uint8Array, count: number): void {
    this.#upper = { leaves: 2 ** lowest, tree: HashTree.of(rows, count >> lowest) }
  }

  /** Like the method of `HashTree`. Returns undefined if a hash is missing. */
  path (index: number, count: number): Uint8Array[] | undefined {
    const path = siblingsOf(index, count).map(([from, to]) => this.#hashOf(from, to))

    return path.every(hash => hash != null) ? path : undefined
  }

  #hashOf (from: number, to: number): Uint8Array | undefined {
    const { leaves = NaN, tree: upper } = this.#upper ?? {}
    if (from % leaves === 0 && to % leaves === 0) {
      return upper!.hashOf(from / leaves, to / leaves)
    }
    const run = this.#runs.find(run => run.from <= from && to <= run.from + run.hashes.length / HASH_BYTES)
    if (run != null) {
      const tree = new HashTree()
      tree.append(run.hashes.subarray((from - run.from) * HASH_BYTES, (to - run.from) * HASH_BYTES))
      return tree.root()
    }
    const known = this.#subtrees.get(`${from}-${to}`)
    if (known != null || to - from === 1) {
      return known
    }
    const middle = from + splitOf(to - from)
    const left = this.#hashOf(from, middle)
    const right = left && this.#hashOf(middle, to)

    return left && right && nodeOf(left, right)
  }
}

/** Returns the leaves `[from, to)` under each hash of a leaf's path, the lowest first. */
function siblingsOf (index: number, count: number): Array<readonly [number, number]> {
  const siblings: Array<readonly [number, number]> = []
  for (let from = 0, to = count; to - from > 1;) {
    const middle = from + splitOf(to - from)
    if (index < middle) {
      siblings.unshift([middle, to])
      to = middle
    } else {
      siblings.unshift([from, middle])
      from = middle
    }
  }

  return siblings
}

/** Returns the length in bytes of the rows of a tree with this number of leaves. */
export function treeBytes (count: number): number {
  let hashes = 0
  for (let width = count; width > 0; width >>= 1) {
    hashes += width
  }

  return hashes * HASH_BYTES
}

/**
 * Returns the root over `count` leaves that follows from one of them and its path; undefined if the path's length is
 * wrong.
 */
export function rootOfPath (
  leaf: Uint8Array,
  index: number,
  count: number,
  path: readonly Uint8Array[]
): Uint8Array | undefined {
  const isRight = siblingsOf(index, count).map(([from]) => from < index)
  if (index >= count || path.length !== isRight.length) {
    return undefined
  }

  const leafHash = allocate(HASH_BYTES)
  hashLeaves(leaf, leafHash)

  return path.reduce(
    (hash, other, at) => isRight[at] === true ? nodeOf(other, hash) : nodeOf(hash, other),
    leafHash
  )
}

/** Returns the largest power of two below a size of at least 2. */
export function splitOf (size: number): number {
  return 2 ** Math.ceil(Math.log2(size) - 1)
}

/** Returns the root over the hashes of subtrees of the same size, side by side; their number must be a power of two. */
export function rootOfRow (hashes: Uint8Array): Uint8Array {
  let row = hashes
  while (row.length > HASH_BYTES) {
    const above = row === hashes ? allocate(row.length / 2) : row.subarray(0, row.length / 2)
    hashNodes(row, above)
    row = above
  }

  return Uint8Array.from(row)
}

function nodeOf (left: Uint8Array, right: Uint8Array): Uint8Array {
  return rootOfRow(concat([left, right]))
}
