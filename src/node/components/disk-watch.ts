import { Job } from '../../actors/runtime/job.js'
import { StorageError } from '../../base/errors.js'
import type { JobOptions } from '../../actors/runtime/job.js'
import type { ReplicateHub } from '../../protocols/replicate/hub.js'
import type { Storage } from '../../storage/segment-store.js'

const CHECK_EVERY_MS = 5_000
/** the disk counts as hung if it finishes neither the check of the data directory nor any sync for this long, in ms */
const HUNG_MS = 10_000
/**
 * `HUNG_MS` is counted in timer steps of this length, in ms, so that a stall of the process counts as only one step.
 */
const STEP_MS = 250

export interface DiskWatchOptions extends JobOptions {
  readonly storage: Pick<Storage, 'checkDisk'> & { readonly syncs: { readonly lastMs: number } }
  readonly hub: Pick<ReplicateHub, 'withdraw'>
}

/**
 * Checks every few seconds that the data directory can be written to, and logs when that changes. While the disk
 * doesn't answer at all, the node withdraws from replication. Otherwise its heartbeats would keep it the master of
 * segments that it can't write.
 */
export class DiskWatch extends Job {
  readonly #options: DiskWatchOptions
  /** the last error of a write to the data directory; undefined if it is writable */
  trouble: string | undefined

  constructor (options: DiskWatchOptions) {
    super('checking the disk', CHECK_EVERY_MS, options)
    this.#options = options
  }

  protected async run (): Promise<void> {
    const { storage, log, hub } = this.#options
    const stopWaiting = this.#watchForHang()
    const trouble = await storage.checkDisk().finally(stopWaiting)
    hub.withdraw(undefined)
    if (trouble != null && this.trouble == null) {
      log.error(
        'the data directory can not be written to, so this node is not ready and takes no new segments: %s',
        trouble
      )
    } else if (trouble == null && this.trouble != null) {
      log.warn('the data directory can be written to again')
    }
    this.trouble = trouble
  }

  /**
   * Watches the disk until the returned function is called, and reports it as hung if it finishes no sync for
   * `HUNG_MS`. A disk that still finishes syncs is only slow.
   */
  #watchForHang (): () => void {
    const { storage: { syncs }, clock, log, hub } = this.#options
    let syncedMs = syncs.lastMs
    let waitedMs = 0
    const stop = clock.every(STEP_MS, () => {
      waitedMs = syncs.lastMs === syncedMs ? waitedMs + STEP_MS : 0
      syncedMs = syncs.lastMs
      if (waitedMs >= HUNG_MS) {
        stop()
        this.trouble = `the node's disk has not answered for ${HUNG_MS / 1000} s`
        log.error('%s, so it gives up its masterships until the disk answers. Check the disk', this.trouble)
        hub.withdraw(new StorageError(this.trouble))
      }
    })

    return stop
  }
}
