import { Job } from '../actors/runtime/job.js'
import type { JobOptions } from '../actors/runtime/job.js'
import type { Storage } from '../storage/segment-store.js'

const CHECK_EVERY_MS = 5_000

/** Checks every few seconds that the data directory can be written to, and logs when that changes. */
export class DiskWatch extends Job {
  readonly #storage: Pick<Storage, 'checkDisk'>
  readonly #log: JobOptions['log']
  /** the last error of a write to the data directory; undefined if it is writable */
  trouble: string | undefined

  constructor (storage: Pick<Storage, 'checkDisk'>, options: JobOptions) {
    super('checking the disk', CHECK_EVERY_MS, options)
    this.#storage = storage
    this.#log = options.log
  }

  protected async run (): Promise<void> {
    const before = this.trouble
    this.trouble = await this.#storage.checkDisk()
    if (this.trouble != null && before == null) {
      this.#log.error(
        'the data directory can not be written to, so this node is not ready and takes no new segments: %s',
        this.trouble
      )
    } else if (this.trouble == null && before != null) {
      this.#log.warn('the data directory can be written to again')
    }
  }
}
