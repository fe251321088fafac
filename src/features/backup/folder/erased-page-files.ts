/** The erased heights of the backup's catalog, as one file for each page. A run only writes the changed pages. */
import { inParallel } from '../../../base/in-parallel.js'
import { REQUEST_PREFIX } from '../../../cluster/state/erased-heights.js'
import type { PageStore } from '../../../cluster/state/erased-heights.js'
import type { BackupFolder } from './backup-folder.js'

const PREFIX = 'erased'
const REQUESTS_AT_ONCE = 16

export class ErasedPageFiles implements PageStore {
  readonly #folder: BackupFolder
  readonly #contents = new Map<string, Uint8Array>()

  constructor (folder: BackupFolder) {
    this.#folder = folder
  }

  /** Reads all files, because a bucket can't be read synchronously later. A damaged file is left out. */
  async list (prefix: string): Promise<Array<[string, Uint8Array]>> {
    await inParallel(await this.#folder.keys(PREFIX), REQUESTS_AT_ONCE, async key => {
      const content = await this.#folder.readChecked(key)
      if (content instanceof Uint8Array) {
        this.#contents.set(key, content)
      }
    })

    return [...this.#contents].filter(([key]) => key.startsWith(prefix))
  }

  getSync (key: string): Uint8Array | undefined {
    return this.#contents.get(key)
  }

  async write (changes: ReadonlyArray<readonly [string, Uint8Array]>): Promise<void> {
    // A backup never lists the requests, and the catalog's records have them.
    const pages = changes.filter(([key]) => !key.startsWith(REQUEST_PREFIX))
    await inParallel(pages, REQUESTS_AT_ONCE, async ([key, content]) => {
      await this.#folder.writeChecked(key, content)
      this.#contents.set(key, content)
    })
  }
}
