/**
 * Detects lost or changed entries of a database.
 *
 * Each value is stored with a checksum of its key and itself. An additional entry, the tally, contains the number of
 * durable writes so far and the combination of all checksums; every write updates it atomically. So a changed value is
 * detected when it is read; a missing or outdated one when all entries are combined; and a loss of the last writes
 * because the database's files still contain remains of later tallies. Only a loss of the very last write can't be
 * distinguished from a write that a power cut interrupted.
 */
import { bytesEqual } from '../../chain/bytes.js'
import { HASH_BYTES, sha256Into } from '../../chain/platform/sha256.js'
import { systemClock } from '../../base/clock.js'

const SUM_BYTES = 8
/** marks each tally, so that it can be found anywhere in a file */
const MAGIC = Buffer.from('d1f0a6947cb3e258', 'hex')
const ID_BYTES = 16
const ID_AT = MAGIC.length
const WRITES_AT = ID_AT + ID_BYTES
const SUMS_AT = WRITES_AT + 8
const SUM_AT = SUMS_AT + SUM_BYTES
const TALLY_BYTES = SUM_AT + SUM_BYTES

/** A start verifies several entries for each segment, and new buffers would cost more than their hashes. */
const hashInput = Buffer.alloc(4096)
const hashOutput = Buffer.alloc(HASH_BYTES)
const lastSum = hashOutput.subarray(0, SUM_BYTES)

export interface Tally {
  /** the database's random id, in hex, so that no value can be forged that looks like its tally */
  readonly id: string
  /** number of durable writes */
  readonly writes: bigint
  /** exclusive or of the checksums of all entries */
  readonly sums: bigint
}

/** Returns the tally of an empty database. */
export function newTally (clock = systemClock): Tally {
  return { id: clock.randomHex(ID_BYTES), writes: 0n, sums: 0n }
}

/** Returns the checksum of an entry. It is only valid until the next call. */
function sumOf (key: string, value: Uint8Array): Uint8Array {
  const valueAt = Buffer.byteLength(key) + 1
  const length = valueAt + value.length
  const bytes = length <= hashInput.length ? hashInput : Buffer.allocUnsafe(length)
  bytes.write(key)
  bytes[valueAt - 1] = 0
  bytes.set(value, valueAt)
  sha256Into(new Uint8Array(bytes.buffer, bytes.byteOffset, length), hashOutput, 0)

  return lastSum
}

/** Returns `value` as stored under `key`, followed by its checksum. */
export function withSum (key: string, value: Uint8Array): Uint8Array {
  return Buffer.concat([value, sumOf(key, value)])
}

/**
 * Verifies the checksum of a stored value and returns the value, which aliases `kept`. @throws {Error} if it doesn't
 * match
 */
export function checked (key: string, kept: Uint8Array): Uint8Array {
  const value = kept.subarray(0, Math.max(0, kept.length - SUM_BYTES))
  if (!bytesEqual(sumOf(key, value), kept.subarray(value.length))) {
    throw new Error(`damaged at '${key}': the value is not what was written there`)
  }

  return value
}

/** Adds the checksum of a stored entry to `sums`, or removes it, which is the same operation. */
export function counted (sums: bigint, kept: Uint8Array): bigint {
  return sums ^ new DataView(kept.buffer, kept.byteOffset, kept.length).getBigUint64(kept.length - SUM_BYTES, true)
}

/** Encodes a tally, followed by its own checksum. */
export function encodeTally ({ id, writes, sums }: Tally): Uint8Array {
  const bytes = Buffer.alloc(SUM_AT)
  MAGIC.copy(bytes)
  bytes.write(id, ID_AT, 'hex')
  bytes.writeBigUInt64LE(writes, WRITES_AT)
  bytes.writeBigUInt64LE(sums, SUMS_AT)

  return withSum('', bytes)
}

/** @throws {Error} if it isn't a valid tally */
export function decodeTally (kept: Uint8Array): Tally {
  const tally = kept.length === TALLY_BYTES
    ? tallyIn(Buffer.from(kept.buffer, kept.byteOffset, kept.length))
    : undefined
  if (tally == null) {
    throw new Error('damaged at its tally')
  }

  return tally
}

/** Returns undefined if the bytes aren't a valid tally. */
function tallyIn (kept: Buffer): Tally | undefined {
  if (
    !kept.subarray(0, ID_AT).equals(MAGIC) || !bytesEqual(sumOf('', kept.subarray(0, SUM_AT)), kept.subarray(SUM_AT))
  ) {
    return undefined
  }

  return {
    id: kept.toString('hex', ID_AT, WRITES_AT),
    writes: kept.readBigUInt64LE(WRITES_AT),
    sums: kept.readBigUInt64LE(SUMS_AT)
  }
}

/** The tallies found in the bytes of a database's files. */
export class SeenTallies {
  /** by id, the newest write found */
  readonly #newest = new Map<string, bigint>()

  add (bytes: Buffer): void {
    for (let at = bytes.indexOf(MAGIC); at >= 0; at = bytes.indexOf(MAGIC, at + 1)) {
      // LevelDB may have inserted a header of its own
      const tally = tallyIn(bytes.subarray(at, at + TALLY_BYTES))
      if (tally != null && tally.writes > (this.#newest.get(tally.id) ?? 0n)) {
        this.#newest.set(tally.id, tally.writes)
      }
    }
  }

  /** Returns true if any write is known to have been on disk. */
  get any (): boolean {
    return [...this.#newest.keys()].some(id => this.lastOf(id) > 0n)
  }

  /**
   * Returns the number of the last durable write that is known to have been on disk: the one before the newest found.
   */
  lastOf (id: string): bigint {
    return (this.#newest.get(id) ?? 1n) - 1n
  }
}
