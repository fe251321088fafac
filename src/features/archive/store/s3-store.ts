/** Objects in an S3-compatible bucket. */
import { createHash } from 'node:crypto'
import { InvalidArgumentError } from '../../../base/errors.js'
import { toBase64, toText } from '../../../chain/index.js'
import { BucketClient } from './bucket-client.js'
import { BucketReader } from './bucket-reader.js'
import { harmfulRulesIn, RULES_VARIABLE } from './lifecycle-rules.js'
import { SignedSender } from './signed-sender.js'
import type { Clock } from '../../../base/clock.js'
import type { BucketAnswer } from './bucket-client.js'
import type { ListedVersion } from './bucket-reader.js'
import type {
  GetOptions,
  ListedObject,
  ListOptions,
  ObjectBody,
  ObjectLock,
  ObjectStore,
  PutOptions,
  Removal,
  StoreOptions
} from './object-store.js'
import type { Environment } from './signed-sender.js'

/** An upload is sent in pieces of this size, so that it shows progress and doesn't time out on a slow connection. */
const PIECE_BYTES = 1024 * 1024
const LOCK_MODE = 'x-amz-object-lock-mode'
const LOCK_DATE = 'x-amz-object-lock-retain-until-date'
/** the id of a version that was written while the bucket had no versioning */
const UNVERSIONED = 'null'

export class S3Store implements ObjectStore {
  readonly location: string
  readonly #client: BucketClient
  readonly #reader: BucketReader
  readonly #isVouchedFor: boolean
  /** the harmful rules that the bucket had when they could last be read */
  #harmful: string[] = []

  /**
   * @param url - `s3://bucket/prefix`
   * @throws {InvalidArgumentError} if the environment has an invalid endpoint or region
   */
  constructor (url: URL, env: Environment, clock: Clock) {
    this.location = url.href
    const region = env.AWS_REGION || env.AWS_DEFAULT_REGION || 'us-east-1'
    const bucket = bucketUrlOf(url.host, region, env)
    this.#client = new BucketClient(this.location, new SignedSender(new URL(bucket), region, env), clock)
    this.#reader = new BucketReader(this.#client, bucket, url.pathname)
    this.#isVouchedFor = env[RULES_VARIABLE]?.trim() === 'harmless'
  }

  async put (key: string, body: Uint8Array | ObjectBody, options: PutOptions = {}): Promise<void> {
    const { bytes, md5, chunks } = body instanceof Uint8Array
      ? { bytes: body.length, md5: createHash('md5').update(body).digest(), chunks: [body] }
      : body
    const purpose = `write ${key}`
    /** an error that the caller's chunks have thrown, which must not be reported as a failure of the bucket */
    let failure: unknown
    async function* pieces (): AsyncIterable<Uint8Array> {
      let sent = 0
      try {
        for await (const chunk of chunks) {
          sent += chunk.length
          for (let at = 0; at < chunk.length && sent <= bytes; at += PIECE_BYTES) {
            yield chunk.subarray(at, at + PIECE_BYTES)
          }
        }
      } catch (err) {
        failure = err
        throw err
      }
      if (sent !== bytes) {
        throw new Error(`it has ${sent} bytes instead of ${bytes}`)
      }
    }

    const answer = await this.#client.send({
      purpose,
      method: 'PUT',
      url: this.#reader.urlOf(key),
      headers: {
        'content-length': String(bytes),
        'content-md5': toBase64(md5),
        'content-type': 'application/octet-stream',
        ...options.headers,
        ...lockHeadersOf(options.lock)
      },
      body: { [Symbol.asyncIterator]: () => pieces()[Symbol.asyncIterator]() },
      isRepeatable: body instanceof Uint8Array,
      signal: options.signal
    }).catch((err: unknown) => {
      throw failure ?? err
    })
    if (!answer.isOk) {
      throw this.#client.refused(purpose, answer)
    }
  }

  async get (key: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    return await this.#reader.get(key, options)
  }

  async *list (prefix: string, options: ListOptions = {}): AsyncIterable<ListedObject> {
    yield* this.#reader.list(prefix, options)
    // The earlier versions of objects are listed after the current objects, so that an object that is deleted in
    // between appears in one of the two listings.
    const versions = options.versions === true ? this.#reader.versions(prefix, options) : []
    for await (const { isLatest, isMarker, ...object } of versions) {
      if (!isLatest && !isMarker) {
        yield object
      }
    }
  }

  async remove (key: string, { signal }: StoreOptions = {}): Promise<Removal> {
    // The versions are listed for every key, because MinIO's answer to a deletion doesn't show that versions are left
    // once the bucket's versioning is suspended.
    const before = await this.#versionsOf(key, signal)
    if (before.some(({ isLatest, isMarker }) => isLatest && isMarker)) {
      return await this.#removeVersions(key, before, signal)
    }
    const answer = await this.#delete(key, {}, signal)
    if (!answer.isOk && answer.code !== 'NoSuchKey') {
      throw this.#client.refused(`delete ${key}`, answer)
    }
    const hasMarker = answer.header('x-amz-delete-marker') === 'true'
    if (!hasMarker && before.every(({ version }) => version === UNVERSIONED)) {
      return 'deleted'
    }

    return await this.#removeVersions(key, await this.#versionsOf(key, signal), signal)
  }

  async lockOf (
    { key, version }: Pick<ListedObject, 'key' | 'version'>,
    { signal }: StoreOptions = {}
  ): Promise<ObjectLock | undefined> {
    const purpose = `read the lock of ${key}`
    const url = this.#reader.urlOf(key, version == null ? {} : this.#reader.queryFor(version))
    const answer = await this.#client.send({ purpose, method: 'GET', url, range: { from: 0, to: 1 }, signal })
    if (isOutage(answer)) {
      throw this.#client.refused(purpose, answer)
    }
    const mode = answer.header(LOCK_MODE)
    const untilMs = Date.parse(answer.header(LOCK_DATE) ?? '')

    return mode == null || Number.isNaN(untilMs) ? undefined : { mode, untilMs }
  }

  async harmfulRules ({ signal }: StoreOptions = {}): Promise<string[] | undefined> {
    const purpose = 'read the lifecycle rules'
    const url = this.#reader.urlOf(undefined, { lifecycle: '' })
    const answer = await this.#client.send({ purpose, method: 'GET', url, signal })
    if (answer.code === 'NoSuchBucket' || isOutage(answer)) {
      throw this.#client.refused(purpose, answer)
    }
    const rules = this.#rulesIn(answer)
    this.#harmful = rules ?? this.#harmful

    return rules != null || this.#isVouchedFor || this.#harmful.length > 0 ? this.#harmful : undefined
  }

  close (): void {
    this.#client.close()
  }

  #rulesIn ({ code, isOk, body }: BucketAnswer): string[] | undefined {
    if (code === 'NoSuchLifecycleConfiguration') {
      return []
    }
    const xml = toText(body)

    // A server that doesn't implement lifecycle rules may ignore the query parameter `lifecycle`, and answer with a
    // listing of the bucket.
    return isOk && /<(Bucket)?Lifecycle/.test(xml) ? harmfulRulesIn(xml, this.#reader.prefix) : undefined
  }

  async #versionsOf (key: string, signal: AbortSignal | undefined): Promise<ListedVersion[]> {
    const versions: ListedVersion[] = []
    for await (const version of this.#reader.versions(key, { signal })) {
      if (version.key === key) {
        versions.push(version)
      }
    }

    return versions
  }

  /** Deletes the versions of a deleted object. Its markers stay while a version does, which would otherwise return. */
  async #removeVersions (
    key: string,
    versions: readonly ListedVersion[],
    signal: AbortSignal | undefined
  ): Promise<Removal> {
    let removal: Removal = 'deleted'
    for (const { version } of versions.filter(({ isMarker }) => !isMarker)) {
      const { isOk, status } = await this.#delete(key, this.#reader.queryFor(version), signal)
      if (!isOk && status !== 404) {
        removal = 'retained'
      }
    }
    if (removal === 'deleted') {
      for (const { version } of versions.filter(({ isMarker }) => isMarker)) {
        await this.#delete(key, this.#reader.queryFor(version), signal)
      }
    }

    return removal
  }

  /** Returns the answer, even if the bucket refuses the deletion. */
  async #delete (key: string, query: Record<string, string>, signal: AbortSignal | undefined): Promise<BucketAnswer> {
    const purpose = `delete ${key}`
    const answer = await this.#client.send({ purpose, method: 'DELETE', url: this.#reader.urlOf(key, query), signal })
    if (isOutage(answer)) {
      throw this.#client.refused(purpose, answer)
    }

    return answer
  }
}

/** Returns true for an answer that says nothing about the request, because the server is failing or overloaded. */
function isOutage ({ status }: BucketAnswer): boolean {
  return status === 429 || (status >= 500 && status !== 501)
}

function lockHeadersOf (lock: ObjectLock | undefined): Record<string, string> {
  if (lock == null) {
    return {}
  }
  const seconds = Math.ceil(lock.untilMs / 1000)

  return { [LOCK_MODE]: lock.mode, [LOCK_DATE]: new Date(seconds * 1000).toISOString().replace('.000', '') }
}

function bucketUrlOf (bucket: string, region: string, env: Environment): string {
  if (!/^[\w-]+$/.test(region)) {
    throw new InvalidArgumentError('Invalid AWS_REGION: use a name such as eu-central-1')
  }
  const endpoint = env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL || undefined
  if (endpoint == null) {
    const host = `s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`
    // AWS's TLS certificate doesn't cover a bucket name with dots in the host, so such a name goes into the path.
    return /^[a-z0-9-]+$/.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`
  }
  if (!/^https?:\/\/[^@?#]+$/.test(endpoint) || !URL.canParse(endpoint)) {
    throw new InvalidArgumentError(
      'Invalid AWS_ENDPOINT_URL: use a URL without a password or parameters, such as https://s3.example.com:9000'
    )
  }

  return `${endpoint.replace(/\/+$/, '')}/${bucket}`
}
