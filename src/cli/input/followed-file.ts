/**
 * Reads a growing log file in whole lines, across rotations. A position is recognized by the bytes before it, so that
 * it is found again after the file was renamed, or copied and truncated, also while no process read it.
 * Libraries that tail a file can't resume across a rotation that happened while they weren't running.
 */
import { createHash } from 'node:crypto'
import { open, readdir, stat } from 'node:fs/promises'
import { basename, dirname, extname, join } from 'node:path'
import type { FileHandle } from 'node:fs/promises'
import type { Clock } from '../../base/clock.js'

const LOOK_EVERY_MS = 1_000
const CHUNK_BYTES = 1024 * 1024
/** so many bytes before a position identify it */
const FINGERPRINT_BYTES = 1024
/** A program may still write to a rotated file for a moment after it has opened the new one. */
const SETTLED_AFTER_MS = 5_000

/** How far a file was read. */
export interface FilePosition {
  /** bytes of the file that were read, all of them whole lines */
  readonly offset: number
  /** SHA-256 of the last 1,024 of these bytes, or of all if there are fewer, as hex digits */
  readonly fingerprint: string
  readonly inode: number
  /** when the file was last written before it was read, in ms since 1970 */
  readonly modifiedMs: number
}

export interface LinesRead {
  readonly lines: readonly Uint8Array[]
  /** position after these lines */
  readonly position: FilePosition
}

export interface FollowedFileOptions {
  readonly path: string
  /** lines with more bytes are left out, and reported by `onNote` */
  readonly lineBytesMax: number
  readonly signal: AbortSignal
  readonly clock: Clock
  /** called with messages for operators, for example about lines that are lost */
  readonly onNote: (text: string) => void
}

/** What is read next. It stays open, so that all of it can be read even if it is deleted or compressed meanwhile. */
interface OpenFile {
  readonly path: string
  readonly handle: FileHandle
  offset: number
  fingerprint: string
  /** true if `offset` is within a line that is too long */
  isLeavingOut: boolean
}

/**
 * Yields the lines of a file from a position on, or from its start, until the signal aborts. Waits for a file that
 * doesn't exist yet. The last line of a rotated file may lack its line feed.
 */
export async function* followFile (
  options: FollowedFileOptions,
  from?: FilePosition
): AsyncGenerator<LinesRead, void, undefined> {
  const { path, signal, clock, onNote } = options
  const findAgain = async (position: FilePosition): Promise<OpenFile | undefined> => {
    const found = await findPosition(path, position)
    if (found == null) {
      onNote(
        `could not find the lines after byte ${position.offset} of ${path}: the file was truncated, or rotated and then deleted or compressed. Continuing with the next file`
      )
    }
    return found ?? await openFile(await nextFile(path, { modifiedMs: position.modifiedMs }))
  }
  let file = from == null ? undefined : await findAgain(from)

  try {
    while (!signal.aborted) {
      file ??= await openFile(path)
      if (file == null) {
        await clock.delay(LOOK_EVERY_MS, signal)
        continue
      }

      const { found, whole, unfinished, isReplaced, isEnd } = await readLines(file, options)
      if (isReplaced) {
        await file.handle.close()
        file = await findAgain({ offset: file.offset, fingerprint: file.fingerprint, ...found })
        continue
      }
      if (whole != null) {
        yield whole
      }
      if (!isEnd) {
        continue
      }

      const next = await nextFile(path, found)
      if (next != null && clock.nowMicros() / 1000 - found.modifiedMs > SETTLED_AFTER_MS) {
        if (unfinished != null) {
          yield unfinished
        }
        await file.handle.close()
        file = await openFile(next)
      } else {
        await clock.delay(LOOK_EVERY_MS, signal)
      }
    }
  } finally {
    await file?.handle.close()
  }
}

interface ReadResult {
  readonly found: Pick<FilePosition, 'inode' | 'modifiedMs'>
  /** the bytes before the offset are no longer those that were read */
  readonly isReplaced: boolean
  /** nothing follows for now */
  readonly isEnd: boolean
  readonly whole?: LinesRead
  /** the last line, if it has no line feed yet */
  readonly unfinished?: LinesRead
}

async function readLines (file: OpenFile, { lineBytesMax, onNote }: FollowedFileOptions): Promise<ReadResult> {
  const { handle, offset } = file
  const { ino: inode, mtimeMs: modifiedMs, size } = await handle.stat()
  const found = { inode, modifiedMs }
  const start = Math.max(0, offset - FINGERPRINT_BYTES)
  const bytes = await readAt(
    handle,
    start,
    Math.min(size - start, FINGERPRINT_BYTES + Math.max(CHUNK_BYTES, lineBytesMax + 1))
  )
  const fingerprintAt = (end: number): string => hashOf(bytes.subarray(Math.max(0, end - FINGERPRINT_BYTES), end))
  const positionAt = (end: number): FilePosition => ({ offset: start + end, fingerprint: fingerprintAt(end), ...found })
  let from = offset - start
  if (bytes.length < from || fingerprintAt(from) !== file.fingerprint) {
    return { found, isReplaced: true, isEnd: false }
  }

  const lines: Uint8Array[] = []
  let whole: LinesRead | undefined
  const take = (to: number): void => {
    if (file.isLeavingOut) {
      return
    }
    if (to - from <= lineBytesMax) {
      lines.push(bytes.subarray(from, to))
    } else {
      onNote(
        `skipped the line at byte ${
          start + from
        } of ${file.path}: it has more than ${lineBytesMax} bytes, the maximum for a block of this stream`
      )
    }
  }
  for (let to = bytes.indexOf('\n', from); to !== -1; to = bytes.indexOf('\n', from)) {
    take(to)
    file.isLeavingOut = false
    from = to + 1
  }
  if (from > offset - start) {
    whole = { lines, position: positionAt(from) }
  }
  if (file.isLeavingOut || bytes.length - from > lineBytesMax) {
    take(bytes.length)
    file.isLeavingOut = true
    from = bytes.length
  }
  file.offset = start + from
  file.fingerprint = fingerprintAt(from)

  return {
    found,
    whole,
    isReplaced: false,
    isEnd: file.offset === offset,
    unfinished: from < bytes.length ? { lines: [bytes.subarray(from)], position: positionAt(bytes.length) } : undefined
  }
}

/** Returns fewer bytes at the end of the file. */
async function readAt (handle: FileHandle, start: number, length: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(Math.max(0, length))
  const { bytesRead } = await handle.read(buffer, 0, buffer.length, start)

  return buffer.subarray(0, bytesRead)
}

async function openFile (path: string | undefined): Promise<OpenFile | undefined> {
  const handle = path == null ? undefined : await unlessMissing(open(path))

  return handle == null
    ? undefined
    : { path: path!, handle, offset: 0, fingerprint: hashOf(new Uint8Array()), isLeavingOut: false }
}

/** Opens the file that has the bytes before the position: the same one under any name, or else a copy of it. */
async function findPosition (
  path: string,
  { offset, fingerprint, inode }: FilePosition
): Promise<OpenFile | undefined> {
  const candidates = [path, ...(await rotatedFiles(path)).map(file => file.path)]
  const files = await Promise.all(
    candidates.map(async path => ({ path, inode: (await unlessMissing(stat(path)))?.ino }))
  )
  files.sort((a, b) => Number(b.inode === inode) - Number(a.inode === inode))
  for (const { path } of files) {
    const file = await openFile(path)
    if (file != null) {
      const length = Math.min(offset, FINGERPRINT_BYTES)
      if (hashOf(await readAt(file.handle, offset - length, length)) === fingerprint) {
        return { ...file, offset, fingerprint }
      }
      await file.handle.close()
    }
  }

  return undefined
}

/** The file that was written after a rotated one, once it has content; undefined if the file given isn't rotated. */
async function nextFile (
  path: string,
  { inode, modifiedMs }: { readonly inode?: number, readonly modifiedMs: number }
): Promise<string | undefined> {
  const current = await unlessMissing(stat(path))
  if (current != null && current.ino === inode) {
    return undefined
  }
  const files = await rotatedFiles(path)
  // `worker-2.log` may belong to another program: it counts only if the file that was read has got such a name, too
  const own = files.find(file => file.inode === inode)
  const rotated = files.find(file =>
    file.size > 0 && file.inode !== inode && file.modifiedMs > modifiedMs &&
    (own == null ? !file.isAmbiguous : patternOf(file.path) === patternOf(own.path))
  )

  return rotated?.path ?? (current != null && current.size > 0 ? path : undefined)
}

/** Returns what the names of one kind of rotation have in common. */
function patternOf (path: string): string {
  return basename(path).replaceAll(/\d{4,}/g, 'D').replaceAll(/\d+/g, 'N')
}

interface RotatedFile {
  readonly path: string
  readonly inode: number
  readonly size: number
  readonly modifiedMs: number
  /** it has a number, not a date, in its stem, like the logs of several instances of a program */
  readonly isAmbiguous: boolean
}

/**
 * Rotated files that aren't compressed, the oldest first. They are named as the file, with a number or a date at the
 * end or before the extension: `app.log.1`, `app.log-20270131`, `app-2027-01-31.log`.
 */
async function rotatedFiles (path: string): Promise<RotatedFile[]> {
  const folder = dirname(path)
  const extension = extname(path)
  const stem = basename(path, extension)
  const names = (await unlessMissing(readdir(folder)) ?? []).flatMap(name => {
    const rest = name.startsWith(stem) ? name.slice(stem.length) : ''
    const isAtEnd = extension !== '' && rest.startsWith(extension)
    let mark = rest
    if (isAtEnd) {
      mark = rest.slice(extension.length)
    } else if (rest.endsWith(extension)) {
      mark = basename(rest, extension)
    }
    return /^[._-]\d[\d._T-]*$/.test(mark) ? [{ name, isAmbiguous: !isAtEnd && !/\d{4}.?\d\d.?\d\d/.test(mark) }] : []
  })
  const files = await Promise.all(names.map(async ({ name, isAmbiguous }) => {
    const found = await unlessMissing(stat(join(folder, name)))
    return found?.isFile() === true
      ? [{ path: join(folder, name), inode: found.ino, size: found.size, modifiedMs: found.mtimeMs, isAmbiguous }]
      : []
  }))

  return files.flat().sort((a, b) => a.modifiedMs - b.modifiedMs)
}

async function unlessMissing<T> (found: Promise<T>): Promise<T | undefined> {
  return await found.catch((err: NodeJS.ErrnoException) => {
    if (err.code !== 'ENOENT') {
      throw err
    }
    return undefined
  })
}

function hashOf (bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex')
}
