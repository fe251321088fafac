/** Bytes that are nearly right: a few changes, by a seed, to bytes that are. */
import { randomInteger } from '../../src/replication/random.js'
import type { Random } from '../../src/replication/random.js'

/** what numbers at their limits are made of */
const EDGES = [0x00, 0x01, 0x7f, 0x80, 0xff]
const CHANGES_MAX = 4
const RUN_BYTES_MAX = 64

type Change = (bytes: Buffer, random: Random, others: readonly Uint8Array[]) => Buffer

const at = (bytes: Buffer, random: Random): number => randomInteger(random, 0, bytes.length + 1)
const run = (random: Random): number => 1 + randomInteger(random, 0, RUN_BYTES_MAX)
const replaced = (bytes: Buffer, from: number, to: number, by: Uint8Array): Buffer =>
  Buffer.concat([bytes.subarray(0, from), by, bytes.subarray(to)])

const CHANGES: readonly Change[] = [
  // a bit
  (bytes, random) => {
    const index = randomInteger(random, 0, Math.max(1, bytes.length))
    return replaced(bytes, index, index + 1, Buffer.of((bytes[index] ?? 0) ^ (1 << randomInteger(random, 0, 8))))
  },
  // bytes at their limits, as many as an integer has
  (bytes, random) => {
    const from = at(bytes, random)
    const length = 2 ** randomInteger(random, 0, 4)
    return replaced(bytes, from, from + length, Buffer.alloc(length, EDGES[randomInteger(random, 0, EDGES.length)]))
  },
  // the largest number that protobuf can write
  (bytes, random) => replaced(bytes, at(bytes, random), at(bytes, random), Buffer.from('ffffffffffffffffff01', 'hex')),
  (bytes, random) => bytes.subarray(0, at(bytes, random)),
  (bytes, random) => {
    const from = at(bytes, random)
    return replaced(bytes, from, from + run(random), Buffer.alloc(0))
  },
  (bytes, random) => {
    const from = at(bytes, random)
    return replaced(bytes, from, from, bytes.subarray(from, from + run(random)))
  },
  // a part of something else
  (bytes, random, others) => {
    const other = others[randomInteger(random, 0, others.length)] as Uint8Array
    const from = randomInteger(random, 0, other.length + 1)
    return replaced(bytes, at(bytes, random), at(bytes, random), other.subarray(from, from + run(random)))
  }
]

/** One of the samples with up to four changes. */
export function mutated (samples: readonly Uint8Array[], random: Random): Buffer {
  let bytes: Buffer = Buffer.from(samples[randomInteger(random, 0, samples.length)] as Uint8Array)
  const changes = randomInteger(random, 1, CHANGES_MAX + 1)
  for (let change = 0; change < changes; change++) {
    bytes = (CHANGES[randomInteger(random, 0, CHANGES.length)] as Change)(bytes, random, samples)
  }

  return bytes
}

/** Copies bytes into an allocation of exactly their length, beyond which a sanitizer notices any access. */
export function alone (bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)

  return copy
}
