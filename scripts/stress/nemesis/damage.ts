/** What befalls a node's data directory. */
import { open, readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { orIfMissing } from '../../../src/storage/disk/disk.js'
import { STATE_FOLDER } from '../../../src/storage/file-storage.js'
import type { Dice } from './dice.js'

const KEY_FILE = 'key'
const FLIPS_MAX = 3
/** the end of a file that may be damaged: a few small frames */
const TAIL_BYTES = 768
const SECTOR_BYTES = 512

/** Deletes all that is in a data directory but the node's key. The node must not run. */
export async function wipe (folder: string): Promise<void> {
  for (const name of await readdir(folder)) {
    if (name !== KEY_FILE) {
      await rm(join(folder, name), { recursive: true })
    }
  }
}

/** Flips some bits of the data file of a sealed segment, if there is one, whether the node runs or not. */
export async function flipBitsOfSegment (folder: string, dice: Dice): Promise<void> {
  await flipBits(await sealedFiles(join(folder, 'streams')), dice)
}

/** Flips some bits of one of the tables of the node's database, if there is one. The node must not run. */
export async function flipBitsOfDatabase (folder: string, dice: Dice): Promise<void> {
  const state = join(folder, STATE_FOLDER)
  await flipBits(
    (await readdir(state)).filter(name => name.endsWith('.ldb')).sort().map(name => join(state, name)),
    dice
  )
}

/** Flips a bit or zeroes a sector in the last frames of a stream's newest segment. The node must not run. */
export async function damageTail (folder: string, stream: string, dice: Dice): Promise<void> {
  const segments = join(folder, 'streams', stream)
  const path = join(segments, (await readdir(segments)).filter(name => name.endsWith('.data')).sort().at(-1)!)
  const bytes = await readFile(path)
  // the rest of an open segment's file is zeros
  const at = Math.max(0, bytes.findLastIndex(byte => byte !== 0) - dice.below(TAIL_BYTES))
  const file = await open(path, 'r+')
  try {
    if (dice.next() < 0.5) {
      await file.write(Buffer.of(bytes[at]! ^ 1 << dice.below(8)), 0, 1, at)
    } else {
      await file.write(Buffer.alloc(SECTOR_BYTES), 0, SECTOR_BYTES, at - at % SECTOR_BYTES)
    }
  } finally {
    await file.close()
  }
}

async function flipBits (files: readonly string[], dice: Dice): Promise<void> {
  if (files.length === 0) {
    return
  }

  const path = dice.pick(files)
  // a running node may have deleted it, after a trim or a compaction
  const file = await open(path, 'r+').catch(orIfMissing(undefined))
  if (file == null) {
    return
  }
  try {
    const { size } = await file.stat()
    for (let flips = 1 + dice.below(FLIPS_MAX); flips > 0; flips--) {
      const at = dice.below(size)
      const byte = Buffer.alloc(1)
      await file.read(byte, 0, 1, at)
      byte[0]! ^= 1 << dice.below(8)
      await file.write(byte, 0, 1, at)
    }
    await file.sync()
  } finally {
    await file.close()
  }
}

/** Returns true for a packed file, and for a data file with an index: both are made when a segment is sealed. */
export function isSealedFile (name: string, all: ReadonlySet<string>): boolean {
  return name.endsWith('.packed') || (name.endsWith('.data') && all.has(name.replace(/data$/, 'index')))
}

async function sealedFiles (folder: string): Promise<string[]> {
  const names = (await readdir(folder, { recursive: true })).sort()
  const all = new Set(names)

  return names.filter(name => isSealedFile(name, all)).map(name => join(folder, name))
}
