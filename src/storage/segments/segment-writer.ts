/**
 * Stages frames for one data file and writes them to the disk, in groups.
 *
 * Invariants:
 * - One group is written at a time, in the order of staging.
 * - One datasync runs at a time. It covers what was written before it began, and writes continue during it.
 * - `sync` resolves only after a datasync, or after a write that is itself durable.
 * - The bytes after the file's last frame are zero: they were never written, or a cut (truncation) zeroed them before
 *   anything else is written there.
 * - After a failure, nothing is written or synced again.
 */
import { ClosedError } from '../../base/errors.js'
import { failure, zeroPieces } from '../disk/disk.js'
import { FileRoom } from './file-room.js'
import type { Frame, Height } from '../../chain/index.js'
import type { DiskFile } from '../disk/disk.js'
import type { OpenWriters } from './open-writers.js'
import type { SegmentContext } from './segment-context.js'
import type { SegmentFiles } from './segment-files.js'
import type { SegmentHeader } from '../segment-store.js'
import type { LogEnd } from './segment-walk.js'
import type { SyncWatch } from './sync-watch.js'
import type { ByteRange, SegmentTail } from './tail-cache.js'

/** how many bytes of the newest written frames can stay in memory, for readers at the tail */
export const NEWEST_BYTES = 8 * 1024
/**
 * how much older than the last written frame these frames may be, in µs. A small frame keeps the whole buffer alive
 * that it shares with other requests, so the frames of a slow writer would otherwise keep megabytes.
 */
const NEWEST_MICROS = 100_000

type Waiting = PromiseWithResolvers<void>

/** Frames that are written together, and the callers that wait for that, or for the datasync after it. */
class Group {
  written?: Waiting
  synced?: Waiting

  reject (err: Error): void {
    this.written?.reject(err)
    this.synced?.reject(err)
  }
}

export interface SegmentWriterOptions {
  readonly file: DiskFile
  /** Opens the file again after `suspend`. */
  reopen(): Promise<DiskFile>
  readonly openWriters: OpenWriters
  readonly room: FileRoom
  /** takes large durable writes, and keeps them in memory after they are written */
  readonly tail: SegmentTail
  readonly syncs: Pick<SyncWatch, 'synced'>
  /** offset and height of the next frame; everything before is durable, everything after is zero */
  readonly offset: number
  readonly end: Height
  /** true with durability `interval`: never use `writeDurably`, because later writes would wait for the disk too */
  readonly lazy: boolean
  /** Called before a cut is written. Resolves once it is durably recorded that the log may end at `height`. */
  beforeCut(height: Height): Promise<void>
  /** the file's full length in bytes */
  readonly fileBytes: number
  /** Called before the file is shrunk to this length, and after it was extended to it. */
  onLength(bytes: number): void
}

export class SegmentWriter {
  readonly #options: SegmentWriterOptions
  #file: DiskFile
  readonly #room: FileRoom
  #staged: Frame[] = []
  /** frames being written, and before them written ones that are kept until the datasync that covers them has ended */
  #inFlight: Frame[] = []
  /** how many of `#inFlight` are written */
  #writtenFrames = 0
  /** how many of the written frames only stay for readers */
  #keptFrames = 0
  #keptBytesMax = 0
  /** where the staged frames will begin: after what is written or being written */
  #takenEnd: number
  /** height after everything staged */
  #end: Height
  #durableEnd: Height
  /** height up to which the file will be written after the current group. A cut lowers this and the next two */
  #flightEnd: Height
  /** height up to which it is written */
  #writtenEnd: Height
  /** height up to which the running datasync will make it durable */
  #syncEnd: Height
  #zeroFrom = Infinity
  #zeroTo = 0
  #cutHeight = Infinity
  /** something was written since the last datasync began */
  #unsynced = false
  #next: Group | undefined
  #running: Group | undefined
  #loop: Promise<void> | undefined
  /** the callers that wait for the next datasync, and for the running one */
  #nextSync: Waiting[] = []
  #runningSync: Waiting[] = []
  #syncLoop: Promise<void> | undefined
  /** the file is shorter than its full length, or is about to be */
  #isShrunk = false
  /** the file is closed until its next use, or is about to be */
  #isSuspended = false
  #isFileOpen = true
  /** the resizing, closing or reopening of the file that is in progress; never rejects */
  #changing: Promise<void> | undefined
  #failure: Error | undefined
  #closed: ClosedError | undefined

  constructor (options: SegmentWriterOptions) {
    const { file, room, offset, end } = options
    this.#options = options
    this.#file = file
    this.#room = room
    this.#takenEnd = offset
    this.#end = end
    this.#durableEnd = end
    this.#flightEnd = end
    this.#writtenEnd = end
    this.#syncEnd = end
    options.openWriters.add(this)
  }

  /** height below which the present log is on disk */
  get durableEnd (): Height {
    return this.#durableEnd
  }

  /** height below which everything is read from the file */
  get writtenEnd (): Height {
    return (this.#inFlight[0] ?? this.#staged[0])?.height ?? this.#end
  }

  /** number of frames at the log's end that are read from memory */
  get inMemory (): number {
    return this.#inFlight.length + this.#staged.length
  }

  /** how many of these frames can't be read from the file yet */
  get unwritten (): number {
    return this.inMemory - this.#keptFrames
  }

  /** Sets whether the newest small frames stay in memory after they are written. */
  keepNewest (isWanted: boolean): void {
    this.#keptBytesMax = isWanted ? NEWEST_BYTES : 0
    if (!isWanted && this.#keptFrames > 0) {
      this.#release(this.#keptFrames)
    }
  }

  /** Returns one of the frames in memory, counted from 0. */
  frame (index: number): Frame {
    return (index < this.#inFlight.length
      ? this.#inFlight[index]
      : this.#staged[index - this.#inFlight.length]) as Frame
  }

  append (frame: Frame): void {
    this.#staged.push(frame)
    this.#end = frame.end
  }

  /** Removes the last `frames` frames: the log then ends at this height and offset. */
  cut (frames: number, height: Height, offset: number): void {
    const unstaged = Math.min(frames, this.#staged.length)
    this.#staged.length -= unstaged
    if (frames > unstaged) {
      const kept = Math.max(0, this.#inFlight.length - (frames - unstaged))
      this.#inFlight = this.#inFlight.slice(0, kept)
      this.#writtenFrames = Math.min(this.#writtenFrames, kept)
      this.#keptFrames = Math.min(this.#keptFrames, kept)
      this.#zeroFrom = Math.min(this.#zeroFrom, offset)
      this.#zeroTo = Math.max(this.#zeroTo, this.#takenEnd)
      this.#cutHeight = Math.min(this.#cutHeight, height)
      this.#takenEnd = offset
      this.#options.tail.drop()
    }
    this.#end = height
    this.#durableEnd = Math.min(this.#durableEnd, height)
    this.#flightEnd = Math.min(this.#flightEnd, height)
    this.#writtenEnd = Math.min(this.#writtenEnd, height)
    this.#syncEnd = Math.min(this.#syncEnd, height)
  }

  /** @throws {StorageError} if what is staged now, or anything before it, may not be on disk */
  async sync (): Promise<void> {
    this.#check()
    const group = this.#lastUnwritten()
    if (group != null) {
      group.synced ??= Promise.withResolvers()
      await group.synced.promise
    } else if (this.#unsynced) {
      const waiting: Waiting = Promise.withResolvers()
      this.#resolveSynced(waiting)
      await waiting.promise
    } else {
      await this.#runningSync[0]?.promise
    }
  }

  /**
   * Passes what is staged to the operating system: it then survives this process, but not the machine. @throws
   * {StorageError}
   */
  async write (): Promise<void> {
    this.#check()
    const group = this.#lastUnwritten()
    if (group != null) {
      group.written ??= Promise.withResolvers()
      await group.written.promise
    }
  }

  /** Waits for writes in progress; frames that are only staged are lost. */
  async close (): Promise<void> {
    this.#closed ??= new ClosedError(`${this.#file.path} is closed`)
    this.#options.openWriters.markBusy(this)
    this.#next?.reject(this.#closed)
    this.#next = undefined
    await this.#loop
    await this.#syncLoop
    await this.#changing
    await this.#room.close()
    await this.#closeFile()
  }

  /** Closes the file until its next use. Only `OpenWriters` calls this, while the writer is idle. */
  suspend (): void {
    this.#isSuspended = true
    this.#change(async () => {
      try {
        await this.#room.settled()
        // Writes may only be durable in the journal. A descriptor that is opened later might not report their failure.
        await this.#file.datasync()
      } finally {
        await this.#closeFile()
      }
    }).catch(() => {/* The next call gets the error. */})
  }

  /** Opens the file again if it is suspended. The file can be used once `#changing` has settled without a failure. */
  #resume (): void {
    const { openWriters } = this.#options
    openWriters.markBusy(this)
    if (this.#isSuspended) {
      this.#isSuspended = false
      this.#change(async () => {
        this.#checkFailure()
        await openWriters.admit(this)
        this.#file = await this.#options.reopen()
        this.#isFileOpen = true
      }).catch(() => {/* The caller checks for a failure. */})
    }
  }

  /** Allows the file to be suspended if all writes are complete and synced. */
  #reportIfIdle (): void {
    const isWorking = this.#loop != null || this.#syncLoop != null || this.#changing != null || this.#unsynced
    if (!isWorking && !this.#isSuspended && this.#closed == null && this.#failure == null) {
      this.#options.openWriters.markIdle(this)
    }
  }

  async #closeFile (): Promise<void> {
    try {
      if (this.#isFileOpen) {
        this.#isFileOpen = false
        await this.#file.close()
      }
    } finally {
      this.#options.openWriters.remove(this)
    }
  }

  /** Truncates the file to whole pages after its last frame. Everything staged must have been synced. */
  async trim (bytes: number): Promise<void> {
    await this.#resize(async () => {
      await this.#room.close()
      await this.#file.truncate(bytes)
      await this.#file.sync()
    })
  }

  /** Truncates the file to its written part, unless a write is in progress. @throws {StorageError} */
  async shrink (): Promise<void> {
    if (!this.#isShrunk && this.#loop == null && this.#failure == null) {
      this.#isShrunk = true
      await this.#resize(async () => {
        const bytes = await this.#room.settled()
        this.#options.onLength(bytes)
        await this.#file.truncate(bytes)
      })
    }
  }

  /** Gives the file its full length again after `shrink`. @throws {StorageError} */
  async extend (): Promise<void> {
    if (this.#isShrunk) {
      this.#isShrunk = false
      await this.#resize(async () => {
        await this.#file.truncate(this.#options.fileBytes)
        this.#options.onLength(this.#options.fileBytes)
      })
    }
  }

  /** Changes the file's length, once the file is open. */
  async #resize (resize: () => Promise<void>): Promise<void> {
    this.#resume()
    await this.#change(async () => {
      this.#checkFailure()
      await resize()
    })
  }

  /** Changes the file after the previous change. */
  async #change (change: () => Promise<void>): Promise<void> {
    const changing: Promise<void> = (this.#changing ?? Promise.resolve()).then(change).catch((err: unknown) => {
      this.#fail(err)
    }).finally(() => {
      if (this.#changing === changing) {
        this.#changing = undefined
        this.#reportIfIdle()
      }
    })
    this.#changing = changing
    await changing
    this.#checkFailure()
  }

  /** Returns the last group that isn't written, which includes what is staged now, if anything is. */
  #lastUnwritten (): Group | undefined {
    return this.#next ?? (this.#staged.length > 0 || this.#zeroTo > 0 ? this.#begin() : this.#running)
  }

  #begin (): Group {
    this.#next = new Group()
    this.#loop ??= this.#run()

    return this.#next
  }

  async #run (): Promise<void> {
    // includes frames that are appended and synced in this same turn in the group
    await Promise.resolve()
    while (this.#next != null) {
      const group = this.#next
      this.#running = group
      this.#next = undefined
      try {
        await this.#writeGroup(group)
      } catch (err) {
        const reason = this.#fail(err)
        this.#running = undefined
        group.reject(reason)
        this.#takeNext()?.reject(reason)
      }
    }
    this.#loop = undefined
    this.#reportIfIdle()
  }

  #takeNext (): Group | undefined {
    const next = this.#next
    this.#next = undefined

    return next
  }

  async #writeGroup (group: Group): Promise<void> {
    this.#checkFailure()
    const frames = this.#staged
    const from = this.#takenEnd
    const zeroFrom = this.#zeroFrom
    const zeroTo = this.#zeroTo
    const cutHeight = this.#cutHeight
    const pieces: Uint8Array[] = []
    let to = from
    for (const frame of frames) {
      pieces.push(frame.bytes)
      to += frame.length
    }
    this.#staged = []
    this.#inFlight = this.#inFlight.length === 0 ? frames : this.#inFlight.concat(frames)
    this.#takenEnd = to
    this.#flightEnd = this.#end
    this.#zeroFrom = Infinity
    this.#zeroTo = 0
    this.#cutHeight = Infinity

    this.#resume()
    if (this.#isShrunk || this.#changing != null) {
      await this.extend()
      await this.#changing
      this.#checkFailure()
    }
    if (zeroTo > 0) {
      await this.#options.beforeCut(cutHeight)
      await this.#file.write(zeroPieces(zeroTo - zeroFrom), zeroFrom)
    }
    // one durable write replaces write and datasync if no earlier write is unsynced
    const durably = !this.#options.lazy && group.synced != null && frames.length > 0 && zeroTo === 0 &&
      !this.#unsynced && this.#syncLoop == null
    if (durably && this.#file.isJournaled?.(to - from) === true && this.#room.isFree(to)) {
      await this.#file.writeDurably(pieces, from)
      this.#room.wroteWithoutZeros(to)
    } else if (!(durably && this.#options.tail.accepts(to - from) && await this.#writeDirect(pieces, { from, to }))) {
      await this.#writeCached(pieces, { from, to }, durably)
    }
    this.#checkFailure() // a datasync may have failed meanwhile

    this.#running = undefined
    this.#unsynced = !durably
    this.#writtenEnd = this.#flightEnd
    this.#writtenFrames = this.#inFlight.length
    group.written?.resolve()
    if (durably) {
      this.#becameDurable(this.#flightEnd)
      group.synced?.resolve()
    } else if (group.synced != null) {
      this.#resolveSynced(group.synced)
    } else if (this.#syncLoop == null) {
      this.#release()
    }
  }

  /** Writes durably past the page cache. Returns false if that isn't possible. */
  async #writeDirect (pieces: readonly Uint8Array[], range: ByteRange): Promise<boolean> {
    const { tail } = this.#options
    if (!await this.#room.beforeDirect(range.to) || !await tail.write(this.#file, pieces, range)) {
      return false
    }
    this.#room.wroteWithoutZeros(range.to)
    if (this.#zeroTo > 0) {
      tail.drop() // a cut has removed some of these frames meanwhile
    }

    return true
  }

  async #writeCached (pieces: readonly Uint8Array[], { from, to }: ByteRange, durably: boolean): Promise<void> {
    const zeros = await this.#room.behind(to)
    if (durably) {
      await this.#file.writeDurably(pieces.concat(zeros), from)
    } else if (pieces.length > 0) {
      await this.#file.write(pieces.concat(zeros), from)
    }
    this.#room.wrote(to)
  }

  /** Resolves `waiting` once a datasync that begins after this call is done. */
  #resolveSynced (waiting: Waiting): void {
    this.#nextSync.push(waiting)
    this.#syncLoop ??= this.#runSyncs()
  }

  async #runSyncs (): Promise<void> {
    while (this.#nextSync.length > 0) {
      this.#runningSync = this.#nextSync
      this.#nextSync = []
      this.#unsynced = false
      this.#syncEnd = this.#writtenEnd
      try {
        await this.#file.datasync()
        this.#becameDurable(this.#syncEnd)
        this.#runningSync.forEach(waiting => {
          waiting.resolve()
        })
      } catch (err) {
        const reason = this.#fail(err)
        const waiting = this.#runningSync.concat(this.#nextSync)
        this.#nextSync = []
        waiting.forEach(waiting => {
          waiting.reject(reason)
        })
      }
      this.#runningSync = []
    }
    this.#syncLoop = undefined
    this.#reportIfIdle()
  }

  #becameDurable (end: Height): void {
    this.#durableEnd = end
    this.#release()
    this.#options.syncs.synced()
  }

  /** Releases the first written frames, except those that stay for readers. From now on they are read from the file. */
  #release (frames = this.#writtenFrames): void {
    this.#keptFrames = this.#framesToKeep(frames)
    const released = frames - this.#keptFrames
    this.#inFlight = this.#inFlight.slice(released)
    this.#writtenFrames -= released
  }

  /** Returns how many of the first written frames stay for readers, counted from the last of them. */
  #framesToKeep (frames: number): number {
    let roomBytes = this.#keptBytesMax
    for (let kept = 0; kept < frames; kept++) {
      const frame = this.#inFlight[frames - 1 - kept]!
      roomBytes -= frame.length
      if (roomBytes < 0 || this.#inFlight[frames - 1]!.timestamp - frame.timestamp > NEWEST_MICROS) {
        return kept
      }
    }

    return frames
  }

  #check (): void {
    this.#checkFailure()
    if (this.#closed != null) {
      throw this.#closed
    }
  }

  #checkFailure (): void {
    if (this.#failure != null) {
      throw this.#failure
    }
  }

  #fail (err: unknown): Error {
    this.#failure ??= failure(this.#file.path, err)

    return this.#failure
  }
}

/** Creates the writer of a segment whose log ends at the given offset and height. */
export function writerOf (
  context: SegmentContext,
  files: SegmentFiles,
  { segment, descriptor }: SegmentHeader,
  { file, tail, onLength }: Pick<SegmentWriterOptions, 'file' | 'tail' | 'onLength'>,
  { offset, end }: LogEnd
): SegmentWriter {
  const lazy = descriptor.settings.durability === 'interval'
  const open = async (): Promise<DiskFile> => await context.disk.open(file.path, 'write')
  const room = new FileRoom({
    lazy,
    fileBytes: files.bytes,
    writtenBytes: files.writtenBytes,
    open,
    grew: writtenBytes => {
      files.resize({ writtenBytes })
    }
  })

  return new SegmentWriter({
    file,
    reopen: open,
    openWriters: context.openWriters,
    room,
    tail,
    syncs: context.syncs,
    offset,
    end,
    lazy,
    fileBytes: files.bytes,
    onLength,
    beforeCut: async height => {
      await context.lowerMark(segment, height)
    }
  })
}
