/** The operations of a sequence. They are plain data, so a failing sequence can be printed, shrunk and kept. */
import fc from 'fast-check'

/** the keys of all records, except those of the load */
export const KEYS = 8

export type Operation =
  & {
    /** the index of the stream @default 0 */
    readonly stream?: number,
    /** transactions write to this stream and the next one, and its group works, while the operation runs */
    readonly busy?: boolean
  }
  & (
    /** writes `count` records whose keys count up from `key` */
    | { readonly op: 'append', readonly key: number, readonly count: number }
    /** writes them to the next stream too, unless it `isAlone` */
    | { readonly op: 'transaction', readonly key: number, readonly count: number, readonly isAlone?: boolean }
    /** These give the stream a key index first. A transfer changes two keys, if both are unchanged */
    | { readonly op: 'put' | 'delete' | 'transfer', readonly key: number }
    /** `share` is the part of the records that is trimmed, or that comes before the erased one, from 0 to 1 */
    | { readonly op: 'trim' | 'erase', readonly share: number }
    | { readonly op: 'eraseKey', readonly key: number }
    /** A group and a pipeline work until they have caught up. `archive` moves all records there */
    | { readonly op: 'group' | 'pipeline' | 'grow' | 'compact' | 'archive' | 'lock' | 'backup' }
    /** loses the cluster, and restores it from the last backup. Without a backup, it makes one first */
    | { readonly op: 'restore', readonly archive: boolean }
    | { readonly op: 'restart', readonly node: number }
  )

export interface Sequence {
  /** one node is three times as fast, and enough for most faults between features */
  readonly nodes: number
  /** the first number of partitions of each stream */
  readonly partitions: readonly number[]
  readonly operations: readonly Operation[]
}

const stream = fc.nat(1)
const key = fc.nat(KEYS - 1)
const share = fc.nat(10).map(tenths => tenths / 10)
const busy = fc.boolean()
const count = fc.integer({ min: 1, max: 24 })

/** Each operation with its weight. A lock ends what can be done with a stream, so it is rare. */
const OPERATIONS: ReadonlyArray<[number, Operation['op'], Record<string, fc.Arbitrary<unknown>>]> = [
  [6, 'append', { stream, key, count }],
  [3, 'transaction', { stream, key, count }],
  [1, 'put', { stream, key, busy }],
  [1, 'delete', { stream, key }],
  [1, 'transfer', { stream, key }],
  [3, 'group', { stream }],
  [3, 'pipeline', { stream }],
  [3, 'grow', { stream, busy }],
  [2, 'compact', { stream, busy }],
  [2, 'trim', { stream, share, busy }],
  [3, 'archive', { stream, busy }],
  [2, 'erase', { stream, share, busy }],
  [1, 'eraseKey', { stream, key }],
  [1, 'lock', { stream, busy }],
  [3, 'backup', { stream, busy }],
  [3, 'restore', { stream, busy, archive: fc.boolean() }],
  [2, 'restart', { stream, busy, node: fc.nat(2) }]
]

/** Generates sequences of up to `most` operations on two streams. */
export function sequences (most: number): fc.Arbitrary<Sequence> {
  const operation = fc.oneof(...OPERATIONS.map(([weight, op, fields]) => ({
    weight,
    arbitrary: fc.record({ op: fc.constant(op), ...fields }, { noNullPrototype: true }) as fc.Arbitrary<Operation>
  })))

  return fc.record(
    {
      nodes: fc.constantFrom(1, 1, 3),
      partitions: fc.array(fc.integer({ min: 1, max: 2 }), { minLength: 2, maxLength: 2 }),
      operations: fc.array(operation, { minLength: 1, maxLength: most, size: 'max' })
    },
    { noNullPrototype: true }
  )
}
