import type { Change, KeyValues } from '../../src/storage/database/key-values.js'

/** A database in memory, and others that differ from it by one value. */
export class MapValues implements KeyValues {
  readonly #values: Map<string, Uint8Array>

  constructor (values: Iterable<readonly [string, Uint8Array]> = []) {
    this.#values = new Map(values)
  }

  with (key: string, value: Uint8Array): MapValues {
    return new MapValues([...this.#values, [key, value]])
  }

  async get (key: string): Promise<Uint8Array | undefined> {
    return this.getSync(key)
  }

  getSync (key: string): Uint8Array | undefined {
    return this.#values.get(key)
  }

  async write (changes: readonly Change[]): Promise<void> {
    for (const [key, value] of changes) {
      if (value == null) {
        this.#values.delete(key)
      } else {
        this.#values.set(key, value)
      }
    }
  }

  async list (prefix: string, from = '', limit = Infinity): Promise<Array<[string, Uint8Array]>> {
    return [...this.#values].filter(([key]) => key.startsWith(prefix) && key >= from).sort(([a], [b]) => a < b ? -1 : 1)
      .slice(0, limit)
  }

  async close (): Promise<void> {}
}
