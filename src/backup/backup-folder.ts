/**
 * The directory of a backup (`docs/formats.md`). Files of sealed segments never change, except that data is erased. The
 * file of an open segment only grows. A run ends with its manifest, so an interrupted one leaves earlier ones intact.
 */
import { mkdir, open, readdir, readFile, rm, stat, truncate } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { systemClock } from '../base/clock.js'
import { InvalidArgumentError, InvalidBackupError } from '../base/errors.js'
import {
  bytesEqual,
  concat,
  decodeSeals,
  encodeSeals,
  fromText,
  HASH_BYTES,
  idToHash,
  isHashId,
  sha256,
  toText,
  trusting
} from '../chain/index.js'
import { decodeOpenProof, encodeOpenProof } from '../protocols/open/codec.js'
import { writeInstead } from '../storage/disk/fresh-file.js'
import { renameFile, syncPath } from '../storage/disk/portable-files.js'
import { verifySignature } from '../transport/signatures.js'
import { failedFile } from './failed-file.js'
import { damaged, framesIn } from './frame-file.js'
import { BACKUP_VERSION, checkVersion, decodeManifest, encodeManifest, timelineOf } from './manifest.js'
import type { CertifiedSeal, Frame, Height, StreamId, VerifySignature } from '../chain/index.js'
import type { OpenProof } from '../protocols/open/service.js'
import type { BackedUpStream, Manifest } from './manifest.js'

const FORMAT_FILE = 'catenary-backup.json'
const CATALOG_FILE = 'catalog.state'
const RUNS = 'runs'
const STREAMS = 'streams'
const UNFINISHED = '.part'
const MODE = 0o600
const FOLDER_MODE = 0o700
const SEGMENT_FILE = /^(\d{10})-(\d+)\.frames$/
const OPEN_PROOF_FILE = /^(\d{10})\.open$/
const RUN_FILE = /^(\d{6,})\.json$/
/** a file is synced after this many bytes, as long as that takes at most `QUICK_SYNC_MS` */
const SYNC_BYTES = 256 * 1024
const QUICK_SYNC_MS = 50

export interface SegmentFile {
  readonly number: number
  /** height after the last block in the file */
  readonly end: Height
  readonly path: string
  /** id of the recovery whose folder it is in: see `timelineOf` */
  readonly timeline: string | undefined
}

export type SegmentPlace = Pick<SegmentFile, 'number' | 'timeline'>

export class BackupFolder {
  readonly path: string
  readonly cluster: StreamId
  /** also accepts the recoveries of the keys that the caller trusts */
  readonly verify: VerifySignature

  private constructor (path: string, cluster: StreamId, trustKeys: readonly string[] | undefined) {
    this.verify = trusting(verifySignature, trustKeys)
    this.path = path
    this.cluster = cluster
  }

  /** Opens an existing backup. @throws {InvalidBackupError} */
  static async open (path: string, trustKeys?: readonly string[]): Promise<BackupFolder> {
    const bytes = await readIfThere(join(path, FORMAT_FILE))
    if (bytes == null) {
      throw new InvalidBackupError(`${path} is not a backup: it has no ${FORMAT_FILE}. Check the path`)
    }
    const { format, version, cluster } = formatOf(bytes)
    if (format !== 'catenary-backup' || typeof cluster !== 'string') {
      throw new InvalidBackupError(`${join(path, FORMAT_FILE)} is damaged. Restore it from a copy of the directory`)
    }
    checkVersion(version, path)

    return new BackupFolder(path, cluster, trustKeys)
  }

  /** Opens the backup of this cluster, or creates one in an empty directory. @throws {InvalidBackupError} */
  static async claim (path: string, cluster: StreamId, trustKeys?: readonly string[]): Promise<BackupFolder> {
    await makeFolder(path)
    if (await readIfThere(join(path, FORMAT_FILE)) == null) {
      const others = (await list(path)).filter(name => name !== 'lost+found' && !name.startsWith(FORMAT_FILE))
      if (others.length > 0) {
        throw new InvalidArgumentError(
          `${path} contains other files, such as ${others[
            0
          ]!}, and no backup. Choose an empty directory, or one that doesn't exist`
        )
      }
      await write(
        join(path, FORMAT_FILE),
        fromText(`${JSON.stringify({ format: 'catenary-backup', version: BACKUP_VERSION, cluster }, undefined, 2)}\n`)
      )
    }
    const folder = await BackupFolder.open(path, trustKeys)
    if (folder.cluster !== cluster) {
      throw new InvalidArgumentError(
        `${path} contains the backup of cluster ${folder.cluster}, and this is ${cluster}. Choose another directory`
      )
    }

    return folder
  }

  /** Returns the numbers of the completed runs, ascending. */
  async runs (): Promise<number[]> {
    return (await list(join(this.path, RUNS))).flatMap(name => {
      const [, run] = RUN_FILE.exec(name) ?? []
      return run == null ? [] : [Number(run)]
    }).sort((a, b) => a - b)
  }

  /**
   * Returns a run's manifest, by default of the newest run.
   *
   * @throws {InvalidBackupError} {@link InvalidArgumentError}
   */
  async manifest (run?: number): Promise<Manifest> {
    const runs = await this.runs()
    const chosen = run ?? runs.at(-1)
    if (chosen == null) {
      throw new InvalidBackupError(`${this.path} has no completed run. Run catenary backup again, which continues`)
    }
    if (!runs.includes(chosen)) {
      throw new InvalidArgumentError(`${this.path} has no run ${chosen}: it has ${runs.join(', ')}`)
    }
    const path = this.#runPath(chosen)

    return decodeManifest(
      await readFile(path).catch((err: unknown) => {
        throw failedFile('read', path, err)
      }),
      path
    )
  }

  async writeManifest (manifest: Manifest): Promise<void> {
    await makeFolder(join(this.path, RUNS))
    await write(this.#runPath(manifest.run), encodeManifest(manifest))
  }

  /** Deletes all but the newest runs, and the files that only the deleted ones need. */
  async prune (keep: number): Promise<void> {
    const runs = await this.runs()
    const kept = runs.slice(-keep)
    const manifests = await Promise.all(kept.map(async run => await this.manifest(run).catch(() => undefined)))
    if (manifests.some(manifest => manifest == null)) {
      return // it isn't known which files a damaged manifest needs
    }
    for (const run of runs.slice(0, -keep)) {
      await rm(this.#runPath(run), { force: true })
    }
    const needed = new Map<string, BackedUpStream[]>()
    for (const stream of manifests.flatMap(manifest => [manifest!.catalog, ...manifest!.streams])) {
      needed.set(stream.id, [...needed.get(stream.id) ?? [], stream])
    }
    for (const id of await list(join(this.path, STREAMS))) {
      await this.#pruneStream(id, needed.get(id) ?? [])
    }
  }

  /** @param kept - the stream in each run that is kept */
  async #pruneStream (id: StreamId, kept: readonly BackedUpStream[]): Promise<void> {
    if (kept.length === 0) {
      await rm(this.#streamPath(id), { recursive: true, force: true })
      return
    }
    for (const timeline of await this.#timelines(id)) {
      if (timeline != null && !kept.some(({ recoveries }) => recoveries?.some(({ id }) => id === timeline))) {
        await rm(this.#streamPath(id, timeline), { recursive: true, force: true })
      }
    }
    for (const { number, timeline, path } of [...await this.segments(id), ...await this.openProofs(id)]) {
      if (!kept.some(stream => number >= stream.firstSegment && timeline === timelineOf(stream, number))) {
        await rm(path, { force: true })
      }
    }
  }

  /** Lists the files of a stream's segments, one timeline after the other, each in ascending order. */
  async segments (stream: StreamId): Promise<SegmentFile[]> {
    const timelines = await Promise.all((await this.#timelines(stream)).map(async timeline => {
      const folder = this.#streamPath(stream, timeline)
      return (await list(folder)).flatMap(name => {
        const [, number, end] = SEGMENT_FILE.exec(name) ?? []
        return number == null ? [] : [{ number: Number(number), end: Number(end), path: join(folder, name), timeline }]
      }).sort((a, b) => a.number - b.number || a.end - b.end)
    }))

    return timelines.flat()
  }

  /** Lists the files of a stream's open proofs. */
  async openProofs (stream: StreamId): Promise<Array<Omit<SegmentFile, 'end'>>> {
    const timelines = await Promise.all((await this.#timelines(stream)).map(async timeline => {
      const folder = this.#streamPath(stream, timeline)
      return (await list(folder)).flatMap(name => {
        const [, number] = OPEN_PROOF_FILE.exec(name) ?? []
        return number == null ? [] : [{ number: Number(number), path: join(folder, name), timeline }]
      })
    }))

    return timelines.flat()
  }

  /** Returns undefined if the segment has no such file. @throws {InvalidBackupError} if it is damaged */
  async openProof (stream: StreamId, place: SegmentPlace): Promise<OpenProof | undefined> {
    const path = this.#openProofPath(stream, place)
    const bytes = await readIfThere(path)
    if (bytes == null) {
      return undefined
    }
    const content = bytes.subarray(HASH_BYTES)
    if (!bytesEqual(sha256(content), bytes.subarray(0, HASH_BYTES))) {
      throw damaged(path, 'its checksum is wrong')
    }

    return decodeOpenProof(content)
  }

  /** Stores what a segment takes over from its predecessor, so that it can be restored without that one's file. */
  async writeOpenProof (stream: StreamId, place: SegmentPlace, openProof: OpenProof): Promise<void> {
    const content = encodeOpenProof(openProof)
    await makeFolder(this.#streamPath(stream, place.timeline))
    await write(this.#openProofPath(stream, place), concat([sha256(content), content]))
  }

  /** Deletes the files of a stream that an interrupted run has begun. */
  async removeUnfinished (stream: StreamId): Promise<void> {
    for (const timeline of await this.#timelines(stream)) {
      const folder = this.#streamPath(stream, timeline)
      for (const name of (await list(folder)).filter(name => name.endsWith(UNFINISHED))) {
        await rm(join(folder, name), { force: true })
      }
    }
  }

  /** Returns a writer for the file of a segment, which continues `existing`. */
  async writeSegment (
    stream: StreamId,
    { number, timeline }: SegmentPlace,
    existing?: { readonly file: SegmentFile, readonly bytes: number }
  ): Promise<SegmentFileWriter> {
    const folder = this.#streamPath(stream, timeline)
    await makeFolder(folder)

    return await SegmentFileWriter.open(folder, number, existing)
  }

  /** Returns a timeline's seals, from the stream's first one on. */
  async seals (stream: StreamId, timeline: string | undefined): Promise<CertifiedSeal[]> {
    const path = this.#sealsPath(stream, timeline)
    const bytes = await readIfThere(path)
    try {
      return bytes == null ? [] : decodeSeals(bytes)
    } catch (err) {
      throw new InvalidBackupError(
        `${path} is damaged: ${
          (err as Error).message
        }. If the cluster still exists, move the file elsewhere and run catenary backup`
      )
    }
  }

  async writeSeals (stream: StreamId, timeline: string | undefined, seals: readonly CertifiedSeal[]): Promise<void> {
    await makeFolder(this.#streamPath(stream, timeline))
    await write(this.#sealsPath(stream, timeline), encodeSeals(stream, seals))
  }

  /** Returns the catalog's state at the last run, so that the next one reads only what follows. */
  async catalog (): Promise<Uint8Array | undefined> {
    return await readIfThere(join(this.path, CATALOG_FILE))
  }

  async writeCatalog (state: Uint8Array): Promise<void> {
    await write(join(this.path, CATALOG_FILE), state)
  }

  #runPath (run: number): string {
    return join(this.path, RUNS, `${String(run).padStart(6, '0')}.json`)
  }

  async #timelines (stream: StreamId): Promise<Array<string | undefined>> {
    return [undefined, ...(await list(this.#streamPath(stream))).filter(name => isHashId(name))]
  }

  #streamPath (stream: StreamId, timeline?: string): string {
    const ids = timeline == null ? [stream] : [stream, timeline]
    ids.forEach(id => idToHash(id)) // never a path that a manifest made up

    return join(this.path, STREAMS, ...ids)
  }

  #openProofPath (stream: StreamId, { number, timeline }: SegmentPlace): string {
    return join(this.#streamPath(stream, timeline), `${nameOf(number)}.open`)
  }

  #sealsPath (stream: StreamId, timeline: string | undefined): string {
    return join(this.#streamPath(stream, timeline), 'seals.json')
  }
}

/** Writes consecutive frames of a segment. The file counts up to a height once `finish` resolves. */
export class SegmentFileWriter {
  readonly number: number
  readonly #folder: string
  readonly #path: string
  readonly #file: Awaited<ReturnType<typeof open>>
  #untilSyncBytes = SYNC_BYTES
  bytes: number

  private constructor (
    folder: string,
    number: number,
    path: string,
    file: Awaited<ReturnType<typeof open>>,
    bytes: number
  ) {
    this.#folder = folder
    this.number = number
    this.#path = path
    this.#file = file
    this.bytes = bytes
  }

  static async open (
    folder: string,
    number: number,
    existing?: { readonly file: SegmentFile, readonly bytes: number }
  ): Promise<SegmentFileWriter> {
    const path = existing?.file.path ?? join(folder, `${nameOf(number)}${UNFINISHED}`)
    try {
      if (existing != null) {
        await truncate(path, existing.bytes) // an interrupted run may have written more
      }
      const file = await open(path, existing == null ? 'w' : 'a', MODE)
      return new SegmentFileWriter(folder, number, path, file, existing?.bytes ?? 0)
    } catch (err) {
      throw failedFile('write', path, err)
    }
  }

  async write (frames: readonly Frame[]): Promise<void> {
    const bytes = concat(frames.map(frame => frame.bytes))
    try {
      for (let at = 0; at < bytes.length;) {
        const part = bytes.subarray(at, at + this.#untilSyncBytes)
        await this.#file.appendFile(part)
        await this.#syncIfQuick(part.length)
        at += part.length
      }
    } catch (err) {
      throw failedFile('write', this.#path, err)
    }
    this.bytes += bytes.length
  }

  /**
   * Syncs the file in small parts, because a node on the same disk would wait for the sync of a whole segment. Stops if
   * that is slow: a mounted bucket uploads the whole file each time.
   */
  async #syncIfQuick (written: number): Promise<void> {
    this.#untilSyncBytes -= written
    if (this.#untilSyncBytes <= 0) {
      const startedMs = systemClock.nowMs()
      await this.#file.datasync()
      this.#untilSyncBytes = systemClock.nowMs() - startedMs > QUICK_SYNC_MS ? Infinity : SYNC_BYTES
    }
  }

  /** Makes the file durable, and names it after the height where it ends. */
  async finish (end: Height): Promise<void> {
    try {
      await this.#file.datasync()
      await this.#file.close()
      await renameFile(this.#path, join(this.#folder, `${nameOf(this.number)}-${end}.frames`))
      await syncPath(this.#folder)
    } catch (err) {
      await this.abandon()
      throw failedFile('write', this.#path, err)
    }
  }

  /** Closes the file, and deletes it if it is new: no run continues such a file, and it may have filled the disk. */
  async abandon (): Promise<void> {
    await this.#file.close().catch(() => {/* it is closed already */})
    if (this.#path.endsWith(UNFINISHED)) {
      await rm(this.#path).catch(() => {/* the next run replaces it */})
    }
  }
}

/** Returns the height of a file's first block. @throws {InvalidBackupError} if the file is damaged */
export async function startOf ({ path, end }: SegmentFile): Promise<Height> {
  for await (const { height } of framesIn(path, end)) {
    return height
  }

  return end
}

/**
 * Finds the end of a file's content, of which an interrupted run may have written more than the name indicates.
 *
 * @throws {InvalidBackupError} if the file is damaged
 */
export async function findEnd (
  { path, end }: SegmentFile
): Promise<{ readonly bytes: number, readonly hash: Uint8Array }> {
  let bytes = 0
  let hash: Uint8Array = new Uint8Array(0)
  for await (const frame of framesIn(path, end)) {
    bytes += frame.length
    hash = frame.lastHash
  }

  return { bytes, hash }
}

function nameOf (number: number): string {
  return String(number).padStart(10, '0')
}

function formatOf (bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    return JSON.parse(toText(bytes)) as Readonly<Record<string, unknown>>
  } catch {
    return {}
  }
}

async function readIfThere (path: string): Promise<Uint8Array | undefined> {
  return await readFile(path).catch((err: NodeJS.ErrnoException) => {
    if (err.code === 'ENOENT') {
      return undefined
    }
    throw failedFile('read', path, err)
  })
}

async function list (path: string): Promise<string[]> {
  return await readdir(path).catch((err: NodeJS.ErrnoException) => {
    if (err.code === 'ENOENT') {
      return []
    }
    throw failedFile('read', path, err)
  })
}

async function makeFolder (path: string): Promise<void> {
  if (await isFolder(path)) {
    return
  }
  // with `recursive`, mkdir never returns where the system can't create directories, such as in /proc
  if (dirname(path) !== path) {
    await makeFolder(dirname(path))
  }
  await mkdir(path, { mode: FOLDER_MODE }).catch(async (err: unknown) => {
    if (!await isFolder(path)) { // another stream's copy may have created it meanwhile
      throw failedFile('write', path, err)
    }
  })
}

async function isFolder (path: string): Promise<boolean> {
  return await stat(path).then(found => found.isDirectory(), () => false)
}

async function write (path: string, bytes: Uint8Array): Promise<void> {
  await writeInstead(path, bytes, MODE).catch((err: unknown) => {
    throw failedFile('write', path, err)
  })
}
