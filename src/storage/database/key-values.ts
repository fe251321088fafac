/** The key-value store that the node's database is built on, ordered by key. */
/** One value put, or removed if it is undefined. */
export type Change = readonly [key: string, value: Uint8Array | undefined]

export interface KeyValues {
  get(key: string): Promise<Uint8Array | undefined>
  /** Like `get`, but blocks the thread. @throws {StorageError} unless another call has opened the database */
  getSync(key: string): Uint8Array | undefined
  /**
   * Applies all of `changes` or none. Calls take effect in order. If `durable`, the changes are on disk when it
   * resolves. @throws {StorageError} if the disk fails
   */
  write(changes: readonly Change[], durable: boolean): Promise<void>
  /** Lists at most `limit` values in key order: keys that begin with `prefix`, starting at `from`. */
  list(prefix: string, from?: string, limit?: number): Promise<Array<[key: string, value: Uint8Array]>>
  close(): Promise<void>
}
