import { InvalidBackupError } from '../../base/errors.js'
import { abortSignal, callback, listOf, Options, whole } from '../../base/options.js'
import { firstSegment, fromBase64, namedBySeal } from '../../chain/index.js'
import { peer } from '../../client/validators.js'
import { segmentsOf, verifySegment } from './sources/backed-up-frames.js'
import { BackupFolder } from './folder/backup-folder.js'
import { backupSource } from './sources/backup-source.js'
import { backedUpCatalog } from './sources/backed-up-catalog.js'
import { countsOf, FORMER_BACKUP_VERSION, holesOf, timelineOf } from './folder/manifest.js'
import { generationIn, survivorsOf } from './sources/backed-up-survivors.js'
import { Runs } from './restore/runs.js'
import type { OptionTable } from '../../base/options.js'
import type { BackedUpStream, BackupHole, Manifest } from './folder/manifest.js'

export interface VerifyBackupOptions {
  /** number of the run @default the newest one */
  readonly run?: number
  /**
   * The peer id of a key. If it is given, the verification includes a check that this key may sign the recovery of each
   * stream. @default no key is tested
   */
  readonly recoveryKey?: string
  /**
   * the peer ids of the new recovery keys with which the cluster was restored, like a client's `trustKeys`
   * @default none
   */
  readonly trustKeys?: readonly string[] | undefined
  /** called from time to time with the number of bytes that were verified */
  readonly onProgress?: ((bytes: number) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

const VERIFY_OPTIONS = new Options(
  'verifyBackup',
  {
    run: whole(1).notUndefined('verify the newest run'),
    recoveryKey: peer.notUndefined('test no key'),
    trustKeys: listOf(peer),
    onProgress: callback<(bytes: number) => void>(),
    signal: abortSignal
  } satisfies OptionTable<VerifyBackupOptions>
)

export interface VerifiedBackup {
  readonly run: number
  /** the time up to which a restore of the run has everything, as in {@link BackupRun}; undefined after an error */
  readonly moment: Date | undefined
  /** id of the cluster */
  readonly cluster: string
  readonly streams: number
  readonly groups: number
  readonly bytes: number
  /** names of the streams that were unavailable, and aren't in the run */
  readonly missing: readonly string[]
  /** the records that the run lacks, because no node had them */
  readonly holes: readonly BackupHole[]
  /**
   * names of the streams whose last records no majority has signed, because they come from the files of stopped nodes.
   * Only the hashes of those records were verified
   */
  readonly unsigned: readonly string[]
  /** why the run may have only some records of a transaction; absent if it has each one completely or not at all */
  readonly torn?: string | undefined
  /** the errors of all streams that are damaged, are missing or have holes; empty if the run is valid and complete */
  readonly errors: readonly InvalidBackupError[]
}

/**
 * Verifies a backup without a cluster: the checksum of the manifest, every record's hash, and the signatures of each
 * segment's copies for its seal and for the stream's end. If a standby deletes the newest run and some of its files
 * meanwhile, the affected streams are verified in the run that has replaced it.
 *
 * @throws {InvalidBackupError} if the directory contains no backup, or the manifest is damaged
 * @throws {ArchiveUnavailableError} if the directory or the bucket can't be read
 */
export async function verifyBackup (directory: string, options: VerifyBackupOptions = {}): Promise<VerifiedBackup> {
  const { run: chosen, recoveryKey, trustKeys, onProgress, signal } = VERIFY_OPTIONS.of(options)
  const folder = await BackupFolder.open(directory, trustKeys)
  const runs = await Runs.open(folder, chosen)
  const manifest = runs.chosen
  const { run, cluster, streams, catalog, missing = [], torn } = manifest
  const holes = holesOf(streams)
  const errors: InvalidBackupError[] = []
  let bytes = 0

  for (const stream of [catalog, ...streams]) {
    const error = await errorOf(manifest, stream)
    if (error != null && (chosen != null || !await isReplaced(stream))) {
      errors.push(error)
    }
  }

  for (const name of missing) {
    errors.push(new InvalidBackupError(`${name} isn't in run ${run}, because it was unavailable. Back up again`))
  }
  for (const { name, from, to } of holes) {
    errors.push(
      new InvalidBackupError(
        `${name} lacks the heights ${from} to ${
          to - 1
        } in run ${run}, because no node had their segments. Back up again once they are back or trimmed`
      )
    )
  }
  const moment = errors.length === 0 ? await runs.moment() : undefined
  const unsigned = [catalog, ...streams].filter(stream => stream.unsigned != null).map(({ name }) => name)

  return { run, moment, cluster, ...countsOf(manifest), bytes, missing, holes, unsigned, torn, errors }

  /**
   * Returns true if the run was deleted meanwhile, and the newest run has the stream intact or no longer needs it. A
   * standby deletes its light runs within seconds, and later the files that only those runs have needed.
   */
  async function isReplaced ({ id, name }: BackedUpStream): Promise<boolean> {
    if (await folder.manifestIfKept(run) != null) {
      return false
    }
    const newest = await folder.manifest()
    const stream = [newest.catalog, ...newest.streams].find(other => other.id === id)
    if (stream == null) {
      return newest.missing?.includes(name) !== true
    }

    return holesOf([stream]).length === 0 && await errorOf(newest, stream) == null
  }

  async function errorOf (manifest: Manifest, stream: BackedUpStream): Promise<InvalidBackupError | undefined> {
    try {
      await verify(manifest, stream)
      return undefined
    } catch (err) {
      if (!(err instanceof InvalidBackupError)) {
        throw err
      }
      return err
    }
  }

  async function verify (manifest: Manifest, stream: BackedUpStream): Promise<void> {
    const files = await folder.files(stream.id)
    for (const segment of (await segmentsOf(folder, stream)).filter(({ isLost }) => !isLost)) {
      const { number } = segment.descriptor
      await folder.openProof(stream.id, { number, timeline: timelineOf(stream, number) })
      await verifySegment(folder, files, segment, stream, verified => {
        signal?.throwIfAborted()
        bytes += verified
        onProgress?.(bytes)
      })
    }
    // So an operator learns of an obstacle to the migration while the old nodes still run.
    if (stream === manifest.catalog && manifest.version === FORMER_BACKUP_VERSION) {
      await backedUpCatalog(folder, signal ?? new AbortController().signal, manifest)
    }
    const generation = await generationIn(folder, manifest, stream)
    // The records that a compaction has kept are read too. The stream that stores them (the companion) may have a valid
    // chain, and still have other blocks at the heights that the compacted stream names.
    const survivors = generation && survivorsOf(folder, generation)
    while ((await survivors?.next())?.done === false) {
      signal?.throwIfAborted()
    }
    // This branch runs in two cases. If `recoveryKey` is given, `checkKey` tests it. If the stream has no receipt, as
    // when it has no blocks, there may be no key to test, but `backupSource` checks the stream's seals, which a restore
    // needs.
    if (recoveryKey != null || stream.receipt == null) {
      checkKey(stream, (await backupSource(folder, stream)).newest?.sealFrame, recoveryKey)
    }
  }
}

/**
 * Checks that a key may recover a stream.
 *
 * @param sealFrame - the seal that names the segment that a restore would recover; undefined for segment 0
 * @throws {InvalidBackupError} unless the key is one of that segment's recovery keys
 */
function checkKey (stream: BackedUpStream, sealFrame: Uint8Array | undefined, key: string | undefined): void {
  const { id, name, genesis, isLocked } = stream
  const { descriptor } = sealFrame == null ? firstSegment(fromBase64(genesis)) : namedBySeal(id, sealFrame)!
  const { recoveryKeys = [] } = descriptor
  if (key != null && !isLocked && !recoveryKeys.includes(key)) {
    throw new InvalidBackupError(
      `key ${key} can't restore ${name}. That takes one of these recovery keys: ${recoveryKeys.join(', ')}`
    )
  }
}
