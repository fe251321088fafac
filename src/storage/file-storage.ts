/** Creates and opens a node's data directory on a real file system. */
import { mkdir, readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { toString as bytesToString } from 'uint8arrays/to-string'
import { StorageError, WrongDirectoryError } from '../base/errors.js'
import { descriptorLimit } from '../base/files/descriptor-limit.js'
import { writeInstead } from '../base/files/fresh-file.js'
import { DiskStorage } from './disk-storage.js'
import { STREAMS_FOLDER } from './segments/segment-paths.js'
import { isMissing, orIfMissing } from './disk/disk.js'
import { FileDisk } from './disk/file-disk.js'
import { LazyKeyValues } from './database/lazy-key-values.js'
import { LevelKeyValues } from './database/level-key-values.js'
import { MARKS, newIncarnation, NodeState } from './database/node-state.js'
import { RESERVED_FOLDER } from './room/reservations.js'
import type { StorageOptions } from './disk-storage.js'
import type { Maps } from './disk/maps.js'

export const STATE_FOLDER = 'state'
/** files that every LevelDB database has, damaged or not */
const LEVEL_FILE = /^(?:CURRENT|MANIFEST-\d+|\d+\.(?:log|ldb))$/
/** The file in the database's folder that has the directory's format. Opening the database would rewrite its files. */
const FORMAT_FILE = 'format'
const FORMAT = '4\n'
/** the name of the database's folder until it is complete: an interrupted initialisation starts again */
const NEW_STATE_FOLDER = 'state.new'
/** the seals of trimmed segments, of which there may be many: not read at startup */
const ARCHIVE_FOLDER = 'trimmed'
/** where Linux reports the id of the current boot */
const BOOT_ID_FILE = '/proc/sys/kernel/random/boot_id'
/**
 * the most segments that keep their files open, as a share of the process's file descriptors. A segment needs up
 * to three descriptors, and connections need some too
 */
const OPEN_FILES_SHARE = 0.25
/** the named value that contains the id of the folder's cluster: `putValue(CLUSTER_VALUE, utf8 of the id)` */
export const CLUSTER_VALUE = 'cluster'

export interface FolderOptions {
  /** id of the expected cluster: a folder of another cluster is rejected. A folder without a cluster is accepted. */
  readonly clusterId?: string
  /** how segments' files are read @default the best kind available, or the one that the environment requests */
  readonly maps?: Maps
}

/**
 * Creates a data directory: its database and its incarnation, which it returns.
 *
 * @throws {WrongDirectoryError} if it already has a database
 * @throws {DirectoryLockedError | StorageError}
 */
export async function initFolder (folder: string, options: FolderOptions = {}): Promise<string> {
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 })
  } catch (err) {
    throw new StorageError(`${folder} can't be made: ${(err as Error).message}`, { cause: err })
  }
  const disk = new FileDisk(folder)
  if (await isInitialised(folder)) {
    throw new WrongDirectoryError(folder, 'is initialised already')
  }
  await rm(join(folder, STATE_FOLDER), { recursive: true, force: true })

  const values = await LevelKeyValues.open(join(folder, NEW_STATE_FOLDER), folder, { make: true, loose: MARKS })
  let incarnation: string
  try {
    await disk.makeFolder(STREAMS_FOLDER)
    await disk.makeFolder(RESERVED_FOLDER)
    // an interrupted initialisation has not revealed its incarnation to any node
    incarnation = (await NodeState.open(values))?.incarnation ?? newIncarnation()
    await NodeState.init(
      values,
      incarnation,
      new Map(options.clusterId == null ? [] : [[CLUSTER_VALUE, Buffer.from(options.clusterId)]])
    )
  } finally {
    await values.close()
  }
  await writeInstead(join(folder, NEW_STATE_FOLDER, FORMAT_FILE), FORMAT, 0o600)
  await disk.rename(NEW_STATE_FOLDER, STATE_FOLDER)

  return incarnation
}

/** Returns true if a data directory has its database, which is created atomically. */
export async function isInitialised (folder: string): Promise<boolean> {
  const names = await readdir(join(folder, STATE_FOLDER)).catch(orIfMissing<string[]>([]))

  return names.some(name => LEVEL_FILE.test(name))
}

/**
 * Opens a data directory and locks it until it is closed.
 *
 * @throws {WrongDirectoryError} if it was never initialised, or belongs to another cluster
 * @throws {DirectoryLockedError} if it is already open, in this process or another one
 * @throws {StorageError}
 */
export async function openFileStorage (
  folder: string,
  options: StorageOptions & FolderOptions = {}
): Promise<DiskStorage> {
  const values = await openState(folder)
  try {
    const archive = new LazyKeyValues(async () => await openKeptSeals(folder))
    const parts = { folder, values, archive, disk: new FileDisk(folder, options.maps) }
    const storage = await DiskStorage.open(parts, {
      ...options,
      bootId: options.bootId ?? await readBootId(),
      openFilesMax: options.openFilesMax ?? Math.ceil(OPEN_FILES_SHARE * await descriptorLimit())
    })
    const cluster = await storage.getValue(CLUSTER_VALUE)
    if (options.clusterId != null && cluster != null && bytesToString(cluster) !== options.clusterId) {
      throw new WrongDirectoryError(
        folder,
        `belongs to cluster ${bytesToString(cluster)}, not ${options.clusterId}`
      )
    }

    return storage
  } catch (err) {
    await values.close()
    throw err
  }
}

/** Opens the database of a data directory. @throws {DirectoryLockedError | WrongDirectoryError | StorageError} */
export async function openState (folder: string): Promise<LevelKeyValues> {
  await checkFormat(folder)

  return await LevelKeyValues.open(join(folder, STATE_FOLDER), folder, { make: false, loose: MARKS })
}

/**
 * Checks the format of a data directory, if the folder is one. It changes no file.
 *
 * @throws {StorageError} if another version has written the directory
 */
async function checkFormat (folder: string): Promise<void> {
  if (!await isInitialised(folder)) {
    return
  }
  const file = join(folder, STATE_FOLDER, FORMAT_FILE)
  const format = await readFile(file, 'utf8').catch(orIfMissing(undefined))
  if (format == null) {
    throw new StorageError(
      [
        `${folder} was written by Catenary 0.4.0, whose data is migrated through a backup. Nothing was changed.`,
        'Start the nodes with 0.4.0, stop all writers, and make a last backup with that version: catenary backup BACKUP.',
        'Then stop the nodes, and create new ones with',
        'this version: catenary cluster init NEW-DIRECTORY --restore BACKUP --key operator.key.',
        'First read "Migrate from 0.4.0" in docs/operations/upgrades.md'
      ].join(' ')
    )
  }
  if (format !== FORMAT) {
    throw new StorageError(
      `${file} doesn't have the format ${FORMAT.trim()}. If a newer version of Catenary has written the directory, use that version. Otherwise the file is damaged: copy it from another node`
    )
  }
}

/** Opens a data directory's second database, which has the seals of earlier segments. @throws {StorageError} */
export async function openKeptSeals (folder: string): Promise<LevelKeyValues> {
  return await LevelKeyValues.open(join(folder, ARCHIVE_FOLDER), folder, { make: true, isCounted: false })
}

/** Returns undefined if the system doesn't report it: then every start counts as one after a reboot. */
async function readBootId (): Promise<string | undefined> {
  try {
    return (await readFile(BOOT_ID_FILE, 'utf8')).trim()
  } catch (err) {
    if (isMissing(err)) {
      return undefined
    }
    throw err
  }
}
