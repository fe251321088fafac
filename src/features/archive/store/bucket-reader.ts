/** Reads and lists the objects of an S3-compatible bucket, also in browsers. */
import { toText } from '../../../chain/index.js'
import { COLD_CLASSES } from './lifecycle-rules.js'
import { checkKey } from './object-store.js'
import { elementsOf, textOf } from './s3-xml.js'
import type { BucketClient } from './bucket-client.js'
import type { GetOptions, ListedObject, StoreOptions } from './object-store.js'

/** the maximum size of an object that is read without a range, and so has to fit into memory */
const OBJECT_BYTES_MAX = 2 ** 31 - 1

/** A version of an object, or the marker that says that the object is deleted. */
export interface ListedVersion extends ListedObject {
  readonly version: string
  readonly isLatest: boolean
  readonly isMarker: boolean
}

export class BucketReader {
  readonly #client: BucketClient
  readonly #url: string
  /** the prefix of all keys within the bucket. It is empty, or ends with a slash */
  readonly prefix: string
  /** true once the server has listed versions as Google Cloud Storage does, which calls them generations */
  #hasGenerations = false

  /**
   * @param url - the bucket's URL, without a slash at its end
   * @param path - the location within the bucket, as in a URL: empty, or beginning with a slash
   */
  constructor (client: BucketClient, url: string, path: string) {
    this.#client = client
    this.#url = url
    this.prefix = path === '' ? '' : `${decodeURIComponent(path.slice(1))}/`
  }

  /** Returns the URL of an object, or without a key that of the bucket. */
  urlOf (key: string | undefined, query: Readonly<Record<string, string>> = {}): string {
    if (key != null) {
      checkKey(key)
    }
    const path = key == null ? '' : `/${(this.prefix + key).split('/').map(encoded).join('/')}`
    const search = Object.entries(query).map(([name, value]) => `${name}=${encoded(value)}`).join('&')

    return `${this.#url}${path}${search === '' ? '' : `?${search}`}`
  }

  /** Returns the parameters of a request for a version that this reader has listed. */
  queryFor (version: string): Record<string, string> {
    return this.#hasGenerations ? { generation: version } : { versionId: version }
  }

  async get (key: string, { range, into, signal }: GetOptions = {}): Promise<Uint8Array | undefined> {
    const purpose = `read ${key}`
    const url = this.urlOf(key)
    if (range != null && range.from === range.to) {
      return new Uint8Array(0)
    }
    const answer = await this.#client.send({
      purpose,
      method: 'GET',
      url,
      range,
      into,
      bytesMax: OBJECT_BYTES_MAX,
      signal
    })
    if (!answer.isOk && answer.code !== 'NoSuchKey') {
      throw this.#client.refused(purpose, answer)
    }

    return answer.isOk ? answer.body : undefined
  }

  async *list (prefix: string, { signal }: StoreOptions = {}): AsyncIterable<ListedObject> {
    for await (const page of this.#pages(prefix, 'objects', signal)) {
      yield* this.#entriesOf(page, 'Contents', prefix).map(({ object }) => object)
    }
  }

  /**
   * Lists the versions and the delete markers of the objects whose keys begin with `prefix`. It yields nothing if the
   * server doesn't implement versioning.
   */
  async *versions (prefix: string, { signal }: StoreOptions = {}): AsyncIterable<ListedVersion> {
    for await (const page of this.#pages(prefix, 'versions', signal)) {
      this.#hasGenerations ||= !page.includes('</ListVersionsResult>') && page.includes('<Generation>')
      for (const name of ['Version', 'DeleteMarker']) {
        yield* this.#entriesOf(page, name, prefix).map(({ object, xml }) => ({
          ...object,
          version: textOf(xml, 'VersionId') ?? textOf(xml, 'Generation') ?? 'null',
          isLatest: textOf(xml, 'IsLatest') === 'true',
          isMarker: name === 'DeleteMarker'
        }))
      }
    }
  }

  async *#pages (prefix: string, what: 'objects' | 'versions', signal: AbortSignal | undefined): AsyncIterable<string> {
    const isOfVersions = what === 'versions'
    const query: Record<string, string> = isOfVersions ? { versions: '' } : { 'list-type': '2' }
    const purpose = `list the ${what}${prefix === '' ? '' : ` of ${prefix}`}`
    const requested = new Set<string>()
    for (let next: Record<string, string> = {};;) {
      const url = this.urlOf(undefined, { ...query, prefix: this.prefix + prefix, ...next })
      if (requested.has(url)) {
        throw this.#client.failed(purpose, 'the server repeats a page of the listing')
      }
      requested.add(url)
      const answer = await this.#client.send({ purpose, method: 'GET', url, signal })
      if (isOfVersions && answer.status === 501) {
        return
      }
      if (!answer.isOk) {
        throw this.#client.refused(purpose, answer)
      }
      const page = toText(answer.body)
      // Google Cloud Storage lists versions under the same root element as objects.
      const isListing = page.includes('</ListBucketResult>')
        ? !isOfVersions || !page.includes('<Contents>')
        : isOfVersions && page.includes('</ListVersionsResult>')
      if (!isListing) {
        throw this.#client.failed(purpose, 'the answer is not a listing. Check the URL of the server')
      }
      yield page
      if (textOf(page, 'IsTruncated') !== 'true') {
        return
      }
      const markers = !isOfVersions ? { 'continuation-token': textOf(page, 'NextContinuationToken') } : {
        'key-marker': textOf(page, 'NextKeyMarker'),
        'version-id-marker': textOf(page, 'NextVersionIdMarker'),
        marker: textOf(page, 'NextMarker'),
        'generation-marker': textOf(page, 'NextGenerationMarker')
      }
      next = Object.fromEntries(
        Object.entries(markers).flatMap(([name, value = '']) => value === '' ? [] : [[name, value]])
      )
    }
  }

  #entriesOf (page: string, name: string, prefix: string): Array<{ object: ListedObject, xml: string }> {
    return elementsOf(page, name).flatMap(xml => {
      const key = textOf(xml, 'Key') ?? ''
      const bytes = Number(textOf(xml, 'Size') ?? 0)
      const modifiedMs = Date.parse(textOf(xml, 'LastModified') ?? '')
      if (!Number.isSafeInteger(bytes) || bytes < 0 || Number.isNaN(modifiedMs)) {
        throw this.#client.failed(`list the objects of ${prefix}`, 'the listing has an invalid size or time')
      }
      const cold = COLD_CLASSES.includes(textOf(xml, 'StorageClass') ?? '') ? { isCold: true } as const : {}

      // Keys that end with a slash are left out, because some programs and servers represent a folder by an empty
      // object.
      return key.startsWith(this.prefix + prefix) && !key.endsWith('/')
        ? [{ object: { key: key.slice(this.prefix.length), bytes, modifiedMs, ...cold }, xml }]
        : []
    })
  }
}

/**
 * Percent-encodes a part of a URL in the same way as AWS signatures do, which is stricter than `encodeURIComponent`.
 */
function encoded (text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, mark => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`)
}
