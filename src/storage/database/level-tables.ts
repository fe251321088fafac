/**
 * Verifies LevelDB's tables before LevelDB opens them. LevelDB doesn't verify their checksums itself, and a damaged
 * table whose keys are out of order makes it abort the process. No library makes these checks, and they protect the
 * votes in the database.
 *
 * The formats are LevelDB's `table_format.md`, `log_format.md` and `version_edit.cc`.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32c } from '../../base/crc32c.js'
import { orIfMissing } from '../disk/disk.js'

/** the file that names the current manifest */
const CURRENT_FILE = 'CURRENT'
const NUMBER_DIGITS = 6

const FOOTER_BYTES = 48
const FOOTER_MAGIC = Buffer.from('57fb808b247547db', 'hex')
/** after each block: its compression type, and a checksum of both */
const TRAILER_BYTES = 5
const NOT_COMPRESSED = 0
const CRC_MASK_DELTA = 0xa282ead8
const UINT32_BYTES = 4

const LOG_BLOCK_BYTES = 32 * 1024
const LOG_HEADER_BYTES = 7

enum RecordType {
  full = 1,
  first = 2,
  last = 4
}
/** the other tags have one number each */
enum EditTag {
  comparator = 1,
  compactPointer = 5,
  deletedFile = 6,
  newFile = 7
}

interface Block {
  readonly at: number
  readonly bytes: number
}

/**
 * Returns the names of the tables according to LevelDB's manifest; none if there is no manifest yet, or the folder
 * isn't LevelDB's. @throws {Error} naming the damaged file of the manifest
 */
export async function tablesOf (folder: string): Promise<Set<string>> {
  const read = async (name: string): Promise<Buffer | undefined> =>
    await readFile(join(folder, name)).catch(orIfMissing(undefined))
  const manifest = (await read(CURRENT_FILE))?.toString().trim()
  if (manifest === '') {
    throw new Error(`damaged in ${CURRENT_FILE}: it is empty`)
  }
  const edits = manifest == null ? undefined : await read(manifest)

  return manifest == null || edits == null
    ? new Set()
    : namingDamage(
      manifest,
      () => new Set([...tablesIn(edits)].map(number => `${String(number).padStart(NUMBER_DIGITS, '0')}.ldb`))
    )
}

/** @throws {Error} naming the table and the offset, if it is damaged or compressed */
export function checkTable (name: string, bytes: Buffer): void {
  namingDamage(name, () => {
    const footer = bytes.subarray(Math.max(0, bytes.length - FOOTER_BYTES))
    if (!footer.subarray(-FOOTER_MAGIC.length).equals(FOOTER_MAGIC)) {
      throw new Error('it does not end like a table')
    }
    const reader = new Reader(footer)
    for (const directory of [reader.block(), reader.block()]) {
      for (const block of blocksIn(checkedBlock(bytes, directory))) {
        checkedBlock(bytes, block)
      }
    }
  })
}

function namingDamage<T> (name: string, call: () => T): T {
  try {
    return call()
  } catch (err) {
    throw new Error(`damaged in ${name}: ${(err as Error).message}`, { cause: err })
  }
}

function checkedBlock (table: Buffer, { at, bytes }: Block): Buffer {
  const end = at + bytes
  if (end + TRAILER_BYTES > table.length) {
    throw new Error(`a block at byte ${at} would be ${bytes} bytes long`)
  }
  const crc = crc32c(table.subarray(at, end + 1))
  const masked = (((crc >>> 15) | (crc << 17)) + CRC_MASK_DELTA) >>> 0
  if (table.readUInt32LE(end + 1) !== masked) {
    throw new Error(`the block at byte ${at} does not match its checksum`)
  }
  if (table[end] !== NOT_COMPRESSED) {
    throw new Error(`the block at byte ${at} is compressed, which this version doesn't do`)
  }

  return table.subarray(at, end)
}

/** Returns the blocks to which an index block points. */
function blocksIn (directory: Buffer): Block[] {
  const restarts = directory.readUInt32LE(directory.length - UINT32_BYTES)
  const reader = new Reader(directory.subarray(0, directory.length - (restarts + 1) * UINT32_BYTES))
  const blocks: Block[] = []
  while (!reader.done) {
    // the length of the prefix shared with the previous key
    reader.varint()
    const keyBytes = reader.varint()
    reader.varint()
    reader.pass(keyBytes)
    blocks.push(reader.block())
  }

  return blocks
}

/** Returns the numbers of the tables after all edits of the manifest, which LevelDB verifies itself. */
function tablesIn (manifest: Buffer): Set<number> {
  const tables = new Set<number>()
  for (const record of recordsIn(manifest)) {
    const reader = new Reader(record)
    while (!reader.done) {
      switch (reader.varint()) {
        case EditTag.newFile:
          reader.varint()
          tables.add(reader.varint())
          reader.varint()
          reader.text()
          reader.text()
          break
        case EditTag.deletedFile:
          reader.varint()
          tables.delete(reader.varint())
          break
        case EditTag.compactPointer:
          reader.varint()
          reader.text()
          break
        case EditTag.comparator:
          reader.text()
          break
        default:
          reader.varint()
      }
    }
  }

  return tables
}

/** Returns a log's records, joined from their fragments. */
function recordsIn (log: Buffer): Buffer[] {
  const records: Buffer[] = []
  let parts: Buffer[] = []
  for (let at = 0; at + LOG_HEADER_BYTES <= log.length;) {
    const left = LOG_BLOCK_BYTES - at % LOG_BLOCK_BYTES
    if (left < LOG_HEADER_BYTES) {
      at += left
      continue
    }
    const end = at + LOG_HEADER_BYTES + log.readUInt16LE(at + 4)
    const type = log[at + 6]
    if (end > log.length) {
      // the last write was interrupted
      break
    }
    if (type === RecordType.full || type === RecordType.first) {
      parts = []
    }
    parts.push(log.subarray(at + LOG_HEADER_BYTES, end))
    if (type === RecordType.full || type === RecordType.last) {
      records.push(Buffer.concat(parts))
    }
    at = end
  }

  return records
}

/** @throws {RangeError} beyond the end */
class Reader {
  #at = 0

  constructor (readonly bytes: Buffer) {}

  get done (): boolean {
    return this.#at >= this.bytes.length
  }

  varint (): number {
    let value = 0
    for (let factor = 1;; factor *= 0x80) {
      const byte = this.bytes.readUInt8(this.#at++)
      value += (byte & 0x7f) * factor
      if (byte < 0x80) {
        return value
      }
    }
  }

  pass (bytes: number): void {
    this.#at += bytes
  }

  /** a length, and that many bytes */
  text (): void {
    this.pass(this.varint())
  }

  block (): Block {
    return { at: this.varint(), bytes: this.varint() }
  }
}
