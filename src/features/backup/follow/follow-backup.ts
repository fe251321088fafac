import { Cancellation } from '../../../base/abort.js'
import { systemClock } from '../../../base/clock.js'
import {
  CatenaryError,
  InvalidArgumentError,
  InvalidBackupError,
  NotAllowedError,
  StreamUnavailableError,
  UpgradeNeededError
} from '../../../base/errors.js'
import { abortSignal, callback, milliseconds, Options, whole } from '../../../base/options.js'
import { BACKUP_RIGHTS } from '../../../cluster/state/backups.js'
import { readMarker } from '../../archive/store/layout.js'
import { openStore } from '../../archive/store/open-store.js'
import { BackupFolder } from '../folder/backup-folder.js'
import { checkLasting, RUN_OPTIONS } from '../backup.js'
import { CachingStore } from '../folder/caching-store.js'
import { clusterWithRights } from '../copy/check-rights.js'
import { lockFolder } from '../folder/folder-lock.js'
import { isComplete } from '../folder/manifest.js'
import { PauseBudget } from './pause-budget.js'
import { Standby } from './standby.js'
import { refuseFormerNodes } from '../../../former/backup/refuse-former-nodes.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { OptionTable } from '../../../base/options.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { BackupOptions } from '../backup.js'
import type { FolderLock } from '../folder/folder-lock.js'
import type { StandbyRun } from './standby.js'

/** An error that needs an operator must occur this often in a row, because a single node may have caused it. */
const REFUSALS_MAX = 3
const REFUSALS = [InvalidArgumentError, InvalidBackupError, NotAllowedError, UpgradeNeededError]

/** The state of a standby. It is reported at the start, after each run, and after each failure. */
export interface StandbyStatus {
  /** The backup has everything that was acknowledged before this time. It is undefined until a run is complete. */
  readonly moment: Date | undefined
  /** the run that was just written */
  readonly written?: StandbyRun
  /** why the last attempt has failed */
  readonly error?: Error
}

export interface FollowBackupOptions extends Pick<BackupOptions, 'keep' | 'pauseMaxMs'> {
  /** most bytes to read per second. It must be more than the cluster receives @default unlimited */
  readonly bytesPerSecond?: number | undefined
  /** the shortest time between the beginnings of two runs, in ms, at least 1,000 @default 2000 */
  readonly everyMs?: number | undefined
  /** the time between two full runs, in ms, at least 1,000 @default one hour */
  readonly fullEveryMs?: number | undefined
  readonly onStatus?: ((status: StandbyStatus) => void) | undefined
  /** When this signal aborts, the call makes one more run, and resolves. @default never */
  readonly finish?: AbortSignal | undefined
  /** ends the call without another run */
  readonly signal?: AbortSignal | undefined
}

const FOLLOW_OPTIONS = new Options(
  'followBackup',
  {
    ...RUN_OPTIONS,
    bytesPerSecond: whole(1),
    everyMs: milliseconds(1_000).or(2_000),
    fullEveryMs: milliseconds(1_000).or(3_600_000),
    onStatus: callback<(status: StandbyStatus) => void>(),
    finish: abortSignal
  } satisfies OptionTable<FollowBackupOptions>
)

/**
 * Keeps a backup a few seconds behind its cluster, as a standby that `restore` can promote. It keeps trying while the
 * cluster or the bucket is unreachable. It resolves with the last run, which has everything that was acknowledged
 * before `finish` aborted.
 *
 * @throws {StreamUnavailableError} or another retryable error, if that last run fails or is incomplete
 * @throws {NotAllowedError} unless the client's key has the rights `observe` and `read` on all streams
 * @throws {InvalidArgumentError} if the location contains anything else, or another process writes to it
 * @throws {InvalidBackupError} if a file is damaged, the last run has problems, or a restored cluster has taken the
 *   backup over
 */
export async function followBackup (
  client: CoreClient,
  directory: string,
  options: FollowBackupOptions = {}
): Promise<StandbyRun> {
  const loop = new StandbyLoop(client, directory, FOLLOW_OPTIONS.of(options))
  try {
    await loop.repeat()
    return await loop.finish()
  } finally {
    await loop.close()
  }
}

/** Decides when a standby runs, and which failures end it. */
class StandbyLoop {
  readonly #client: CoreClient
  readonly #uncached: ObjectStore
  readonly #store: CachingStore
  readonly #options: ReturnType<typeof FOLLOW_OPTIONS.of>
  #lock: FolderLock | undefined
  #standby: Standby | undefined
  #moment: Date | undefined

  constructor (client: CoreClient, directory: string, options: ReturnType<typeof FOLLOW_OPTIONS.of>) {
    this.#client = client
    this.#uncached = openStore(directory)
    this.#store = new CachingStore(this.#uncached, { isOnlyWriter: true })
    this.#options = options
  }

  async repeat (): Promise<void> {
    const { everyMs, onStatus } = this.#options
    const stop = new Cancellation(this.#options.signal, this.#options.finish, this.#client.context.calls.closed)
    const { signal } = stop
    const budget = new PauseBudget()
    let refusals = 0
    try {
      while (!signal.aborted) {
        const beganMs = systemClock.nowMs()
        try {
          await this.#run(signal)
          refusals = 0
        } catch (err) {
          if (signal.aborted) {
            return
          }
          this.#lock?.lost.throwIfAborted()
          refusals = REFUSALS.some(kind => err instanceof kind) ? refusals + 1 : 0
          if (!(err instanceof CatenaryError) || refusals >= (this.#standby == null ? 1 : REFUSALS_MAX)) {
            throw err
          }
          onStatus?.({ moment: this.#moment, error: err })
        }
        const nextMs = Math.max(beganMs + everyMs, budget.nextAfter(beganMs, this.#standby?.pausedMs ?? 0))
        await systemClock.delay(Math.max(0, nextMs - systemClock.nowMs()), signal)
      }
    } finally {
      stop.release()
    }
  }

  async finish (): Promise<StandbyRun> {
    const { signal = new AbortController().signal } = this.#options
    signal.throwIfAborted()
    this.#standby ??= await this.#open(signal)
    await this.#standby.prepareLastRun(signal)
    let last = await this.#run(signal)
    if (incompleteIn(last).length > 0) {
      last = await this.#run(signal)
    }
    const lacked = incompleteIn(last)
    if (lacked.length > 0) {
      throw new StreamUnavailableError(
        lacked[0]!,
        [],
        [`the last run, ${last.run}, may lack records of ${lacked.join(', ')}. Back up again before a planned switch`]
      )
    }
    checkLasting(last.run, last.problems)

    return last
  }

  async close (): Promise<void> {
    await this.#lock?.release()
    this.#store.close()
  }

  async #run (signal: AbortSignal): Promise<StandbyRun> {
    this.#standby ??= await this.#open(signal)
    const stop = new Cancellation(signal, this.#lock!.lost)
    try {
      return await this.#standby.run(stop.signal)
    } finally {
      stop.release()
    }
  }

  async #open (signal: AbortSignal): Promise<Standby> {
    const client = this.#client
    const store = this.#store
    const { onStatus } = this.#options
    // The age matters most while the cluster is unreachable, so it is read first.
    if (this.#moment == null && (await readMarker(store, { signal }))?.format === 'backup') {
      this.#moment = await consistentMomentOf(await BackupFolder.open(store))
      onStatus?.({ moment: this.#moment })
    }
    const cluster = await clusterWithRights(client, BACKUP_RIGHTS, 'back up', signal)
    await refuseFormerNodes(client, cluster, signal)
    const claimed = await BackupFolder.claim(store, cluster, client.trustKeys)
    this.#lock ??= await lockFolder(store)
    const folder = claimed.under(this.#lock)
    const uncached = claimed.under({ store: this.#uncached })
    const onRun = (written: StandbyRun, moment: Date | undefined): void => {
      this.#moment = moment
      onStatus?.({ moment, written })
    }

    return await Standby.open(
      { ...this.#options, client, store, folder, uncached, lock: this.#lock, moment: this.#moment, onRun },
      signal
    )
  }
}

/** Returns the names of the streams of which a run may lack records. */
function incompleteIn ({ missing, disputed, holes }: StandbyRun): string[] {
  return [...new Set([...missing, ...[...disputed, ...holes].map(({ name }) => name)])]
}

/** Returns the moment of the newest run that is complete and isn't torn. */
async function consistentMomentOf (folder: BackupFolder): Promise<Date | undefined> {
  for (const run of (await folder.runs()).reverse()) {
    const manifest = await folder.manifestIfKept(run)
    if (manifest != null && isComplete(manifest) && manifest.torn == null) {
      return new Date(manifest.moment)
    }
  }

  return undefined
}
