/**
 * The directory or bucket of a backup (`docs/reference/formats.md`). A run only exists once its manifest is written,
 * which comes last. So an interrupted run leaves the earlier runs intact.
 */
import { sep } from 'node:path'
import { ArchivedSegment, unlessDamaged } from '../../archive/store/archived-segment.js'
import { checkMarker, createMarker, sealNameOf } from '../../archive/store/layout.js'
import { openStore } from '../../archive/store/open-store.js'
import { writeSealPages } from '../../archive/store/seal-pages.js'
import { urlOf } from '../../archive/store/store-url.js'
import { retry } from '../../../base/retry.js'
import { systemClock } from '../../../base/clock.js'
import { ArchiveUnavailableError, InvalidArgumentError, InvalidBackupError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import {
  bytesEqual,
  concat,
  firstSegment as firstSegmentOf,
  fromBase64,
  fromText,
  HASH_BYTES,
  hashToId,
  isHashId,
  namedBySeal,
  sha256,
  toText,
  trusting
} from '../../../chain/index.js'
import { decodeOpenProof, encodeOpenProof } from '../../../protocols/open/codec.js'
import { verifySignature } from '../../../transport/signatures.js'
import { countsAsKept, decodeManifest, encodeManifest, lastBlockOf, lastSegmentOf, timelineOf } from './manifest.js'
import { StoredSeals } from './stored-seals.js'
import { placePrefix, StreamFiles } from './stream-files.js'
import type { SegmentObject } from '../../archive/store/layout.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { CertifiedSeal, SegmentId, StreamId, VerifySignature } from '../../../chain/index.js'
import type { OpenProof } from '../../../protocols/open/service.js'
import type { BackedUpStream, Manifest } from './manifest.js'
import type { OpenPart, SegmentPlace } from './stream-files.js'

const CATALOG_KEY = 'catalog.state'
const ID_KEY = 'backup.id'
const ID_BYTES = 16
const RUN_KEY = /^runs\/(\d{6,})\.json$/
const WRITE_ATTEMPTS = 3
const REQUESTS_AT_ONCE = 16

export class BackupFolder {
  readonly store: ObjectStore
  readonly cluster: StreamId
  /** verifies signatures, and also accepts recoveries that are signed by the keys that the caller trusts */
  readonly verify: VerifySignature

  private constructor (store: ObjectStore, cluster: StreamId, verify: VerifySignature) {
    this.verify = verify
    this.store = store
    this.cluster = cluster
  }

  /** Opens an existing backup. @throws {InvalidBackupError} {@link ArchiveUnavailableError} */
  static async open (location: string | ObjectStore, trustKeys?: readonly string[]): Promise<BackupFolder> {
    const store = typeof location === 'string' ? openStore(location) : location
    const { cluster } = await checkMarker(store, { format: 'backup' }).catch((err: unknown) => {
      throw err instanceof InvalidArgumentError ? new InvalidBackupError(err.message, { cause: err }) : err
    })

    return new BackupFolder(store, cluster, trusting(verifySignature, trustKeys))
  }

  /** Opens the backup of this cluster, or creates one in an empty location. @throws {InvalidArgumentError} */
  static async claim (
    location: string | ObjectStore,
    cluster: StreamId,
    trustKeys?: readonly string[]
  ): Promise<BackupFolder> {
    const store = typeof location === 'string' ? openStore(location) : location
    await createMarker(store, { format: 'backup', cluster })

    return new BackupFolder(store, cluster, trusting(verifySignature, trustKeys))
  }

  /** Returns this backup as another store shows it, such as that of its lock, which changes no file once it is lost. */
  under ({ store }: { readonly store: ObjectStore }): BackupFolder {
    return new BackupFolder(store, this.cluster, this.verify)
  }

  /** the backup's directory or URL */
  get path (): string {
    return this.store.location
  }

  /** Returns the path or the URL of a file, for messages. */
  pathOf (key: string): string {
    return [this.path, ...key.split('/')].join(urlOf(this.path) == null ? sep : '/')
  }

  /** Returns the error for a damaged file. */
  damaged (key: string, reason: string): InvalidBackupError {
    return new InvalidBackupError(
      `${
        this.pathOf(key)
      } is damaged: ${reason}. If the cluster still has its records, delete the file and run catenary backup, which copies them again. Otherwise replace it from another backup, restore an earlier run, or leave out the stream`
    )
  }

  /** Returns the numbers of the completed runs, ascending. */
  async runs (): Promise<number[]> {
    return (await this.keys('runs/')).flatMap(key => {
      const [, run] = RUN_KEY.exec(key) ?? []
      return run == null ? [] : [Number(run)]
    }).sort((a, b) => a - b)
  }

  /**
   * Returns a run's manifest, by default of the newest run.
   *
   * @throws {InvalidBackupError} {@link InvalidArgumentError}
   */
  async manifest (run?: number): Promise<Manifest> {
    const chosen = run ?? (await this.runs()).at(-1)
    if (chosen == null) {
      throw new InvalidBackupError(`${this.path} has no completed run. Run catenary backup again, which continues`)
    }
    const manifest = await this.manifestIfKept(chosen)
    if (manifest == null) {
      throw new InvalidArgumentError(`${this.path} has no run ${chosen}: it has ${(await this.runs()).join(', ')}`)
    }

    return manifest
  }

  /** Returns undefined if there is no such run. A standby deletes runs while other commands read the backup. */
  async manifestIfKept (run: number): Promise<Manifest | undefined> {
    const bytes = await this.store.get(runKeyOf(run))

    return bytes && decodeManifest(bytes, this.pathOf(runKeyOf(run)))
  }

  /** Reads all manifests, the oldest first. @throws {InvalidBackupError} */
  async manifests (): Promise<Manifest[]> {
    const runs = await inParallel(await this.runs(), 1, async run => await this.manifestIfKept(run))

    return runs.filter(run => run != null)
  }

  async removeRun (run: number): Promise<void> {
    await this.store.remove(runKeyOf(run))
  }

  async writeManifest (manifest: Manifest): Promise<void> {
    await this.#put(runKeyOf(manifest.run), encodeManifest(manifest))
  }

  /**
   * Deletes the runs before the newest `keep` runs that are full and complete. It also deletes the files that only
   * deleted or interrupted runs needed.
   *
   * @param awaited - the numbers of runs that a restore still needs. They stay, and don't count for `keep`
   * @param continued - the streams whose files stay if no run has them
   */
  async prune (
    keep: number,
    awaited: ReadonlySet<number> = new Set(),
    continued: ReadonlySet<StreamId> = new Set()
  ): Promise<void> {
    const older = await this.runs()
    const manifests: Manifest[] = []
    for (let wanted = keep; wanted > 0 && older.length > 0;) {
      const next = await inParallel(
        older.splice(-wanted),
        REQUESTS_AT_ONCE,
        async run => await this.#manifestUnlessDamaged(run)
      )
      for (const manifest of next.reverse()) {
        if (manifest == null) {
          return // Nothing is deleted, because it isn't known which files a damaged manifest needs.
        }
        manifests.unshift(manifest)
        wanted -= Number(countsAsKept(manifest))
      }
    }
    for (const run of older.filter(run => awaited.has(run)).reverse()) {
      manifests.unshift(await this.manifest(run))
    }
    await this.remove(older.filter(run => !awaited.has(run)).map(run => ({ key: runKeyOf(run) })))
    const needed = Map.groupBy(manifests.flatMap(({ catalog, streams }) => [catalog, ...streams]), ({ id }) => id)
    const keysByStream = Map.groupBy(await this.keys('streams/'), key => key.split('/')[1]!)
    const stored = [...keysByStream].filter(([id]) => isHashId(id) && (needed.has(id) || !continued.has(id)))
    const unneeded = await inParallel(
      stored,
      REQUESTS_AT_ONCE,
      async ([id, keys]) => needed.has(id) ? await this.#unneeded(id, needed.get(id)!) : keys.map(key => ({ key }))
    )
    await this.remove(unneeded.flat())
  }

  /** A failed request must fail the caller, who would otherwise report on erasures although no file was deleted. */
  async #manifestUnlessDamaged (run: number): Promise<Manifest | undefined> {
    try {
      return await this.manifestIfKept(run)
    } catch (err) {
      if (err instanceof InvalidBackupError) {
        return undefined
      }
      throw err
    }
  }

  /** Returns the files of a stream that no kept run needs. @param kept - the stream as each kept run has it */
  async #unneeded (id: StreamId, kept: readonly BackedUpStream[]): Promise<Array<{ readonly key: string }>> {
    const files = await this.files(id)
    // Light runs may have copied segments that were trimmed before the next kept run.
    const hasGaps = kept.some(({ from }, index) => from > (kept[index - 1]?.end ?? from))
    // The seals tell to which history an object belongs. After a recovery, two segments can have the same number.
    const seals = hasGaps || kept.some(({ recoveries }) => recoveries != null) ? await this.seals(id) : undefined
    const needs = await inParallel(kept, 1, async stream => {
      const last = lastSegmentOf(stream)
      return await neededObjects(this.store, stream, files, last == null ? undefined : seals?.before(last))
    })

    // An interrupted run may have copied records that a restore has cut off since. No later run can use these parts.
    const isCutOff = ({ number, timeline, from }: OpenPart): boolean =>
      timeline !== timelineOf(kept.at(-1)!, number) &&
      !kept.some(stream => timeline === timelineOf(stream, number) && from < stream.end)

    return [
      ...files.unfinished,
      ...files.parts.filter(isCutOff),
      ...files.objects.filter(object => !needs.some(isNeeded => isNeeded(object))),
      ...files.parts.filter(({ from }) => hasGaps && !kept.some(stream => stream.from <= from && from < stream.end)),
      ...[...files.parts, ...files.openProofs].filter(({ number, timeline }) =>
        !kept.some(stream => number >= stream.firstSegment && timeline === timelineOf(stream, number))
      )
    ]
  }

  async files (stream: StreamId): Promise<StreamFiles> {
    return await StreamFiles.list(this.store, stream)
  }

  async remove (files: ReadonlyArray<{ readonly key: string }>): Promise<void> {
    await inParallel(files, REQUESTS_AT_ONCE, async ({ key }) => await this.store.remove(key))
  }

  /**
   * Reads the file with a segment's open proof; undefined if there is none.
   *
   * @throws {InvalidBackupError} if it is damaged
   */
  async openProof (stream: StreamId, place: SegmentPlace): Promise<OpenProof | undefined> {
    const key = `${placePrefix(stream, place)}.open`
    const content = await this.readChecked(key)
    if (content instanceof InvalidBackupError) {
      throw content
    }

    return content && decodeOpenProof(content)
  }

  /**
   * Stores a segment's open proof: the seal and the producers that the segment takes over from its predecessor. The
   * segment can then be restored without the predecessor's file.
   */
  async writeOpenProof (stream: StreamId, place: SegmentPlace, openProof: OpenProof): Promise<void> {
    await this.writeChecked(`${placePrefix(stream, place)}.open`, encodeOpenProof(openProof))
  }

  /** Returns what `writeChecked` has written, or the error if the file is damaged; undefined if there is no file. */
  async readChecked (key: string): Promise<Uint8Array | InvalidBackupError | undefined> {
    const bytes = await this.store.get(key)
    if (bytes == null) {
      return undefined
    }
    const content = bytes.subarray(HASH_BYTES)
    const isIntact = bytesEqual(sha256(content), bytes.subarray(0, HASH_BYTES))

    return isIntact ? content : this.damaged(key, 'its checksum is wrong')
  }

  /** Writes a file that begins with the SHA-256 of its content. */
  async writeChecked (key: string, content: Uint8Array): Promise<void> {
    await this.#put(key, concat([sha256(content), content]))
  }

  async seals (stream: StreamId): Promise<StoredSeals> {
    return await StoredSeals.read(this.store, stream)
  }

  /** Returns the seals that lead to a segment; undefined if one of them is missing. */
  async sealsBefore (stream: StreamId, segment: SegmentId): Promise<CertifiedSeal[] | undefined> {
    if (segment === stream) {
      return []
    }
    // The second attempt finds a page that a standby has replaced during the first one.
    return (await this.seals(stream)).before(segment) ?? (await this.seals(stream)).before(segment)
  }

  /** Stores a stream's seals, unless the backup has them already. `all` must begin with the seal of segment 0. */
  async writeSeals (stream: StreamId, all: readonly CertifiedSeal[]): Promise<void> {
    const last = all.at(-1)
    if (last != null && (await this.seals(stream)).before(hashToId(last.certificate.hash)) == null) {
      const seals = (from: number, limit: number): CertifiedSeal[] => all.slice(from, from + limit)
      await this.retrying(async () => {
        await writeSealPages(this.store, { stream, before: all.length, seals, readsAll: true, clock: systemClock })
      })
    }
  }

  /** Returns the catalog's state as of the last run, so that the next run only has to read the newer blocks. */
  async catalog (): Promise<Uint8Array | undefined> {
    return await this.store.get(CATALOG_KEY)
  }

  async writeCatalog (state: Uint8Array): Promise<void> {
    await this.#put(CATALOG_KEY, state)
  }

  /** Returns the random part of the id by which the cluster knows this backup. To create it, the lock is needed. */
  async randomId (): Promise<string> {
    const stored = toText(await this.store.get(ID_KEY) ?? new Uint8Array(0)).trim()
    if (/^[0-9a-f]{32}$/.test(stored)) {
      return stored
    }
    const id = systemClock.randomHex(ID_BYTES)
    await this.#put(ID_KEY, fromText(`${id}\n`))

    return id
  }

  /** Repeats a write that the store doesn't repeat itself: a large one, or one that has got no answer. */
  async retrying<T> (write: () => Promise<T>): Promise<T> {
    const isFinal = (err: unknown): boolean => !(err instanceof ArchiveUnavailableError)

    return await retry(write, { firstMs: 200, maxMs: 1_000, clock: systemClock, attempts: WRITE_ATTEMPTS, isFinal })
  }

  async #put (key: string, bytes: Uint8Array): Promise<void> {
    await this.retrying(async () => await this.store.put(key, bytes))
  }

  async keys (prefix: string): Promise<string[]> {
    const keys: string[] = []
    for await (const { key } of this.store.list(prefix)) {
      keys.push(key)
    }

    return keys
  }
}

/**
 * Returns a function that tells whether a run needs an object of a stream. The objects of a history that a recovery has
 * cut off must go with the last run that has them, because no erasure reaches their records.
 *
 * @param chain - the seals before the stream's last segment in that run, if they are known
 */
async function neededObjects (
  store: ObjectStore,
  stream: BackedUpStream,
  files: StreamFiles,
  chain: readonly CertifiedSeal[] | undefined
): Promise<(object: SegmentObject) => boolean> {
  const { id, genesis, firstSegment, end } = stream
  if (chain == null) {
    return ({ number }) => number >= firstSegment
  }
  const last = chain.length
  const lastHash = lastBlockOf(stream)?.hash
  const sealed = lastHash && files.sealed(last, lastHash)
  const segment = last === 0 ? firstSegmentOf(fromBase64(genesis)) : namedBySeal(id, chain[last - 1]!.frameBytes)
  const parts = segment == null ? [] : files.beginningOf(segment, timelineOf(stream, last))
  // An object replaces the parts when their segment is sealed, and the run doesn't know that seal.
  const isSealedSince = lastHash != null && sealed == null && (parts.at(-1)?.end ?? 0) < end
  const later = isSealedSince ? await objectsOfSegment(store, files.objectsAt(last), lastSegmentOf(stream)!) : []

  return object => {
    const { number, seal } = object
    if (number < firstSegment || number > last) {
      return false
    }
    if (number < last) {
      return seal === sealNameOf(chain[number]!.certificate.hash)
    }
    return seal === sealed?.seal || later.includes(object)
  }
}

/** Returns those objects with one number that may contain this segment. A damaged object counts as one of them. */
async function objectsOfSegment (
  store: ObjectStore,
  objects: readonly SegmentObject[],
  segment: SegmentId
): Promise<readonly SegmentObject[]> {
  if (objects.length <= 1) {
    return objects
  }
  const places = await inParallel(
    objects,
    1,
    async object => await unlessDamaged(ArchivedSegment.placeIn(store, object))
  )

  return objects.filter((_, index) => (places[index]?.segment ?? segment) === segment)
}

function runKeyOf (run: number): string {
  return `runs/${String(run).padStart(6, '0')}.json`
}
