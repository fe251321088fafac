/** Objects in an S3-compatible bucket. */
import { createHash } from 'node:crypto'
import { InvalidArgumentError } from '../../../base/errors.js'
import { toBase64, toText } from '../../../chain/index.js'
import { BucketClient } from './bucket-client.js'
import { BucketReader } from './bucket-reader.js'
import { harmfulRulesIn } from './s3-xml.js'
import { SignedSender } from './signed-sender.js'
import type { Clock } from '../../../base/clock.js'
import type { BucketAnswer } from './bucket-client.js'
import type { ListedVersion } from './bucket-reader.js'
import type {
  GetOptions,
  ListedObject,
  ListOptions,
  ObjectBody,
  ObjectStore,
  PutOptions,
  StoreOptions
} from './object-store.js'
import type { Environment } from './signed-sender.js'

/** An upload is sent in pieces of this size, so that it shows progress and doesn't time out on a slow connection. */
const PIECE_BYTES = 1024 * 1024

export class S3Store implements ObjectStore {
  readonly location: string
  readonly #client: BucketClient
  readonly #reader: BucketReader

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
        ...options.headers
      },
      body: pieces(),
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

  async remove (key: string, { signal }: StoreOptions = {}): Promise<void> {
    const purpose = `delete ${key}`
    const send = async (query?: Record<string, string>): Promise<BucketAnswer> =>
      await this.#client.send({ purpose, method: 'DELETE', url: this.#reader.urlOf(key, query), signal })
    const answer = await send()
    if (!answer.isOk && answer.code !== 'NoSuchKey') {
      throw this.#client.refused(purpose, answer)
    }
    if (!answer.isVersioned) {
      return
    }

    const versions: ListedVersion[] = []
    for await (const version of this.#reader.versions(key, { signal })) {
      versions.push(version)
    }
    const own = versions.filter(version => version.key === key)
    // The latest delete marker is deleted last, and only if all versions are gone. Without the marker, a remaining
    // version would become the current object again.
    let isAnyKept = false
    for (const { version, isLatest } of own.sort((a, b) => Number(a.isLatest) - Number(b.isLatest))) {
      if (isLatest && isAnyKept) {
        return
      }
      const deleted = await send({ versionId: version })
      if (deleted.status >= 500 || deleted.status === 429) {
        throw this.#client.refused(purpose, deleted)
      }
      isAnyKept ||= !deleted.isOk && deleted.status !== 404
    }
  }

  async harmfulRules ({ signal }: StoreOptions = {}): Promise<string[] | undefined> {
    const purpose = 'read the lifecycle rules'
    const url = this.#reader.urlOf(undefined, { lifecycle: '' })
    const answer = await this.#client.send({ purpose, method: 'GET', url, signal })
    if (answer.code === 'NoSuchLifecycleConfiguration') {
      return []
    }
    if (answer.code === 'NoSuchBucket' || answer.status === 429 || (answer.status >= 500 && answer.status !== 501)) {
      throw this.#client.refused(purpose, answer)
    }
    const xml = toText(answer.body)

    // A server that doesn't implement lifecycle rules may ignore the query parameter `lifecycle`, and answer with a
    // listing of the bucket.
    return answer.isOk && /<(Bucket)?Lifecycle/.test(xml) ? harmfulRulesIn(xml, this.#reader.prefix) : undefined
  }

  close (): void {
    this.#client.close()
  }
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
