import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { InvalidFrameError } from '../../src/base/errors.js'
import { BlockKind, headersOf, parsePack, partsOf, seedOf, unpackFrames } from '../../src/chain/index.js'
import { framesIn } from '../../src/storage/segments/packed-format.js'

/** Returns `hashOfSegmentFile` of a stream's segments on a node with a number below `before`, by name. */
export async function dataFiles (data: string, stream: string, before: number): Promise<Map<string, string>> {
  const folder = join(data, 'streams', stream)
  const hashes = new Map<string, string>()

  for (const name of (await readdir(folder)).sort()) {
    if (isSegmentFile(name, before)) {
      hashes.set(name, await hashOfSegmentFile(join(folder, name)))
    }
  }

  return hashes
}

/** Returns true for the name of a data file or a packed file of a segment with a number below `before`. */
export function isSegmentFile (name: string, before: number): boolean {
  return /\.(?:data|packed)$/.test(name) && Number(name.split('-')[0]) < before
}

/** Returns the SHA-256 of a data file. Copies of a packed one differ, so that is of the data file that it replaces. */
export async function hashOfSegmentFile (path: string): Promise<string> {
  return hashOfSegment(path, await readFile(path))
}

/** Returns `hashOfSegmentFile` of a file that was read already. */
export function hashOfSegment (path: string, file: Buffer): string {
  return createHash('sha256').update(path.endsWith('.packed') ? asDataFile(file) : file).digest('hex')
}

/** Returns the data file that a packed file replaces; the file itself if it is damaged. */
function asDataFile (file: Buffer): Buffer {
  const pieces: Uint8Array[] = [file.subarray(0, file.readUInt32LE(8))]
  try {
    for (const part of partsOf(file.subarray(pieces[0]!.length))) {
      pieces.push(framesIn(part))
      if ([...headersOf(pieces.at(-1)!)].at(-1)!.kind === BlockKind.seal) {
        break
      }
    }
  } catch (err) {
    ignoreInvalid(err)
    return file
  }
  const length = pieces.reduce((sum, { length }) => sum + length, 0)

  return Buffer.concat(pieces, Math.ceil(length / 4096) * 4096)
}

/** Returns true if bytes contain a text, also in any pack among them: in its frames, or in its compressed seeds. */
export function contains (bytes: Buffer, text: string | Uint8Array): boolean {
  const wanted = Buffer.from(text)

  return [bytes, ...packsIn(bytes)].some(part => part.includes(wanted))
}

/** Returns the frames and the seeds of each pack among some bytes. */
export function packsIn (bytes: Buffer): Buffer[] {
  const packs = []
  for (let at = bytes.indexOf('CTNP'); at !== -1; at = bytes.indexOf('CTNP', at + 1)) {
    try {
      const frames = Buffer.from(unpackFrames(parsePack(bytes.subarray(at))))
      const seeds = [...headersOf(frames)].flatMap(frame => frame.kind === BlockKind.data ? seedOf(frame) : [])
      packs.push(Buffer.concat([frames, ...seeds]))
    } catch (err) {
      ignoreInvalid(err)
    }
  }

  return packs
}

function ignoreInvalid (err: unknown): void {
  if (!(err instanceof InvalidFrameError)) {
    throw err
  }
}

/** Returns the paths of all files below a directory that contain a text, also after unpacking. */
export async function filesWith (directory: string, text: string | Uint8Array): Promise<string[]> {
  const files = (await readdir(directory, { recursive: true, withFileTypes: true })).filter(entry => entry.isFile())
  const found: string[] = []
  for (const { parentPath, name } of files) {
    const path = join(parentPath, name)
    // a file may be removed meanwhile
    if (contains(await readFile(path).catch(() => Buffer.alloc(0)), text)) {
      found.push(path)
    }
  }

  return found
}
