/**
 * Passes the small writes of one turn to an I/O thread together, whichever files they are for. Waking a thread for a
 * write, and being woken by it, costs several times as much as copying a few KiB into the page cache.
 */
import { allocatePooled } from '../../base/garbage.js'
import { addon } from '../../base/addon.js'
import { bytesOf } from './journal-batch.js'

/** larger writes gain nothing, because they have to be copied once more */
const WRITE_BYTES_MAX = 32 * 1024
/** one thread gets at most this many bytes at a time, so that the others share the work */
const CALL_BYTES_MAX = 1024 * 1024
/** precedes the data of each write: its descriptor (4 bytes), its length (4) and its position (8), little-endian */
const ROW_BYTES = 16

/** The addon's function. It sets the length in the row of each write that it has completed to 0. */
export type WriteMany = (rows: Uint8Array) => Promise<unknown>

const nativeWriteMany = (addon.fileSystem as { readonly writeMany: WriteMany } | undefined)?.writeMany ?? null

interface Write {
  readonly descriptor: number
  readonly pieces: readonly Uint8Array[]
  readonly bytes: number
  readonly at: number
  readonly end: (isWritten: boolean) => void
}

export class WriteCombiner {
  readonly #writeMany: WriteMany | null
  #waiting: Write[] = []
  readonly #running = new Set<Promise<void>>()

  /** @param writeMany - null: combine nothing */
  constructor (writeMany = nativeWriteMany) {
    this.#writeMany = writeMany
  }

  /**
   * Resolves with true once the system has all of these bytes. Otherwise the caller has to write them itself, and then
   * gets the system's error if there is one. The descriptor must stay open until then: see `settled`.
   */
  async write (descriptor: number, pieces: readonly Uint8Array[], at: number): Promise<boolean> {
    const bytes = bytesOf(pieces)
    if (this.#writeMany == null || bytes > WRITE_BYTES_MAX) {
      return false
    }

    return await new Promise(resolve => {
      if (this.#waiting.push({ descriptor, pieces, bytes, at, end: resolve }) === 1) {
        const running: Promise<void> = this.#run().finally(() => this.#running.delete(running))
        this.#running.add(running)
      }
    })
  }

  /** Resolves once no earlier write uses its descriptor any longer. */
  async settled (): Promise<void> {
    await Promise.all(this.#running)
  }

  async #run (): Promise<void> {
    await Promise.resolve() // the other writes of this turn follow meanwhile
    const writes = this.#waiting
    this.#waiting = []
    if (writes.length === 1) {
      writes[0]!.end(false)
      return
    }

    const calls = [{ writes: [] as Write[], bytes: 0 }]
    for (const write of writes) {
      if (calls.at(-1)!.bytes >= CALL_BYTES_MAX) {
        calls.push({ writes: [], bytes: 0 })
      }
      const call = calls.at(-1)!
      call.writes.push(write)
      call.bytes += ROW_BYTES + write.bytes
    }
    await Promise.all(calls.map(async ({ writes, bytes }) => {
      await this.#call(writes, allocatePooled(bytes))
    }))
  }

  async #call (writes: readonly Write[], rows: Buffer): Promise<void> {
    let to = 0
    for (const { descriptor, pieces, bytes, at } of writes) {
      rows.writeInt32LE(descriptor, to)
      rows.writeUInt32LE(bytes, to + 4)
      rows.writeUInt32LE(at % 2 ** 32, to + 8)
      rows.writeUInt32LE(Math.floor(at / 2 ** 32), to + 12)
      to += ROW_BYTES
      for (const piece of pieces) {
        rows.set(piece, to)
        to += piece.length
      }
    }
    await this.#writeMany!(rows)

    let row = 0
    for (const { bytes, end } of writes) {
      end(rows.readUInt32LE(row + 4) === 0)
      row += ROW_BYTES + bytes
    }
  }
}
