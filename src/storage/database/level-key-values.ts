/**
 * LevelDB with the guarantees that the node needs: complete or not opened at all, and usable again as soon as the disk
 * is.
 */
import { mkdir, open, readdir, readFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { ClosedError, DirectoryLockedError, invariant, StorageError, WrongDirectoryError } from '../../base/errors.js'
import { orIfMissing } from '../disk/disk.js'
import { makePrivate } from '../../base/files/private-mode.js'
import { checkTable, tablesOf } from './level-tables.js'
import { checked, counted, decodeTally, encodeTally, newTally, SeenTallies, withSum } from './tally.js'
import type { Change, KeyValues } from './key-values.js'
import type { Tally } from './tally.js'

interface Group {
  readonly changes: Change[]
  durable: boolean
  readonly done: Array<{ resolve: () => void, reject: (err: Error) => void }>
}

/** Keys that are read with one call, because passing a call to another thread costs more than reading a value. */
interface ReadGroup {
  readonly keys: string[]
  readonly values: Promise<Array<Uint8Array | undefined>>
}

export interface LevelOptions {
  /** create the database if it doesn't exist */
  readonly make: boolean
  /**
   * prefix of the keys that may be written without being durable, so that a power cut can lose some of them. They
   * aren't included in the tally. @default none
   */
  readonly loose?: string
  /**
   * false: nothing is read when it is opened. Damaged values are detected on reading, missing ones never @default true
   */
  readonly isCounted?: boolean
  /**
   * bytes of writes that become one table. Overwritten and deleted values stay on the disk until about six tables are
   * merged. @default 4 MiB
   */
  readonly writeBufferBytes?: number
}

/** accessible only to its owner */
const FOLDER_MODE = 0o700
/** a folder in LevelDB's own, with an empty database: LevelDB releases its lock while it is reopened */
const LOCK_FOLDER = 'held'
/** the files of writes that LevelDB hasn't moved into tables yet: it does that when it is opened */
const LOG_FILE = /^\d+\.log$/
/** logs and tables */
const FILE_WITH_VALUES = /^\d+\.(?:log|ldb)$/
/** sorts after all keys of a list */
const TALLY_KEY = '\u{10ffff}tally'
/** created to check for free space, and removed before anything else is written */
const ROOM_FILE = 'room'
const WRITE_BUFFER_BYTES = 4 * 1024 * 1024
/** most bytes and entries that LevelDB's thread hands over at a time */
const READ_BYTES = 512 * 1024
const READ_ENTRIES = 1000
/** LevelDB maps its open tables, of 2 MiB each, into memory. This is the least that it accepts, for 64 tables. */
const LEVEL_FILES_MAX = 74
const ROOM_PIECE_BYTES = 1024 * 1024

/**
 * LevelDB in a folder, which it locks. Writes that arrive while another is in progress are combined, with one fsync.
 *
 * LevelDB trusts its files without verifying their checksums, and ignores everything after a damaged record of its log.
 * So this class verifies every value that it returns, and checks the tally of all entries when it opens the database
 * (`tally.ts`).
 *
 * After a failed write, LevelDB must be closed and reopened before the next one. It keeps an error of its background
 * work until then, and may have left half a record in its log: the next opening would ignore everything after it. A
 * failed write may still turn out to have succeeded.
 */
export class LevelKeyValues implements KeyValues {
  #level: Level
  readonly #lock: Level
  #next: Group | undefined
  #loop: Promise<void> | undefined
  #nextReads: ReadGroup | undefined
  #lastReads = Promise.resolve()
  /** a write has failed since the database was opened */
  #failed = false
  #isDamaged = false
  #reopening: Promise<void> | undefined
  #closed = false
  #tally: Tally

  private constructor (
    readonly folder: string,
    readonly dataFolder: string,
    readonly options: LevelOptions,
    level: Level,
    lock: Level,
    tally: Tally
  ) {
    this.#level = level
    this.#lock = lock
    this.#tally = tally
  }

  /**
   * @param folder - location of the database
   * @param dataFolder - named in errors
   * @throws {DirectoryLockedError} if it is already open, in this process or another one
   * @throws {WrongDirectoryError} if it doesn't exist and `make` is false
   * @throws {StorageError} also if it is damaged
   */
  static async open (folder: string, dataFolder: string, options: LevelOptions): Promise<LevelKeyValues> {
    const { level, tally } = await openWhole(folder, dataFolder, options)
    try {
      const lock = await openLevel(join(folder, LOCK_FOLDER), dataFolder, { make: true })

      return new LevelKeyValues(folder, dataFolder, options, level, lock, tally)
    } catch (err) {
      await level.close()
      throw err
    }
  }

  async get (key: string): Promise<Uint8Array | undefined> {
    this.#nextReads ??= this.#newReadGroup()
    const { keys, values } = this.#nextReads
    const index = keys.length
    keys.push(key)

    // One unreadable table fails the whole group, so each key then gets a read of its own.
    const kept = await values.then(
      all => all[index],
      async () => await this.#read(async () => await this.#level.get(key))
    )

    return await this.#guarded(async () => kept == null ? undefined : checked(key, kept))
  }

  /** Without a tally, a damaged value is returned as an empty one, as in `list`. */
  getSync (key: string): Uint8Array | undefined {
    try {
      const kept = this.#level.getSync(key)
      return kept && this.#listed(key, kept)
    } catch (err) {
      if (this.options.isCounted === false && isDamage(err)) {
        return new Uint8Array(0)
      }
      throw refusal(this.folder, err)
    }
  }

  /** Plans a call to LevelDB after the one in progress. Until then, further keys can join it. */
  #newReadGroup (): ReadGroup {
    const keys: string[] = []
    const values = this.#lastReads.then(async () => {
      this.#nextReads = undefined
      return await this.#read(async () => await this.#level.getMany(keys))
    })
    this.#lastReads = values.then(() => {}, () => {/* The group's own callers get the error. */})

    return { keys, values }
  }

  async list (prefix: string, from = '', limit = Infinity): Promise<Array<[string, Uint8Array]>> {
    const range = { gte: from > prefix ? from : prefix, lt: `${prefix}\uffff`, limit: limit === Infinity ? -1 : limit }

    return await this.#read(async () =>
      (await this.#level.iterator({ ...range, highWaterMarkBytes: READ_BYTES }).all()).map((
        [key, kept]
      ) => [key, this.#listed(key, kept)])
    )
  }

  async write (changes: readonly Change[], durable: boolean): Promise<void> {
    this.#refuseIfClosed()
    invariant(
      durable || changes.every(([key]) => isLoose(key, this.options.loose)),
      () => `${this.folder}: a write of what must not be lost is not durable`
    )
    await new Promise<void>((resolve, reject) => {
      this.#next ??= { changes: [], durable: false, done: [] }
      const group = this.#next
      changes.forEach(change => group.changes.push(change)) // There may be more than a call can have arguments.
      group.durable ||= durable
      group.done.push({ resolve, reject })
      this.#loop ??= this.#run()
    })
  }

  async close (): Promise<void> {
    this.#closed = true
    await this.#loop
    await this.#lastReads
    await this.#reopening?.catch(() => {})
    await this.#level.close()
    await this.#lock.close()
  }

  async #run (): Promise<void> {
    await Promise.resolve()
    for (let group = this.#take(); group != null; group = this.#take()) {
      const { changes, durable, done } = group
      try {
        if (this.#failed) {
          await this.#reopened()
        }
        await this.#guarded(async () => {
          await this.#commit(changes, durable)
        })
        for (const { resolve } of done) {
          resolve()
        }
      } catch (err) {
        this.#failed = true
        // a damaged table that wasn't checked at opening would make all writes fail
        this.#isDamaged ||= this.options.isCounted === false && isDamage(err)
        for (const { reject } of done) {
          reject(err as Error)
        }
      }
    }
    this.#loop = undefined
  }

  async #commit (changes: readonly Change[], durable: boolean): Promise<void> {
    // only the last change of each key
    const operations = [...new Map(changes)].map(([key, value]): Operation =>
      value == null ? { type: 'del', key } : { type: 'put', key, value: withSum(key, value) }
    )
    const { isCounted = true, loose } = this.options
    const tallied = operations.filter(({ key }) => isCounted && !isLoose(key, loose))
    if (tallied.length === 0) {
      await this.#level.batch(operations, { sync: durable })
      return
    }

    const before = await this.#level.getMany(tallied.map(({ key }) => key))
    const kept = [...before, ...tallied.map(operation => operation.type === 'put' ? operation.value : undefined)]
    const { id, writes } = this.#tally
    const tally: Tally = {
      id,
      writes: writes + 1n,
      sums: kept.reduce((sums: bigint, value) => value == null ? sums : counted(sums, value), this.#tally.sums)
    }
    await this.#level.batch([...operations, { type: 'put', key: TALLY_KEY, value: encodeTally(tally) }], { sync: true })
    this.#tally = tally
  }

  /** Without a tally, a damaged value is listed as an empty one, so that the caller can remove it. */
  #listed (key: string, kept: Uint8Array): Uint8Array {
    try {
      return checked(key, kept)
    } catch (err) {
      if (this.options.isCounted === false) {
        return new Uint8Array(0)
      }
      throw err
    }
  }

  #take (): Group | undefined {
    const group = this.#next
    this.#next = undefined

    return group
  }

  /** Waits while the database is being reopened; reopens it if the last attempt left it closed. */
  async #read<T> (call: () => Promise<T>): Promise<T> {
    while (this.#level.status !== 'open') {
      this.#refuseIfClosed()
      await this.#reopened()
    }

    return await this.#guarded(call)
  }

  async #reopened (): Promise<void> {
    this.#reopening ??= this.#reopen().finally(() => {
      this.#reopening = undefined
    })
    await this.#reopening
  }

  async #reopen (): Promise<void> {
    await this.#guarded(async () => {
      if (this.#level.status === 'open') {
        // it can still be read until it is closed, which would be impossible if there were no space to reopen it
        await this.#tryRoom()
        // waits for reads in progress
        await this.#level.close()
      }
      if (this.#isDamaged) {
        await ClassicLevel.repair(this.folder)
        this.#isDamaged = false
      }
      ;({ level: this.#level, tally: this.#tally } = await openWhole(this.folder, this.dataFolder, {
        ...this.options,
        make: false
      }))
    })
    this.#failed = false
  }

  /** @throws if the disk has no space for what LevelDB writes when it opens */
  async #tryRoom (): Promise<void> {
    const logs = (await readdir(this.folder)).filter(name => LOG_FILE.test(name))
    const sizes = await Promise.all(logs.map(async name => (await stat(join(this.folder, name))).size))
    const path = join(this.folder, ROOM_FILE)
    const file = await open(path, 'w')
    try {
      await rm(path)
      const piece = new Uint8Array(ROOM_PIECE_BYTES)
      for (let left = sizes.reduce((sum, size) => sum + size, 0); left > 0; left -= ROOM_PIECE_BYTES) {
        await file.appendFile(piece.subarray(0, left))
      }
      await file.datasync()
    } finally {
      await file.close()
    }
  }

  #refuseIfClosed (): void {
    if (this.#closed) {
      throw new ClosedError(`${this.folder} is closed`)
    }
  }

  async #guarded<T> (call: () => Promise<T>): Promise<T> {
    try {
      return await call()
    } catch (err) {
      throw refusal(this.folder, err)
    }
  }
}

type Level = ClassicLevel<string, Uint8Array>
type Operation = { readonly type: 'put', readonly key: string, readonly value: Uint8Array } | {
  readonly type: 'del',
  readonly key: string
}

/** Reads the files once, before LevelDB opens them, for both checks. @throws {Error} if a table is damaged */
async function readFiles (folder: string): Promise<SeenTallies> {
  const tables = await tablesOf(folder)
  const seen = new SeenTallies()
  for (const name of await readdir(folder).catch(orIfMissing<string[]>([]))) {
    // if another process has the database open, files may disappear meanwhile
    const bytes = FILE_WITH_VALUES.test(name)
      ? await readFile(join(folder, name)).catch(orIfMissing(undefined))
      : undefined
    if (bytes != null) {
      if (tables.has(name)) {
        checkTable(name, bytes)
      }
      seen.add(bytes)
    }
  }

  return seen
}

async function* pagesOfLevel (level: Level): AsyncGenerator<Array<[string, Uint8Array]>> {
  const iterator = level.iterator({ highWaterMarkBytes: READ_BYTES })
  try {
    for (let page = await iterator.nextv(READ_ENTRIES); page.length > 0; page = await iterator.nextv(READ_ENTRIES)) {
      yield page
    }
  } finally {
    await iterator.close()
  }
}

/** @throws {Error} if an entry is missing or was changed */
async function countAll (level: Level, loose: string | undefined, seen: SeenTallies): Promise<Tally> {
  let sums = 0n
  let isEmpty = true
  let tally: Tally | undefined
  for await (const page of pagesOfLevel(level)) {
    isEmpty = false
    for (const [key, kept] of page) {
      if (key === TALLY_KEY) {
        tally = decodeTally(kept)
      } else {
        checked(key, kept)
        sums = isLoose(key, loose) ? sums : counted(sums, kept)
      }
    }
  }
  if (tally == null && (sums !== 0n || (isEmpty && seen.any))) {
    throw new Error('damaged: there is no tally')
  }
  const found = tally ?? newTally()
  if (found.sums !== sums) {
    throw new Error('damaged: some of what was written is missing')
  }
  const last = seen.lastOf(found.id)
  if (found.writes < last) {
    throw new Error(`damaged: it ends with write ${found.writes}, and there was a write ${last}`)
  }

  return found
}

/** Opens LevelDB if nothing in it is damaged or missing. */
async function openWhole (
  folder: string,
  dataFolder: string,
  options: LevelOptions
): Promise<{ level: Level, tally: Tally }> {
  const { loose, isCounted = true } = options
  if (!isCounted) {
    return {
      level: await openLevel(folder, dataFolder, options).catch(async err =>
        await openRepaired(folder, dataFolder, options, err)
      ),
      tally: newTally()
    }
  }

  let seen: SeenTallies
  try {
    // before LevelDB reads the tables, and removes files that it considers obsolete
    seen = await readFiles(folder)
  } catch (err) {
    throw refusal(folder, err)
  }
  const level = await openLevel(folder, dataFolder, options)
  try {
    return { level, tally: await countAll(level, loose, seen) }
  } catch (err) {
    await level.close()
    throw refusal(folder, err)
  }
}

/** LevelDB reports this only in the message. */
function isDamage (err: unknown): boolean {
  return err instanceof StorageError && /Corruption|No such file/.test(err.message)
}

/**
 * Opens what LevelDB can repair of a damaged database. Each value's checksum shows whether it is intact. @throws
 * {unknown} the original error, if it isn't about damage
 */
async function openRepaired (folder: string, dataFolder: string, options: LevelOptions, err: unknown): Promise<Level> {
  if (!isDamage(err)) {
    throw err
  }
  await ClassicLevel.repair(folder)

  return await openLevel(folder, dataFolder, options)
}

/**
 * Restricts access to the database's folder, also that of an existing one: LevelDB creates its files with the process's
 * umask.
 *
 * @throws {StorageError} if the folder can't be created or inspected
 */
async function closeToOthers (folder: string, make: boolean): Promise<void> {
  try {
    if (make) {
      await mkdir(folder, { recursive: true, mode: FOLDER_MODE })
    }
    await makePrivate(folder, FOLDER_MODE)
  } catch (err) {
    if ((err as NodeJS.ErrnoException).code !== 'ENOENT') {
      throw refusal(`${folder} can't be used`, err)
    }
  }
}

async function openLevel (folder: string, dataFolder: string, options: LevelOptions): Promise<Level> {
  // classic-level 3.0.0 takes an undefined size for an arbitrary number, not for its default
  const { make, writeBufferBytes = WRITE_BUFFER_BYTES } = options
  await closeToOthers(folder, make)
  // not compressed, because tallies have to be visible in the files. The constructor starts opening
  const level = new ClassicLevel<string, Uint8Array>(folder, {
    keyEncoding: 'utf8',
    valueEncoding: 'view',
    createIfMissing: make,
    compression: false,
    maxOpenFiles: LEVEL_FILES_MAX,
    writeBufferSize: writeBufferBytes
  })
  try {
    await level.open()

    return level
  } catch (err) {
    const cause = (err as Error).cause as NodeJS.ErrnoException | undefined
    if (cause?.code === 'LEVEL_LOCKED') {
      throw new DirectoryLockedError(dataFolder, { cause })
    }
    if (/does not exist/.test(cause?.message ?? '')) {
      throw new WrongDirectoryError(dataFolder, 'was never initialised')
    }
    throw refusal(`${folder} can't be opened`, cause ?? err)
  }
}

/** @param what - names what failed */
function refusal (what: string, err: unknown): StorageError {
  return err instanceof StorageError ? err : new StorageError(`${what}: ${(err as Error).message}`, { cause: err })
}

function isLoose (key: string, loose: string | undefined): boolean {
  return loose != null && key.startsWith(loose)
}
