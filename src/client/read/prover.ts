import {
  BlockKind,
  bytesEqual,
  concat,
  encodeProofBlock,
  leafEndAfter,
  verifyCertificate,
  verifyProof
} from '../../chain/index.js'
import {
  BlockNotFoundError,
  InvalidCertificateError,
  StreamLockedError,
  StreamNotFoundError,
  TooLargeError,
  TrimmedError
} from '../../base/errors.js'
import { Reader } from './reader.js'
import { firstKeptOf } from '../routing/metadata-cache.js'
import { listSeals, listSegments } from '../routing/segment-listing.js'
import type { Certificate, CertifiedSeal, Frame, Height, Proof, SegmentId } from '../../chain/index.js'
import type { CertifiedHeight, PeerAddresses, SegmentInfo } from '../../protocols/directory/service.js'
import type { SealedSegment } from './chain-verifier.js'
import type { PROVE_OPTIONS } from './read-options.js'
import type { ReaderContext, ReadPlan } from './read-plan.js'

/** maximum size of a proof's blocks: proofs are created and verified in memory */
const BLOCKS_BYTES_MAX = 32 * 1024 * 1024
/** number of seals that are read concurrently */
const SEALS_AT_ONCE = 16

type ProvedRange = Pick<ReturnType<typeof PROVE_OPTIONS.of>, 'height' | 'count' | 'receipt' | 'producer' | 'signal'>

/**
 * Creates proofs of a stream's blocks: collects the chain from the stream's id to them, and verifies the proof before
 * returning it. Seals never change, so each is fetched once.
 */
export class Prover {
  readonly #context: ReaderContext
  readonly #seals = new Map<number, CertifiedSeal>()

  constructor (context: ReaderContext) {
    this.#context = context
  }

  /**
   * Proves the blocks of the range that are in the segment of the first one.
   *
   * @throws {InvalidCertificateError} and other errors of `verifyProof`, if the nodes' data is invalid
   * @throws {BlockNotFoundError} if the first block doesn't exist
   * @throws {TooLargeError} if the blocks have too much data for one proof
   * @throws {StreamUnavailableError} if no node has the required data
   */
  async prove ({ height, count, receipt: given, producer, signal }: ProvedRange): Promise<Proof> {
    const { connector, metadata, stream } = this.#context
    const genesisBytes = this.#context.genesisBytes ?? await metadata.genesis(stream, signal)
    if (genesisBytes == null) {
      throw metadata.unavailable(stream)
    }

    const isHashAlone = count === 0 && given != null
    const segments = await this.#segments(isHashAlone ? given.segment : undefined, height, signal)
    const index = isHashAlone
      ? segments.findIndex(({ segment }) => segment === given.segment)
      : segments.findLastIndex(({ baseHeight }) => baseHeight <= height)
    const to = Math.min(height + count, segments[index + 1]?.baseHeight ?? Infinity)
    const { receipt, path } = isHashAlone
      ? { receipt: given, path: [] }
      : await this.#certified(segments, index, Math.max(height, to - 1), signal)

    const proof: Proof = {
      genesisBytes,
      seals: await this.#sealsBefore(segments, index, signal),
      receipt,
      from: height,
      to,
      path,
      ...isHashAlone
        ? { prevHash: given.hash, blocksBytes: new Uint8Array(0) }
        : await this.#blocks(height, to, Math.min(leafEndAfter(to - 1), receipt.end), producer, signal)
    }
    try {
      await verifyProof(proof, connector.verify)
    } catch (err) {
      this.#seals.clear() // one of them may be what doesn't hold
      throw err
    }

    return proof
  }

  /**
   * Resolves if a block is on the disks of a majority of its segment's shards, so that no other block can take its
   * height. Returns all segments that are kept.
   *
   * @throws {BlockNotFoundError} {@link TrimmedError} {@link StreamUnavailableError}
   */
  async certify (height: Height, signal: AbortSignal): Promise<readonly SegmentInfo[]> {
    const segments = await this.#segments(undefined, height, signal)
    const index = segments.findLastIndex(({ baseHeight }) => baseHeight <= height)
    const { segment, shards } = segments[index]!
    const { receipt } = await this.#certified(segments, index, height, signal)
    if (receipt.stream !== this.#context.stream || receipt.segment !== segment || receipt.end <= height) {
      throw new InvalidCertificateError(`it doesn't cover the block at height ${height}`)
    }
    await verifyCertificate(receipt, shards, this.#context.connector.verify)

    return segments
  }

  /**
   * Requests a receipt that covers a height from the segment's master, or if it is sealed from any node that has it.
   */
  async #certified (
    segments: readonly SegmentInfo[],
    index: number,
    height: Height,
    signal?: AbortSignal
  ): Promise<CertifiedHeight> {
    const { connector, metadata, router, stream } = this.#context
    const { segment, shards } = segments[index]!
    const master = index === segments.length - 1 ? await this.#masterIfOpen(signal) : undefined
    const isShard = ({ peerId }: PeerAddresses): boolean => shards.some(shard => shard.peerId === peerId)
    const others = metadata.peers.filter(({ peerId }) => peerId !== master?.peerId)
    const failures = new Map<string, unknown>()

    for (const peer of [
      ...master == null ? [] : [master],
      ...others.filter(isShard),
      ...others.filter(peer => !isShard(peer))
    ]) {
      try {
        return await router.ask(
          peer,
          async (peer, signal) => await connector.certify(peer, { stream, segment, height }, signal),
          signal
        )
      } catch (err) {
        signal?.throwIfAborted()
        if (err instanceof BlockNotFoundError) {
          throw err
        }
        failures.set(peer.peerId, err)
      }
    }

    throw metadata.unavailable(stream, failures, [...failures.values()][0])
  }

  /** Returns the master of the stream's last segment; undefined if the stream is locked, which needs none. */
  async #masterIfOpen (signal = new AbortController().signal): Promise<PeerAddresses | undefined> {
    const { metadata, stream } = this.#context
    const master = await metadata.master(stream, signal).catch((err: unknown) => {
      if (!(err instanceof StreamLockedError)) {
        throw err
      }
      return undefined
    })

    return master?.peer
  }

  /**
   * Lists the stream's segments, at least up to this one. A node that was offline may know this segment before it knows
   * all earlier ones.
   *
   * @throws {StreamUnavailableError} if no node lists all of them before the deadline
   * @throws {TrimmedError} if the height was trimmed
   */
  async #segments (
    last: SegmentId | undefined,
    height: Height,
    signal = new AbortController().signal
  ): Promise<SegmentInfo[]> {
    const { metadata, router, stream } = this.#context

    return await router.repeat(signal, async signal => {
      const known = last == null
        ? undefined
        : await metadata.lookup({ key: { segment: last }, limit: 1 }, signal).catch(err => {
          if (!(err instanceof StreamNotFoundError)) {
            throw err
          }
          return undefined // it may have been trimmed
        })
      const answer = known == null ? await metadata.newest(stream, signal) : await metadata.described(known, signal)
      const kept = firstKeptOf(answer)
      if (height < kept.height) {
        throw new TrimmedError(stream, kept.height, kept.id)
      }
      const segments = await listSegments(
        metadata,
        last == null || known == null ? { stream } : { segment: last },
        answer,
        signal
      )
      // a node that doesn't answer leaves the list shorter
      const isComplete = last == null
        ? segments.at(-1)?.number === answer.tail.number
        : segments.some(({ segment }) => segment === last)
      if (!isComplete) {
        throw metadata.unavailable(stream)
      }
      return segments
    })
  }

  async #sealsBefore (segments: readonly SegmentInfo[], index: number, signal?: AbortSignal): Promise<CertifiedSeal[]> {
    const { number: first } = segments[0]!
    const seals = Array.from({ length: first }, (_, each) => this.#seals.get(each)).every(seal => seal != null)
      ? Array.from({ length: first }, (_, each) => this.#seals.get(each)!)
      : await listSeals(this.#context, this.#context.stream, first, signal)
    while (seals.length < first + index) {
      const numbers = Array.from(
        { length: Math.min(SEALS_AT_ONCE, first + index - seals.length) },
        (_, at) => seals.length + at
      )
      seals.push(
        ...await Promise.all(
          numbers.map(async each => this.#seals.get(each) ?? await this.#seal(segments, each - first, signal))
        )
      )
    }
    seals.forEach((seal, each) => {
      this.#seals.set(each, seal)
    })

    return seals
  }

  /** Returns a segment's seal, which is the block before the next segment's first one, with its certificate. */
  async #seal (
    segments: readonly SegmentInfo[],
    index: number,
    signal?: AbortSignal,
    until = segments[index + 1]!.baseHeight
  ): Promise<CertifiedSeal> {
    const { segment } = segments[index] as SegmentInfo
    let certificate: Certificate | undefined
    let frame: Frame | undefined
    const onSealed = async (sealed: SealedSegment): Promise<void> => {
      certificate = sealed.certificate
      if (certificate == null) {
        throw missing(segment)
      }
    }
    const plan: ReadPlan = {
      from: { type: 'height', height: until - 1 },
      segment,
      until,
      limit: 0,
      waitMs: 0,
      fresh: 'decided',
      signal,
      onSealed
    }
    for await (const { frames } of new Reader(this.#context, plan).batches()) {
      frame = frames.at(-1)
    }
    if (certificate == null || frame == null) {
      throw missing(segment)
    }

    return { frameBytes: Uint8Array.from(frame.bytes), certificate }
  }

  /** Reads the blocks from `from` to `until`, and keeps the data of those before `to`. */
  async #blocks (
    from: Height,
    to: Height,
    until: Height,
    producer?: Uint8Array,
    signal?: AbortSignal
  ): Promise<Pick<Proof, 'prevHash' | 'blocksBytes'>> {
    const blocks: Uint8Array[] = []
    let prevHash: Uint8Array | undefined
    let bytes = 0

    for await (const { frames } of new Reader(this.#context, {
      from: { type: 'height', height: from },
      until,
      limit: 0,
      waitMs: 0,
      fresh: 'decided',
      signal
    }).batches()) {
      for (const frame of frames) {
        const hasData = frame.kind === BlockKind.data && (producer == null || bytesEqual(frame.producer, producer))
        for (const cursor = frame.cursor(); cursor.next();) {
          const { height, index } = cursor
          // at a segment's first height, a read may begin with the previous segment's seal
          if (height >= from && height < until) {
            prevHash ??= Uint8Array.from(frame.hashBefore(index))
            const block = encodeProofBlock(cursor, hasData && height < to)
            bytes += block.length
            blocks.push(block)
          }
        }
      }
      if (bytes > BLOCKS_BYTES_MAX) {
        throw new TooLargeError('A proof of these blocks', bytes, BLOCKS_BYTES_MAX)
      }
    }
    if (prevHash == null) {
      throw this.#context.metadata.unavailable(this.#context.stream)
    }

    return { prevHash, blocksBytes: concat(blocks) }
  }
}

function missing (segment: SegmentId): InvalidCertificateError {
  return new InvalidCertificateError(`no node has one for the seal of segment ${segment}`)
}
