/** What a power cut may leave of a file: each page as it was at any time since it was last synced. */
import { open } from 'node:fs/promises'
import type { Dice } from '../nemesis/dice.js'
import type { Note } from './notes.js'

const PAGE_BYTES = 4096
const ZEROS = Buffer.alloc(PAGE_BYTES)

/**
 * Undoes a part of what was done to a file and not synced. Its size goes back alone, too.
 *
 * @param notes those of its inode, in order
 * @param share how much is undone, from 0 to 1
 * @returns how many pages are not as they were
 */
export async function undoContent (path: string, notes: readonly Note[], dice: Dice, share: number): Promise<number> {
  const wholeSync = Math.max(-1, ...notes.filter(({ kind }) => kind === 'sync').map(({ first }) => first))
  const partSyncs = notes.filter(({ kind }) => kind === 'sync pages').map(({ first, more }) => ({
    first,
    from: number(more, 0),
    to: number(more, 8)
  }))
  // a sync of a part keeps the size, too: it must be possible to read that part
  const sizeSync = Math.max(wholeSync, ...partSyncs.map(({ first }) => first))
  const sizes = notes.filter(({ kind, at }) => kind === 'size' && at >= sizeSync)
  const cuts = sizes.filter(({ first, second }) => second < first)
  const undoneCut = cuts.find(() => dice.next() < share)

  const pages = new Map<number, Buffer>()
  const restore = ({ first, more }: Note): void => {
    pages.set(first, more.length === 0 ? ZEROS : more)
  }
  let size: number | undefined
  let left = notes
  if (undoneCut != null) {
    // truncated and rewritten data is elsewhere on the disk: losing the truncation loses all later data
    notes.filter(({ kind, at }) => at > undoneCut.at && (kind === 'page' || kind === 'cut page')).reverse().forEach(
      restore
    )
    size = undoneCut.first
    left = notes.filter(({ at }) => at < undoneCut.at)
  }

  const lastCut = left.findLast(({ kind, first, second }) => kind === 'size' && second < first)
  const versions = new Map<number, Note[]>()
  for (const note of left) {
    const synced = Math.max(
      wholeSync,
      ...partSyncs.filter(({ from, to }) => note.first >= from && note.first < to).map(({ first }) => first)
    )
    const isCutOff = lastCut != null && note.at < lastCut.at && note.first + PAGE_BYTES > lastCut.second
    if (note.kind === 'page' && note.at >= synced && !isCutOff) {
      versions.set(note.first, [...versions.get(note.first) ?? [], note])
    }
  }
  for (const list of versions.values()) {
    if (dice.next() < share) {
      restore(dice.pick(list))
    }
  }
  const grown = sizes.filter(({ at, first, second }) =>
    second > first && at > (lastCut?.at ?? -1) && at < (undoneCut?.at ?? Infinity)
  )
  if (grown.length > 0 && dice.next() < share) {
    size = dice.pick(grown).first
  }

  return await write(path, pages, size)
}

async function write (path: string, pages: ReadonlyMap<number, Buffer>, size: number | undefined): Promise<number> {
  const file = await open(path, 'r+')
  try {
    const before = (await file.stat()).size
    const end = size ?? before
    let changed = Math.ceil(Math.max(0, before - end) / PAGE_BYTES)
    await file.truncate(end)
    for (const [at, bytes] of pages) {
      const page = bytes.subarray(0, Math.max(0, end - at))
      const there = Buffer.alloc(page.length)
      await file.read(there, 0, there.length, at)
      if (!there.equals(page)) {
        await file.write(page, 0, page.length, at)
        changed++
      }
    }

    return changed
  } finally {
    await file.close()
  }
}

function number (bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at))
}
