import { StorageError } from '../../base/errors.js'
import type { Change, KeyValues } from './key-values.js'

/** A database that is opened on first use, so that it doesn't slow down the node's start. */
export class LazyKeyValues implements KeyValues {
  readonly #open: () => Promise<KeyValues>
  #opening: Promise<KeyValues> | undefined
  #values: KeyValues | undefined

  constructor (open: () => Promise<KeyValues>) {
    this.#open = open
  }

  async get (key: string): Promise<Uint8Array | undefined> {
    return await (await this.#opened()).get(key)
  }

  getSync (key: string): Uint8Array | undefined {
    if (this.#values == null) {
      throw new StorageError(`Could not read ${key}, because the database isn't open`)
    }

    return this.#values.getSync(key)
  }

  async write (changes: readonly Change[], durable: boolean): Promise<void> {
    await (await this.#opened()).write(changes, durable)
  }

  async list (prefix: string, from?: string, limit?: number): Promise<Array<[key: string, value: Uint8Array]>> {
    return await (await this.#opened()).list(prefix, from, limit)
  }

  async close (): Promise<void> {
    const values = await this.#opening?.catch(() => undefined) // the caller that opened it got the error
    await values?.close()
  }

  /** After a failure, the next caller tries again. */
  async #opened (): Promise<KeyValues> {
    this.#opening ??= this.#open().catch((err: unknown) => {
      this.#opening = undefined
      throw err
    })
    this.#values = await this.#opening

    return this.#values
  }
}
