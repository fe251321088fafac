/**
 * The DHT behind a port: kad-dht's events, keys, errors and pitfalls are only handled in this file.
 *
 * A pitfall of kad-dht: a get sends corrections to nodes with older records before it yields its result, and fails if
 * one of them rejects its correction. The answers are therefore taken from the events.
 */
import { peerDiscoverySymbol } from '@libp2p/interface'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { base32 } from 'multiformats/bases/base32'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { bytesEqual, idToHash } from '../chain/index.js'
import { CatenaryError, DeadlineError, InternalError, InvalidRecordError } from '../base/errors.js'
import { compareTails, readTailRecord } from './tail-record.js'
import type { KadDHT, QueryEvent } from '@libp2p/kad-dht'
import type { Datastore } from 'interface-datastore'
import type { SegmentId, StreamId } from '../chain/index.js'
import type { PeerAddresses } from '../protocols/directory/service.js'
import type { ContentDirectory, TailCheck } from './ports.js'
import type { TailPlace } from './tail-record.js'

/** namespace of the keys, which kad-dht uses to find validators and selectors */
export const DHT_NAMESPACE = 'catenary'
/** maximum number of different records of one stream that a read considers: there are no more than replicas */
const RECORDS_MAX = 32
/** maximum number of providers of a segment to find */
const PROVIDERS_MAX = 16
/** number of characters of the cluster's id that separate its DHT from others: 75 bits */
const CLUSTER_PREFIX_LENGTH = 16
/** number of parallel queries: a private DHT is small, and each query costs CPU */
const DHT_ALPHA = 3
const DHT_REPROVIDE_CONCURRENCY = 2
/** kad-dht stores each record under this prefix and its key in base32 */
const RECORDS_PREFIX = '/dht/record/'
const RAW_CODEC = 0x55
const SHA2_256 = 0x12

/** Returns the DHT key of a stream's tail. */
export function tailKey (stream: StreamId): Uint8Array {
  return Buffer.from(`/${DHT_NAMESPACE}/${stream}`)
}

/** Returns the DHT's identifier for a segment: its id is already a SHA-256 hash. */
export function segmentCid (segment: SegmentId): CID {
  return CID.createV1(RAW_CODEC, createDigest(SHA2_256, idToHash(segment)))
}

/**
 * Validator and selector of tail records. kad-dht needs them when it is created, before the check exists that they use.
 */
export class TailRules {
  #check: TailCheck | undefined

  checkBy (judge: TailCheck): void {
    this.#check = judge
  }

  /** @throws {InvalidRecordError} if the record must not be stored or used under this key */
  readonly validate = async (key: Uint8Array, record: Uint8Array): Promise<void> => {
    if (this.#check == null) {
      throw new InvalidRecordError('the node has not started yet')
    }

    const { standing, reason, tail } = await this.#check(record)
    if (tail == null || (standing !== 'good' && standing !== 'unknown')) {
      throw new InvalidRecordError(reason)
    }
    if (!bytesEqual(key, tailKey(tail.stream))) {
      throw new InvalidRecordError(`it is of stream ${tail.stream}, not of its key`)
    }
  }

  /** Returns the index of the newest record. */
  readonly select = (key: Uint8Array, records: readonly Uint8Array[]): number => {
    const places = records.map(placeOf)
    let best = 0
    for (let index = 1; index < places.length; index++) {
      if (isNewer(places[index], places[best])) {
        best = index
      }
    }

    return best
  }
}

export interface KadDirectoryOptions {
  readonly dht: KadDHT
  readonly datastore: Datastore
  /** the rules that `dht` was created with */
  readonly rules: TailRules
  /** peer id of this node, which is removed from the results */
  readonly self: string
  /** called with errors that don't make the call fail */
  readonly onError?: (err: unknown, what: string) => void
}

export class KadDirectory implements ContentDirectory {
  readonly #dht: KadDHT
  readonly #datastore: Datastore
  readonly #rules: TailRules
  readonly #self: string
  readonly #onError: (err: unknown, what: string) => void

  constructor ({ dht, datastore, rules, self, onError = () => {} }: KadDirectoryOptions) {
    this.#dht = dht
    this.#datastore = datastore
    this.#rules = rules
    this.#self = self
    this.#onError = onError
  }

  checkBy (judge: TailCheck): void {
    this.#rules.checkBy(judge)
  }

  async putTail (record: Uint8Array, signal: AbortSignal): Promise<number> {
    const key = tailKey(readTailRecord(record).stream)
    let taken = 0
    try {
      await this.#drain(this.#dht.put(key, record, { signal }), signal, event => {
        if (event.name === 'PEER_RESPONSE' && event.messageName === 'PUT_VALUE') {
          taken++
        }
      })
    } catch (err) {
      // No node takes a record if this one already stores a newer one.
      if (((err as Error).cause as Error | undefined)?.name !== 'StaleRecordError') {
        throw err
      }
    }

    return taken
  }

  async getTail (stream: StreamId, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const key = tailKey(stream)
    const found: Uint8Array[] = []
    const offer = (value: Uint8Array): void => {
      if (found.length < RECORDS_MAX && !found.some(known => bytesEqual(known, value))) {
        found.push(value)
      }
    }

    try {
      await this.#drain(this.#dht.get(key, { signal }), signal, event => {
        if (event.name === 'VALUE') {
          offer(event.value)
        } else if (event.name === 'PEER_RESPONSE' && event.record != null) {
          offer(event.record.value)
        }
      })
    } catch (err) {
      if (found.length === 0) {
        throw err
      }
      this.#onError(err, `reading the tail of ${stream} from the DHT`)
    }

    const valid = await this.#onlyValid(key, found)

    return valid[this.#rules.select(key, valid)]
  }

  async provide (segment: SegmentId, signal: AbortSignal): Promise<void> {
    await this.#drain(this.#dht.provide(segmentCid(segment), { signal }), signal)
  }

  async withdraw (segment: SegmentId): Promise<void> {
    await this.#dht.cancelReprovide(segmentCid(segment))
  }

  async prune (isPurged: (stream: StreamId) => boolean): Promise<void> {
    for await (const key of this.#datastore.queryKeys({ prefix: RECORDS_PREFIX })) {
      if (isPurged(Buffer.from(base32.baseDecode(key.baseNamespace())).toString().slice(tailKey('').length))) {
        await this.#datastore.delete(key)
      }
    }
  }

  async isProvided (segment: SegmentId, signal: AbortSignal): Promise<boolean> {
    let isProvided = false
    // the first results are those that this node has itself
    await this.#drain(this.#dht.findProviders(segmentCid(segment), { signal }), signal, event => {
      isProvided = event.name === 'PEER_RESPONSE' && event.providers.some(({ id }) => id.toString() === this.#self)
      return 'enough'
    })

    return isProvided
  }

  async findProviders (segment: SegmentId, signal: AbortSignal): Promise<PeerAddresses[]> {
    const providers = new Map<string, string[]>()

    try {
      await this.#drain(this.#dht.findProviders(segmentCid(segment), { signal }), signal, event => {
        if (event.name !== 'PROVIDER') {
          return
        }
        for (const { id, multiaddrs } of event.providers) {
          if (id.toString() !== this.#self && providers.size < PROVIDERS_MAX) {
            providers.set(id.toString(), multiaddrs.map(address => address.toString()))
          }
        }
      })
    } catch (err) {
      if (providers.size === 0) {
        throw err
      }
      this.#onError(err, `finding providers of ${segment} in the DHT`)
    }

    return [...providers].map(([peerId, addresses]) => ({ peerId, addresses }))
  }

  async #onlyValid (key: Uint8Array, records: readonly Uint8Array[]): Promise<Uint8Array[]> {
    const valid: Uint8Array[] = []
    for (const record of records) {
      try {
        await this.#rules.validate(key, record)
        valid.push(record)
      } catch (err) {
        this.#onError(err, 'a record found in the DHT')
      }
    }

    return valid
  }

  /** Runs a query to its end, or until the handler has enough, and converts its errors. */
  async #drain (
    events: AsyncIterable<QueryEvent>,
    signal: AbortSignal,
    onEvent: (event: QueryEvent) => 'enough' | void = () => {}
  ): Promise<void> {
    try {
      for await (const event of events) {
        if (onEvent(event) === 'enough') {
          return
        }
      }
    } catch (err) {
      if (err instanceof CatenaryError) {
        throw err
      }
      throw signal.aborted
        ? new DeadlineError('The DHT did not respond in time', { cause: err })
        : new InternalError(`The DHT failed: ${(err as Error).message}`, { cause: err })
    }
  }
}

function isNewer (a: TailPlace | undefined, b: TailPlace | undefined): boolean {
  return a != null && (b == null || compareTails(a, b) > 0)
}

function placeOf (record: Uint8Array): TailPlace | undefined {
  try {
    return readTailRecord(record)
  } catch (err) {
    if (err instanceof InvalidRecordError) {
      return undefined
    }
    throw err
  }
}

/** Returns the protocol id of a cluster's DHT. */
export function dhtProtocol (cluster: StreamId): string {
  return `/catenary/${cluster.slice(0, CLUSTER_PREFIX_LENGTH)}/kad/1.0.0`
}

/** Creates kad-dht as a service of libp2p, with its rules. */
export function dhtService (cluster: StreamId, rules: TailRules): ReturnType<typeof kadDHT> {
  const create = kadDHT({
    protocol: dhtProtocol(cluster),
    // the defaults are for the public network: client mode, no private addresses, and waiting for peers
    clientMode: false,
    peerInfoMapper: passthroughMapper,
    allowQueryWithZeroPeers: true,
    alpha: DHT_ALPHA,
    reprovide: { concurrency: DHT_REPROVIDE_CONCURRENCY },
    validators: { [DHT_NAMESPACE]: rules.validate },
    selectors: { [DHT_NAMESPACE]: rules.select }
  })

  // libp2p would save the addresses in each answer of the DHT, which takes a tenth of a small cluster's CPU time while
  // segments roll. All nodes know one another's addresses from the catalog
  return components => Object.defineProperty(create(components), peerDiscoverySymbol, { value: undefined })
}
