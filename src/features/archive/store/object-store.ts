import { InvalidArgumentError } from '../../../base/errors.js'

/** An object, as a listing describes it. */
export interface ListedObject {
  /** relative to the store's location, with `/` between its parts */
  readonly key: string
  readonly bytes: number
  /** when the store received it, in milliseconds since 1970, by the store's clock */
  readonly modifiedMs: number
  /** Set only in listings with `versions`, for an earlier version that the bucket still keeps. */
  readonly version?: string
  /** Set if the bucket has moved the object to a storage class in which it can't be read. */
  readonly isCold?: true
}

/** The contents of an object that is too large for memory. */
export interface ObjectBody {
  readonly bytes: number
  /** the MD5 of all chunks, 16 bytes, which S3 compares with what it receives */
  readonly md5: Uint8Array
  /** The contents in order. The producer may reuse a chunk's memory once the next chunk is requested. */
  readonly chunks: AsyncIterable<Uint8Array>
}

/** The bytes `[from, to)` of an object. */
export interface ByteRange {
  readonly from: number
  readonly to: number
}

/** The object lock with which a bucket protects one version of an object from deletion. */
export interface ObjectLock {
  /** `GOVERNANCE` or `COMPLIANCE` */
  readonly mode: string
  /** when the lock ends or has ended, in milliseconds since 1970 */
  readonly untilMs: number
}

/** `retained` means that the object is deleted, but the bucket has refused to delete one of its versions. */
export type Removal = 'deleted' | 'retained'

export interface StoreOptions {
  readonly signal?: AbortSignal | undefined
}

export interface GetOptions extends StoreOptions {
  readonly range?: ByteRange | undefined
  /** a buffer of the range's length, which the store may fill and return instead of allocating memory */
  readonly into?: Uint8Array | undefined
}

export interface PutOptions extends StoreOptions {
  /** HTTP headers with which a bucket serves the object, with names in lower case */
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** replaces the bucket's default lock */
  readonly lock?: ObjectLock | undefined
}

export interface ListOptions extends StoreOptions {
  readonly versions?: boolean
}

/**
 * A bucket or a directory. It has only the operations on which all S3 servers agree: there are no conditional writes,
 * and listings have no order.
 *
 * Every method throws `ArchiveUnavailableError` if the store fails or refuses. That error never means that an object is
 * missing.
 */
export interface ObjectStore {
  /** The URL or the path, for messages. It never contains credentials. */
  readonly location: string

  /**
   * Writes an object durably. The object is either complete or absent. A failed call may still write it, so try again
   * with another key.
   */
  put(key: string, body: Uint8Array | ObjectBody, options?: PutOptions): Promise<void>

  /** Reads an object or a range of it, which must lie within the object. Returns undefined if there is no object. */
  get(key: string, options?: GetOptions): Promise<Uint8Array | undefined>

  /**
   * Lists the objects whose keys begin with `prefix`, in any order. With `versions`, it also lists the earlier versions
   * that the bucket keeps, including those of deleted objects.
   */
  list(prefix: string, options?: ListOptions): AsyncIterable<ListedObject>

  /**
   * Deletes an object, and all its versions where the bucket permits it. A missing object is no error, so a repeat
   * deletes the versions that an earlier call had to leave.
   */
  remove(key: string, options?: StoreOptions): Promise<Removal>

  /** Returns the lock of a listed object or version, or undefined if it has none or the bucket doesn't show it. */
  lockOf(object: Pick<ListedObject, 'key' | 'version'>, options?: StoreOptions): Promise<ObjectLock | undefined>

  /**
   * Describes the bucket's enabled lifecycle rules that expire objects of this location, or make them unreadable.
   * Returns undefined if the rules are unknown. `threatsOf` says what the result means.
   */
  harmfulRules(options?: StoreOptions): Promise<string[] | undefined>

  /** Closes idle connections. */
  close(): void
}

/**
 * Returns true for the key of a temporary file, which a `DirectoryStore` is still writing, or which a crashed process
 * has left behind.
 */
export function isTemporary (key: string): boolean {
  return /\.[0-9a-f]{12}\.tmp$/.test(key)
}

/** @throws {InvalidArgumentError} if the key could name something outside of the store's location */
export function checkKey (key: string): void {
  if (key.split(/[/\\]/).some(part => part === '' || part === '.' || part === '..')) {
    throw new InvalidArgumentError(`Invalid key ${JSON.stringify(key)}: its parts can't be empty, "." or ".."`)
  }
}
