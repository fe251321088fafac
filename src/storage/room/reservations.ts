/**
 * Disk space reserved for segments that don't exist yet: files in `reserved/`. Their names contain all their
 * properties, so that reservations survive the process and expire automatically.
 */
import { refusal } from '../disk/disk.js'
import { wholePages } from '../segments/segment-header.js'
import { writeNewSegment } from '../segments/segment-recovery.js'
import type { ReservationKey, StreamId } from '../../chain/index.js'
import type { Disk } from '../disk/disk.js'
import type { Held, Room } from './room.js'
import type { Reservation } from '../segment-store.js'

export const RESERVED_FOLDER = 'reserved'

interface Kept extends Held {
  readonly key: ReservationKey
  writtenBytes: number
  expiresAtMs: number
  path: string
  /** its file exists */
  isMade: boolean
  /** the last operation on its file, since they run one after another; never rejects */
  changing: Promise<void>
}

export class Reservations {
  readonly #kept = new Map<string, Kept>()

  constructor (readonly disk: Disk, readonly room: Room, readonly now: () => number) {}

  /** Finds the reservations of an earlier process, and removes other files. */
  async load (): Promise<void> {
    for (const entry of await this.disk.list(RESERVED_FOLDER)) {
      const path = `${RESERVED_FOLDER}/${entry.name}`
      const named = /^(b[a-z2-7]{52})\.(\d+)\.([0-9a-f]+)\.(\d+)$/.exec(entry.name)
      if (named == null) {
        await this.disk.remove(path)
        continue
      }
      const [, stream, number, nonce, expiresAtMs] = named as unknown as [string, StreamId, string, string, string]
      const kept: Kept = {
        key: { stream, number: Number(number), nonce },
        expiresAtMs: Number(expiresAtMs),
        path,
        bytes: entry.bytes,
        writtenBytes: entry.writtenBytes,
        isMade: true,
        changing: Promise.resolve()
      }
      this.#kept.set(nameOf(kept.key), kept)
      this.room.add(kept)
    }
    await this.sweep()
  }

  /** @throws {NoSpaceError | StorageError} */
  async reserve (reservation: Reservation): Promise<void> {
    await this.sweep()
    const { stream, number, nonce, capacity, expiresAtMs, comingBytes } = reservation
    const name = nameOf(reservation)
    const path = `${RESERVED_FOLDER}/${name}.${expiresAtMs}`
    const there = this.#kept.get(name)

    if (there != null) {
      if (expiresAtMs > there.expiresAtMs) {
        there.expiresAtMs = expiresAtMs
        await this.#change(there, async () => {
          await this.disk.rename(there.path, path)
          there.path = path
        })
      }
      return
    }

    // from a previous master, or for other settings: only one of them is ever used
    const before = this.#find(stream, number)
    const kept: Kept = {
      key: { stream, number, nonce },
      expiresAtMs,
      path,
      bytes: wholePages(capacity),
      writtenBytes: 0,
      isMade: false,
      changing: Promise.resolve()
    }
    this.room.promise(kept, { before, comingBytes })
    this.#kept.set(name, kept)
    try {
      if (before != null) {
        await this.#drop(before)
      }
      await this.#change(kept, async () => {
        await this.#make(kept)
      })
    } catch (err) {
      if (this.#kept.get(name) === kept) {
        this.#kept.delete(name)
      }
      this.room.release(kept)
      throw err
    }
  }

  async release (key: ReservationKey): Promise<void> {
    const kept = this.#kept.get(nameOf(key))
    if (kept != null) {
      await this.#drop(kept)
    }
  }

  /** Takes the reservation of this segment out, to become the segment's file. Its space remains reserved. */
  async take (stream: StreamId, number: number): Promise<{ readonly held: Held, readonly path: string } | undefined> {
    const kept = this.#find(stream, number)
    if (kept == null) {
      return undefined
    }

    this.#kept.delete(nameOf(kept.key))
    // a file that is renamed later would replace the new one
    await kept.changing

    return kept.isMade ? { held: kept, path: kept.path } : undefined
  }

  /** Removes expired reservations. */
  async sweep (): Promise<void> {
    const now = this.now()
    for (const kept of [...this.#kept.values()]) {
      if (kept.expiresAtMs <= now) {
        await this.#drop(kept)
      }
    }
  }

  #find (stream: StreamId, number: number): Kept | undefined {
    return [...this.#kept.values()].find(({ key }) => key.stream === stream && key.number === number)
  }

  async #make (kept: Kept): Promise<void> {
    const making = `${RESERVED_FOLDER}/making.${nameOf(kept.key)}`
    const file = await this.disk.open(making, 'make')
    try {
      kept.writtenBytes = await writeNewSegment(file, kept.bytes)
    } finally {
      await file.close()
    }
    await this.disk.rename(making, kept.path)
    kept.isMade = true
  }

  async #drop (kept: Kept): Promise<void> {
    this.#kept.delete(nameOf(kept.key))
    await this.#change(kept, async () => {
      await this.disk.remove(kept.path)
    })
    this.room.release(kept)
  }

  /** @throws {StorageError} */
  async #change (kept: Kept, call: () => Promise<void>): Promise<void> {
    const change = kept.changing.then(call)
    kept.changing = change.catch(() => {
      // the caller gets the error below
    })
    try {
      await change
    } catch (err) {
      throw refusal(kept.path, err)
    }
  }
}

function nameOf ({ stream, number, nonce }: ReservationKey): string {
  return `${stream}.${number}.${nonce}`
}
