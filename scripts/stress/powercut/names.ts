/**
 * Which names of a folder a power cut may take back, and how: from the end backwards, as journals of file systems keep
 * their order.
 */
import { link, lstat, mkdir, rename, rmdir, unlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pathsOf } from './notes.js'
import type { Note, NoteKind } from './notes.js'

const CHANGES: readonly NoteKind[] = ['make', 'make folder', 'link', 'rename', 'remove', 'remove folder']
const FILE_SYNCS: readonly NoteKind[] = ['sync', 'sync pages']

/** All that was done to names, in order, with the inodes of what was made. */
export async function nameChanges (notes: readonly Note[], data: string): Promise<Note[]> {
  const changes: Note[] = []
  for (const note of notes) {
    if (CHANGES.includes(note.kind)) {
      changes.push({ ...note })
    } else if (note.kind === 'made') {
      changes.at(-1)!.inode = note.inode
    } else if (note.kind === 'failed') {
      changes.pop()
    }
  }
  const last = changes.at(-1)
  if (last != null && last.at === notes.at(-1)?.at && !await wasDone(last, data)) {
    changes.pop()
  }

  return changes
}

/**
 * What may be undone, the last first.
 *
 * With a journal's help a sync of a file or folder keeps all that was done to names before that file or folder was
 * changed last, whatever it was. Without, it keeps what was done in that folder, or that the file was made, and what
 * these stand on.
 */
export function undoable (changes: readonly Note[], notes: readonly Note[], hasJournal: boolean): Note[] {
  return hasJournal ? behindJournal(changes, notes) : notSynced(changes, notes)
}

function behindJournal (changes: readonly Note[], notes: readonly Note[]): Note[] {
  const inodes = new Map<number, number[]>()
  const folders = new Map<string, number[]>()
  for (const change of changes) {
    for (const folder of foldersOf(change)) {
      listOf(folders, folder).push(change.at)
    }
  }
  for (
    const { inode, at } of [...changes, ...notes.filter(({ kind }) => kind === 'size')].sort((a, b) => a.at - b.at)
  ) {
    listOf(inodes, inode).push(at)
  }

  let kept = -1
  for (const note of notes) {
    const changed = note.kind === 'sync folder'
      ? folders.get(folderOf(note))
      : FILE_SYNCS.includes(note.kind)
      ? inodes.get(note.inode)
      : undefined
    kept = Math.max(kept, changed?.findLast(at => at < note.first) ?? -1)
  }

  return changes.filter(({ at }) => at > kept).reverse()
}

function notSynced (changes: readonly Note[], notes: readonly Note[]): Note[] {
  const syncedFolders = new Map<string, number>()
  const syncedFiles = new Map<number, number>()
  for (const note of notes) {
    if (note.kind === 'sync folder') {
      syncedFolders.set(folderOf(note), Math.max(note.first, syncedFolders.get(folderOf(note)) ?? 0))
    } else if (FILE_SYNCS.includes(note.kind)) {
      syncedFiles.set(note.inode, Math.max(note.first, syncedFiles.get(note.inode) ?? 0))
    }
  }

  const undone: Note[] = []
  const needed = new Set<string>()
  for (const change of [...changes].reverse()) {
    const paths = pathsOf(change)
    const isSynced = foldersOf(change).every(folder => (syncedFolders.get(folder) ?? -1) > change.at) ||
      (change.kind === 'make' && (syncedFiles.get(change.inode) ?? -1) > change.at)
    if (isSynced || paths.some(path => needed.has(path))) {
      for (const path of paths) {
        for (let above = path; above !== '.'; above = dirname(above)) {
          needed.add(above)
        }
      }
    } else {
      undone.push(change)
    }
  }

  return undone
}

/** Undoes one change, the last that is still there. @param gone where files are that lost their names */
export async function undoName (change: Note, data: string, gone: string): Promise<void> {
  const [path, other] = pathsOf(change).map(name => join(data, name)) as [string, string]
  switch (change.kind) {
    case 'make':
    case 'link':
      await unlink(path)
      break
    case 'make folder':
      await rmdir(path)
      break
    case 'remove folder':
      await mkdir(path)
      break
    case 'remove':
      await link(join(gone, String(change.first)), path)
      break
    case 'rename':
      await rename(other, path)
      if (change.first !== 0) {
        await link(join(gone, String(change.first)), other)
      }
      break
    default:
      throw new Error(`${change.kind} is no change of names`)
  }
}

/** Whether the last thing that a process noted was done before it died. */
async function wasDone (change: Note, data: string): Promise<boolean> {
  const path = join(data, pathsOf(change)[0]!)
  const isThere = await lstat(path).then(() => true, () => false)

  return ['make', 'make folder', 'link'].includes(change.kind) ? isThere : !isThere
}

function listOf<Key> (map: Map<Key, number[]>, key: Key): number[] {
  const list = map.get(key) ?? []
  map.set(key, list)

  return list
}

function foldersOf (change: Note): string[] {
  return pathsOf(change).map(path => dirname(path))
}

/** The data directory itself is `.`, as `dirname` has it. */
function folderOf ({ more }: Note): string {
  return more.toString().replace(/\/$/, '') || '.'
}
