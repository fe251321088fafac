/** A bucket that anyone may read and list, through `fetch`, so that it also works in browsers. */
import { InvalidArgumentError } from '../../../base/errors.js'
import { BucketClient } from './bucket-client.js'
import { BucketReader } from './bucket-reader.js'
import type { Clock } from '../../../base/clock.js'
import type { HttpSender } from './bucket-client.js'
import type { GetOptions, ListedObject, ObjectStore, StoreOptions } from './object-store.js'

const FETCH: HttpSender = {
  send: async ({ url, headers = {} }, signal) => {
    const response = await fetch(url, { headers, signal, redirect: 'manual' })
    return {
      status: response.status,
      header: name => response.headers.get(name) ?? undefined,
      chunks: chunksOf(response.body)
    }
  },
  close: () => {}
}

export class PublicStore implements ObjectStore {
  readonly location: string
  /**
   * The bucket's name may be the first part of the URL's path, or part of its host name, and the URL doesn't show
   * which. So there is one reader for each interpretation, until the first listing shows which of them is right.
   */
  #readers: readonly [BucketReader, BucketReader?]

  constructor (url: URL, clock: Clock) {
    const path = url.pathname.replace(/\/$/, '')
    this.location = url.origin + path
    const client = new BucketClient(this.location, FETCH, clock)
    const byHost = new BucketReader(client, url.origin, path)
    const [, bucket] = path.split('/')
    this.#readers = bucket == null
      ? [byHost]
      : [new BucketReader(client, `${url.origin}/${bucket}`, path.slice(bucket.length + 1)), byHost]
  }

  async get (key: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    return await this.#readers[0].get(key, options)
  }

  async *list (prefix: string, options?: StoreOptions): AsyncIterable<ListedObject> {
    const [first, second] = this.#readers
    if (second == null) {
      yield* first.list(prefix, options)
      return
    }
    const listWith = async (reader: BucketReader): Promise<ListedObject[]> => {
      const objects = []
      for await (const object of reader.list(prefix, options)) {
        objects.push(object)
      }
      this.#readers = [reader]
      return objects
    }

    yield* await listWith(first).catch(async (err: unknown) =>
      await listWith(second).catch(() => {
        throw err
      })
    )
  }

  async put (): Promise<void> {
    throw this.#readOnly()
  }

  async remove (): Promise<never> {
    throw this.#readOnly()
  }

  async lockOf (): Promise<undefined> {
    return undefined
  }

  async harmfulRules (): Promise<undefined> {
    return undefined
  }

  close (): void {}

  #readOnly (): InvalidArgumentError {
    return new InvalidArgumentError(
      `${this.location} can only be read. To write, use s3://BUCKET/PREFIX, and name the server in AWS_ENDPOINT_URL`
    )
  }
}

/** Yields the chunks of a body through its reader, because Safari can't iterate over a `ReadableStream`. */
async function* chunksOf (body: ReadableStream<Uint8Array> | null): AsyncIterable<Uint8Array> {
  const reader = body?.getReader()
  for (let next = await reader?.read(); next?.done === false; next = await reader!.read()) {
    yield next.value
  }
}
