/** What `unsynced.c` notes of a node: 32 bytes and what belongs to them, little-endian, one entry after the other. */
import { readFile } from 'node:fs/promises'

const HEADER_BYTES = 32
const KINDS = [
  /** a page of a file as it was before something was written to it; no bytes are zeros */
  'page',
  /** the same, before the file was cut */
  'cut page',
  /** a file's size, before and after */
  'size',
  /** a file was synced: all that was done to it before the sync began is on disk */
  'sync',
  /** the same for a part of a file */
  'sync pages',
  /** the same for a folder's names */
  'sync folder',
  'make',
  /** the inode of what was made last */
  'made',
  'make folder',
  'link',
  'rename',
  'remove',
  'remove folder',
  /** the name before this one was not changed */
  'failed'
] as const

export type NoteKind = typeof KINDS[number]

export interface Note {
  readonly kind: NoteKind
  /** where it stands: what is done later has a larger one */
  readonly at: number
  inode: number
  /**
   * `page`: where it begins. `size`: before. Syncs: where the notes ended when it began. `rename`, `remove`: number of
   * what had the name, 0 if nothing had
   */
  readonly first: number
  /** `size`: after */
  readonly second: number
  readonly more: Buffer
}

/** Reads all notes. The last one may describe an operation that wasn't executed. */
export async function readNotes (file: string): Promise<Note[]> {
  const bytes = await readFile(file)
  const notes: Note[] = []

  for (let at = 0; at + HEADER_BYTES <= bytes.length;) {
    const next = at + HEADER_BYTES + bytes.readUInt32LE(at + 4)
    const kind = KINDS[bytes.readUInt32LE(at) - 1]
    if (kind == null) {
      throw new Error(`${file} has a note of an unknown kind at ${at}`)
    }
    if (next > bytes.length) {
      // of a process that died while it wrote it, and so did nothing of it
      break
    }
    notes.push({
      kind,
      at,
      inode: number(bytes, at + 8),
      first: number(bytes, at + 16),
      second: number(bytes, at + 24),
      more: bytes.subarray(at + HEADER_BYTES, next)
    })
    at = next
  }

  return notes
}

/** The paths in a note about names, as many as the kind has. */
export function pathsOf ({ more }: Note): string[] {
  return more.toString().split('\0').filter(path => path !== '')
}

function number (bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at))
}
