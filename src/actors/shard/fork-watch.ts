/**
 * Compares every certificate that this node receives with its own: from messages of other shards, Opens, copies and
 * tail records. A segment has exactly one seal. Two certificates that can't both belong to it prove that a majority of
 * its shards signed two histories: both are saved for an operator, and the second one is rejected. A recovery
 * is no fork: the shards may well have certified blocks beyond its cut.
 */
import { fromString as bytesFromString } from 'uint8arrays/from-string'
import {
  bytesEqual,
  decodeCertificate,
  encodeCertificate,
  parseFrame,
  toBase64,
  toText,
  verifyFrame
} from '../../chain/index.js'
import { InvalidCertificateError, StorageError } from '../../base/errors.js'
import { decodeOpenProof } from '../../protocols/open/codec.js'
import { FORKS_MAX } from '../../chain/pb/options.pb.js'
import { recoveryInSeal } from './recovery-in-seal.js'
import type { Clock } from '../../base/clock.js'
import type { Certificate, Height, SegmentId, StreamId, Timestamp, VerifySignature } from '../../chain/index.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { SegmentStore, ShardRecord, Storage } from '../../storage/segment-store.js'
import type { Logger } from '../../base/log.js'
import type { CertificateVerifier } from '../ports.js'

const VALUE_NAME = 'forks'

/** Two certified blocks that exclude each other. */
export interface Fork {
  /** lowest height at which the two are known to differ */
  readonly height: Height
  /** the certificate that this node had, and the contradicting one */
  readonly first: Certificate
  readonly second: Certificate
  /** microseconds since 1970 */
  readonly foundAt: Timestamp
}

/** This node's certificate of a segment's seal, and the segment's blocks if it has them. */
export interface HeldSeal {
  readonly certificate: Certificate
  /** returns the hash of the block below this height; undefined if the blocks aren't here */
  hashBelow(height: Height): Promise<Uint8Array | undefined>
  /** returns the cut if the seal is a recovery, and this node has it */
  cut?(): Promise<Height | undefined>
}

export interface ForkWatchOptions extends ShardHolders {
  readonly storage: Pick<Storage, 'getValue' | 'putValue'>
  readonly verify: VerifySignature
  readonly clock: Pick<Clock, 'nowMicros'>
  readonly log: Logger
}

export class ForkWatch implements CertificateVerifier {
  readonly verify: VerifySignature
  readonly #options: ForkWatchOptions
  readonly #held: (segment: SegmentId) => Promise<HeldSeal | undefined>
  readonly #forks: Fork[] = []

  /** @param held - returns the seal of a segment, as this node knows it */
  constructor (
    options: ForkWatchOptions,
    held = async (segment: SegmentId): Promise<HeldSeal | undefined> => await heldSeal(options, segment)
  ) {
    this.verify = options.verify
    this.#options = options
    this.#held = held
  }

  /** the oldest first */
  get forks (): readonly Fork[] {
    return this.#forks
  }

  /** Loads the saved forks. @throws {StorageError} */
  async load (): Promise<void> {
    const value = await this.#options.storage.getValue(VALUE_NAME)
    if (value != null) {
      this.#forks.push(...decodeForks(value))
    }
  }

  /**
   * Compares a certificate whose signatures were verified with this node's own.
   *
   * @throws {InvalidCertificateError} if they contradict each other. A fork has been saved by then
   */
  async checkForFork (certificate: Certificate): Promise<void> {
    const held = await this.#held(certificate.segment)
    if (held == null) {
      return
    }

    const first = held.certificate
    if (first.end === certificate.end && bytesEqual(first.hash, certificate.hash)) {
      return
    }

    if (certificate.recovered === true || (first.recovered === true && certificate.end > (await held.cut?.() ?? 0))) {
      throw new InvalidCertificateError(
        `segment ${certificate.segment} has another seal here, below ${first.end}, and a recovery has replaced one of the two`
      )
    }

    const height = await forkedAt(held, certificate)
    if (height == null) {
      throw new InvalidCertificateError(
        `it is of the record below ${certificate.end}, and the seal of ${certificate.segment} is below ${first.end}`
      )
    }
    await this.#keep({ height, first, second: certificate, foundAt: this.#options.clock.nowMicros() })
    throw new InvalidCertificateError(
      `it contradicts the certificate of ${certificate.segment} that is held: a fork at height ${height}`
    )
  }

  async #keep (fork: Fork): Promise<void> {
    const { storage, log } = this.#options
    const { segment } = fork.first
    const isKnown = this.#forks.some(({ first, second }) =>
      first.segment === segment && second.end === fork.second.end && bytesEqual(second.hash, fork.second.hash)
    )
    if (isKnown || this.#forks.length >= FORKS_MAX) {
      return
    }

    this.#forks.push(fork)
    log.error(
      'certificate error: segment %s of stream %s is forked at height %d',
      segment,
      fork.first.stream,
      fork.height
    )
    await storage.putValue(VALUE_NAME, encodeForks(this.#forks))
  }
}

/**
 * Returns the height where the two histories differ; undefined if the certificate belongs to a block of the same
 * history, below its seal.
 */
async function forkedAt (held: HeldSeal, { end, hash }: Certificate): Promise<Height | undefined> {
  const first = held.certificate
  if (end > first.end) {
    return first.end // nothing follows a seal
  }
  if (end === first.end) {
    return end - 1
  }

  const own = await held.hashBelow(end)

  return own == null || bytesEqual(own, hash) ? undefined : end - 1
}

/** The components that have a node's shards. */
interface ShardHolders {
  readonly shards: {
    owner(
      segment: SegmentId
    ):
      | { readonly certificate: Certificate | undefined, readonly openProof: OpenProof, readonly store: SegmentStore }
      | undefined
  }
  readonly sealedSegments: {
    readRecord(segment: SegmentId): Promise<ShardRecord | undefined>,
    store(segment: SegmentId): Promise<SegmentStore>,
    serves(segment: SegmentId): boolean
  }
  readonly segments: {
    get(segment: SegmentId): { readonly stream: StreamId, readonly number: number } | undefined,
    numbered(stream: StreamId, number: number): { readonly segment: SegmentId } | undefined
  }
}

/** Returns a node's certificate of a segment: its own shard's, or the one in the next segment's open proof. */
async function heldSeal (components: ShardHolders, segment: SegmentId): Promise<HeldSeal | undefined> {
  const { shards, sealedSegments, segments } = components
  const own = shards.owner(segment)?.certificate ?? (await sealedSegments.readRecord(segment))?.certificate
  const certificate = own ?? await openedWith()
  if (certificate == null) {
    return undefined
  }

  const storeOf = async (): Promise<SegmentStore | undefined> =>
    shards.owner(segment)?.store ?? (sealedSegments.serves(segment) ? await sealedSegments.store(segment) : undefined)

  return {
    certificate,
    cut: async () => {
      const store = await storeOf()
      return store == null ? undefined : (await recoveryInSeal(store))?.cut
    },
    hashBelow: async height => {
      const store = await storeOf()
      await store?.load(height - 1, store.end, 1)
      return store == null ? undefined : hashIn(store, height)
    }
  }

  async function openedWith (): Promise<Certificate | undefined> {
    const listed = segments.get(segment)
    const next = listed == null ? undefined : segments.numbered(listed.stream, listed.number + 1)
    if (next == null) {
      return undefined
    }
    const owner = shards.owner(next.segment)
    if (owner != null) {
      return owner.openProof.certificate
    }
    const record = await sealedSegments.readRecord(next.segment)

    return record == null ? undefined : decodeOpenProof(record.openProof).certificate
  }
}

function hashIn (store: SegmentStore, height: Height): Uint8Array | undefined {
  const [bytes] = store.read(height - 1, store.end, 1)
  if (bytes == null) {
    return undefined
  }
  const frame = parseFrame(bytes)

  return verifyFrame(frame) ? frame.hashOf(height - 1 - frame.height) : undefined
}

interface StoredFork {
  readonly height: number
  readonly foundAt: number
  /** encoded certificates, base64 */
  readonly first: string
  readonly second: string
}

function encodeForks (forks: readonly Fork[]): Uint8Array {
  const stored: StoredFork[] = forks.map(({ height, foundAt, first, second }) => ({
    height,
    foundAt,
    first: toBase64(encodeCertificate(first)),
    second: toBase64(encodeCertificate(second))
  }))

  return Buffer.from(JSON.stringify(stored))
}

function decodeForks (value: Uint8Array): Fork[] {
  try {
    return (JSON.parse(toText(value)) as StoredFork[]).map(({ height, foundAt, first, second }) => ({
      height,
      foundAt,
      first: decodeCertificate(bytesFromString(first, 'base64pad')),
      second: decodeCertificate(bytesFromString(second, 'base64pad'))
    }))
  } catch (err) {
    throw new StorageError(`The stored record of forks is damaged: ${(err as Error).message}`, { cause: err })
  }
}
