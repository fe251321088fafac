/**
 * A node's data directory, of which it is known what was not synced: so it can lose that, as it would with the
 * machine's power.
 */
import { randomUUID } from 'node:crypto'
import { lstat, mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { missing, run } from '../nemesis/command.js'
import { undoContent } from './content.js'
import { nameChanges, undoable, undoName } from './names.js'
import { pathsOf, readNotes } from './notes.js'
import type { Dice } from '../nemesis/dice.js'
import type { Note } from './notes.js'

const COMPILER = 'cc'
const SOURCE = fileURLToPath(new URL('../../../../scripts/stress/powercut/unsynced.c', import.meta.url))

interface Entry {
  readonly inode: number
  /** of a file */
  readonly bytes?: number
}

export interface Undone {
  readonly pages: number
  readonly names: number
}

/** Why this can't be done here; undefined if it can. */
export async function whyNoPowercut (): Promise<string | undefined> {
  if (process.platform !== 'linux') {
    return `what isn't synced is known on Linux alone, and this is ${process.platform}`
  }

  return (await missing([COMPILER])).length > 0
    ? `there is no C compiler: no program called ${COMPILER} in PATH`
    : undefined
}

/** Builds what is preloaded, in this folder; resolves with its path. */
export async function buildLibrary (folder: string): Promise<string> {
  const library = join(folder, 'unsynced.so')
  await run(COMPILER, ['-shared', '-fPIC', '-O2', '-o', library, SOURCE, '-ldl', '-lpthread'])

  return library
}

export class UnsyncedFolder {
  readonly #library: string
  readonly #data: string
  readonly #notes: string
  readonly #lies: boolean
  #before = new Map<string, Entry>()

  /**
   * @param notes a folder of its own, on the same file system
   * @param lies the disk reports syncs that it hasn't done
   */
  constructor (library: string, data: string, notes: string, lies = false) {
    this.#lies = lies
    this.#library = library
    this.#data = data
    this.#notes = notes
  }

  /** The command prefix that starts the node's process. */
  get command (): string[] {
    return [
      'env',
      `LD_PRELOAD=${this.#library}`,
      `CATENARY_POWERCUT_DATA=${this.#data}`,
      `CATENARY_POWERCUT_NOTES=${this.#notes}`
    ]
  }

  /** Treats all existing data as synced, and starts a new boot of the machine. The node must not be running. */
  async begin (): Promise<void> {
    await rm(this.#notes, { recursive: true, force: true })
    await mkdir(join(this.#notes, 'gone'), { recursive: true })
    await writeFile(join(this.#notes, 'boot'), `${randomUUID()}\n`)
    this.#before = await entriesOf(this.#data)
  }

  /**
   * Undoes a random part of what wasn't synced, once the node is dead.
   *
   * @throws if the node changed what was not noted
   */
  async cut (dice: Dice): Promise<Undone> {
    const all = await readNotes(join(this.#notes, 'notes'))
    const notes = this.#lies ? all.filter(({ kind }) => !kind.startsWith('sync')) : all
    const changes = await nameChanges(notes, this.#data)
    this.#checkNoted(changes, notes, await entriesOf(this.#data))

    const names = undoable(changes, notes, dice.next() < 0.5)
    const undoneNames = names.slice(0, dice.below(names.length + 1))
    for (const change of undoneNames) {
      await undoName(change, this.#data, join(this.#notes, 'gone'))
    }

    const share = dice.next()
    const ofInode = new Map<number, Note[]>()
    for (const note of notes) {
      const own = ofInode.get(note.inode) ?? []
      own.push(note)
      ofInode.set(note.inode, own)
    }
    let pages = 0
    for (const [path, { inode, bytes }] of await entriesOf(this.#data)) {
      const own = ofInode.get(inode)
      if (bytes != null && own != null) {
        pages += await undoContent(join(this.#data, path), own, dice, share)
      }
    }
    await this.begin()

    return { pages, names: undoneNames.length }
  }

  /**
   * Checks that the earlier state and all noted changes give the present state. Otherwise the program changes files in
   * a way that isn't watched.
   */
  #checkNoted (changes: readonly Note[], notes: readonly Note[], now: ReadonlyMap<string, Entry>): void {
    const expected = new Map([...this.#before].map(([path, { inode }]) => [path, inode]))
    for (const change of changes) {
      const [path, other] = pathsOf(change) as [string, string]
      if (change.kind === 'remove' || change.kind === 'remove folder') {
        expected.delete(path)
      } else if (change.kind === 'rename') {
        expected.delete(path)
        expected.set(other, change.inode)
      } else {
        expected.set(path, change.inode)
      }
    }
    const sizes = new Map([...this.#before.values()].map(({ inode, bytes }) => [inode, bytes]))
    for (const { kind, inode, second } of notes) {
      if (kind === 'size') {
        sizes.set(inode, second)
      }
    }

    const isLast = (inode: number): boolean =>
      notes.findLast(({ kind }) => kind === 'page' || kind === 'cut page' || kind === 'size')?.inode === inode
    const odd = [
      ...[...expected.keys()].filter(path => !now.has(path)).map(path => `${path} is gone`),
      ...[...now.keys()].filter(path => !expected.has(path)).map(path => `${path} should not exist`),
      ...[...now].filter(([, { inode, bytes }]) => bytes != null && bytes !== (sizes.get(inode) ?? 0) && !isLast(inode))
        .map(([path, { inode, bytes }]) => `${path} has ${bytes} bytes, not ${sizes.get(inode) ?? 0}`)
    ]
    if (odd.length > 0) {
      throw new Error(`${this.#data} was changed in a way that isn't watched: ${odd.join(', ')}`)
    }
  }
}

async function entriesOf (folder: string): Promise<Map<string, Entry>> {
  const names = await readdir(folder, { recursive: true })
  const entries = await Promise.all(
    names.sort().map(async (name): Promise<[string, Entry]> => {
      const stats = await lstat(join(folder, name))
      return [name, { inode: stats.ino, bytes: stats.isFile() ? stats.size : undefined }]
    })
  )

  return new Map(entries)
}
