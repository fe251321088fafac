/**
 * The seals of a stream's segments with their certificates: the chain from the genesis to the open segment, which
 * proves to new nodes that a segment belongs to the stream. A node with a shard of the open segment has all of them,
 * verified from the genesis. Seals of trimmed segments are kept, so that old proofs remain valid: a node has them
 * before it deletes anything.
 */
import { firstSegment, namedBySeal, parseFrame, verifySeal } from '../../chain/index.js'
import { StreamUnavailableError } from '../../base/errors.js'
import { withTimeout } from '../../base/deadline.js'
import { decodeOpenProof } from '../../protocols/open/codec.js'
import { SEALS_PER_TURN, SealWalk } from '../../protocols/directory/seal-walk.js'
import { nextTurn } from '../../base/clock.js'
import { listedOf } from './segment-list.js'
import type { Clock } from '../../base/clock.js'
import type {
  Certificate,
  CertifiedSeal,
  Checkpoint,
  DescribedSegment,
  Frame,
  Height,
  SegmentEntry,
  SegmentId,
  StreamId,
  Timestamp,
  VerifySignature
} from '../../chain/index.js'
import type { CheckedSeal, KnownSegment } from '../../protocols/directory/seal-walk.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { SegmentStore, Storage } from '../../storage/segment-store.js'
import type { ShardCatalog, ShardPeers } from '../ports.js'
import type { SealedSegments } from './sealed-segments.js'
import type { SegmentOffers } from './segment-offers.js'
import type { ListedSegment, SegmentList } from './segment-list.js'
import type { ColdStorage, SealedSegment } from './cold-storage.js'

const ASK_TIMEOUT_MS = 5_000
/** number of seals that are saved together */
const PAGE_SEALS = 256

/** A position in a stream. */
export type StreamPosition = { readonly number: number } | { readonly height: Height } | { readonly time: Timestamp }

export interface SealHistoryOptions {
  /** peer id of this node */
  readonly self: string
  readonly storage: Storage
  /** `coldStorage` has the seals of archived segments */
  readonly features: { readonly coldStorage: ColdStorage | undefined }
  readonly segments: SegmentList
  readonly sealedSegments: SealedSegments
  readonly shards: {
    /** returns the owner of an open segment */
    owner(segment: SegmentId): {
      readonly openProof: OpenProof,
      readonly store: SegmentStore,
      readonly certificate: Certificate | undefined
    } | undefined
  }
  readonly heads: { of(stream: StreamId): KnownSegment | undefined }
  readonly catalog: Pick<ShardCatalog, 'genesisOf' | 'archivedBelow'>
  readonly peers: Pick<ShardPeers, 'cells' | 'isUp'>
  readonly offers: Pick<SegmentOffers, 'namesOf' | 'seals'>
  readonly verify: VerifySignature
  readonly clock: Clock
}

export class SealHistory {
  readonly #options: SealHistoryOptions
  /** reads the seals of other nodes */
  readonly walk: SealWalk
  /**
   * number of consecutive seals on this node for each stream, if known: up to the first damaged one, once that was
   * noticed
   */
  readonly #found = new Map<StreamId, number>()

  constructor (options: SealHistoryOptions) {
    this.#options = options
    this.walk = this.#walkAmong(stream => this.#sourcesOf(stream))
  }

  /** Returns a walk that only asks one node. */
  walkAt (peer: string): SealWalk {
    return this.#walkAmong(() => [peer])
  }

  #walkAmong (peers: (stream: StreamId) => readonly string[]): SealWalk {
    const { clock, verify } = this.#options

    return new SealWalk({
      peers,
      ask: async (peerId, request, signal) =>
        await withTimeout(
          clock,
          ASK_TIMEOUT_MS,
          signal,
          async limited => await this.#options.offers.seals(peerId, request, limited)
        ),
      verify,
      clock
    })
  }

  /** Returns whom to ask for a stream's seals. The head's shards come first, because they have all of them. */
  #sourcesOf (stream: StreamId): string[] {
    const { self, heads, peers, offers } = this.#options
    const nodes = new Set([...heads.of(stream)?.descriptor.shards ?? [], ...peers.cells()].map(({ peerId }) => peerId))

    return [...[...nodes].filter(peer => peer !== self && peers.isUp(peer)), ...offers.namesOf(stream)]
  }

  /**
   * Returns this node's seals of a stream from a number on, without a gap: of trimmed segments, and of those that are
   * kept.
   */
  async list (stream: StreamId, from: number, limit: number): Promise<CertifiedSeal[]> {
    const { storage, segments } = this.#options
    const seals = await storage.keptSeals(stream, from, limit)
    while (seals.length < limit) {
      const number = from + seals.length
      const seal = await this.#openedWith(segments.numbered(stream, number + 1)?.segment) ??
        await this.#sealIn(segments.numbered(stream, number)?.segment)
      if (seal == null) {
        break
      }
      seals.push(seal)
    }
    if (seals.length < limit) {
      this.#missed(stream, from + seals.length)
    }

    return seals
  }

  /**
   * Reads a certified seal from the end of its segment. If the seal has locked the stream or moved it to other nodes,
   * this node has it nowhere else.
   */
  async #sealIn (segment: SegmentId | undefined): Promise<CertifiedSeal | undefined> {
    const { shards, sealedSegments } = this.#options
    if (segment == null) {
      return undefined
    }
    // A damaged file is repaired, and other nodes have the seal meanwhile.
    const sealed = sealedSegments.serves(segment)
      ? await sealedSegments.open(segment).catch(() => undefined)
      : undefined
    const store = sealed?.store ?? shards.owner(segment)?.store
    const certificate = sealed?.record.certificate ?? shards.owner(segment)?.certificate
    if (certificate == null || store?.end !== certificate.end) {
      return undefined
    }
    await store.load(store.end - 1, store.end, Infinity)
    const [frame] = store.frames(store.end - 1)

    return { frameBytes: Uint8Array.from(frame!.bytes), certificate }
  }

  /**
   * Copies missing seals, so that this node has those of all segments before a number.
   *
   * @throws {StreamUnavailableError} if no reachable node has them; and the errors of `verifySeal` for its own
   */
  async fill (stream: StreamId, before: number, signal: AbortSignal): Promise<void> {
    const { storage, verify } = this.#options
    let number = await this.#count(stream, before)
    if (number === before) {
      return
    }

    let at = await this.#segmentAt(stream, number)
    let page: CheckedSeal[] = []
    let fresh: CertifiedSeal[] = []
    while (number < before) {
      signal.throwIfAborted()
      const ours = await this.#own(stream, number) ?? (await storage.keptSeals(stream, number, 1))[0]
      if (ours == null && page.length === 0) {
        page = await this.#next(at, signal)
      }
      const { seal, next } = ours == null ? page[0]! : { seal: ours, next: await verifySeal(at, ours, verify) }
      page = page.slice(1)
      if (next == null) {
        throw new StreamUnavailableError(stream)
      }
      fresh.push(seal)
      at = next
      number++
      if (fresh.length === PAGE_SEALS || number === before) {
        await storage.keepSeals(stream, number - fresh.length, fresh)
        fresh = []
      } else if (fresh.length % SEALS_PER_TURN === 0) {
        await nextTurn(this.#options.clock)
      }
    }
  }

  /** Returns the seals from a segment on: those of another node, or else a page of the archive. */
  async #next (from: DescribedSegment, signal: AbortSignal): Promise<CheckedSeal[]> {
    const { features: { coldStorage }, catalog, verify, clock } = this.#options
    const { stream, descriptor: { number } } = from
    try {
      return await this.walk.next(from, signal)
    } catch (err) {
      if (coldStorage == null || number >= catalog.archivedBelow(stream) || signal.aborted) {
        throw err
      }
      const seals = await coldStorage.seals(from, signal)
      const checked: CheckedSeal[] = []
      // later seals may be those of a history that was cut off
      for (const seal of seals.slice(0, catalog.archivedBelow(stream) - number)) {
        const next = await verifySeal(checked.at(-1)?.next ?? from, seal, verify)
        if (checked.push({ seal, next }) % SEALS_PER_TURN === 0) {
          await nextTurn(clock)
        }
      }
      if (checked.length === 0) {
        throw err
      }
      return checked
    }
  }

  /**
   * Returns the segment with a number, proven by the seals before it, which are saved on this node. @throws as `fill`
   */
  async segment (stream: StreamId, number: number, signal: AbortSignal): Promise<DescribedSegment> {
    await this.fill(stream, number, signal)

    return await this.#segmentAt(stream, number)
  }

  /**
   * Adds the segments in a range of numbers to the segment list, from the seals on this node.
   *
   * @throws {StreamUnavailableError} if one of these seals is missing or damaged
   */
  async addToList (stream: StreamId, from: number, before: number): Promise<void> {
    const entries: SegmentEntry[] = []
    for (let number = from; number < before; number++) {
      const { segment, descriptorBytes } = await this.#segmentAt(stream, number)
      if (entries.push({ stream, segment, number, descriptorBytes }) % SEALS_PER_TURN === 0) {
        await nextTurn(this.#options.clock)
      }
    }
    await this.#options.segments.learn(entries)
  }

  /**
   * Returns the newest segment of a stream that this node may not know, starting at its genesis.
   *
   * @param through - a segment that the chain must contain; other chains are rejected
   * @throws {StreamUnavailableError} if no reachable node has such a chain
   */
  async newestOf (stream: StreamId, signal: AbortSignal, through?: Checkpoint): Promise<DescribedSegment> {
    const known = through == null ? await this.#segmentAt(stream, 0) : await this.walk.at(stream, through, signal)

    return await this.walk.newestAfter(known, signal) ?? known
  }

  /**
   * Returns the kept segment with a number or a height, or the last one that begins before a time; the first one for an
   * earlier position. It also finds those that the segment list lacks, such as archived ones, in this node's seals. If
   * these are missing too, the result may be an earlier segment, or undefined.
   */
  async find (stream: StreamId, position: StreamPosition): Promise<ListedSegment | undefined> {
    const first = this.#options.segments.firstKept(stream)?.number ?? 0

    return await this.findLast(
      stream,
      segment => segment.number === first || beginsBy(segment, position)
    )
  }

  /** Returns the last kept segment for which `holds` is true. `holds` must be true for all segments before that one. */
  async findLast (stream: StreamId, holds: (segment: ListedSegment) => boolean): Promise<ListedSegment | undefined> {
    const { segments } = this.#options
    const [before, after] = segments.around(stream, holds)
    let found = before
    let low = before == null ? segments.firstKept(stream)?.number ?? 0 : before.number + 1
    for (let high = after?.number ?? low; low < high;) {
      const middle = Math.floor((low + high) / 2)
      const segment = await this.#unlisted(stream, middle)
      if (segment != null && holds(segment)) {
        found = segment
        low = middle + 1
      } else {
        high = middle
      }
    }

    return found
  }

  /** Returns the seal of the trimmed segment with this height, and its number; undefined if seals are missing here. */
  async trimmedSealOf (
    stream: StreamId,
    height: Height
  ): Promise<{ readonly number: number, readonly frame: Frame } | undefined> {
    let found
    let low = 0
    let high = this.#options.segments.firstKept(stream)?.number ?? 0
    while (low < high) {
      const number = Math.floor((low + high) / 2)
      const [seal] = await this.list(stream, number, 1)
      if (seal == null) {
        return undefined
      }
      const frame = parseFrame(seal.frameBytes)
      if (frame.height >= height) {
        found = { number, frame }
        high = number
      } else {
        low = number + 1
      }
    }

    return found
  }

  /** Returns the segments with the numbers `[from, before)`, as far as this node has the seals that name them. */
  async between (stream: StreamId, from: number, before: number): Promise<ListedSegment[]> {
    const found: ListedSegment[] = []
    for (let number = from; number < before; number++) {
      const segment = await this.#unlisted(stream, number)
      if (segment == null) {
        break
      }
      if (found.push(segment) % SEALS_PER_TURN === 0) {
        await nextTurn(this.#options.clock)
      }
    }

    return found
  }

  /**
   * Returns an archived segment with its seal; undefined if it isn't archived, or this node lacks the seals. It is also
   * undefined on a node that has only fetched the seals to verify a proof, and lists no segment of the stream. Such a
   * node never learns of the stream's trims.
   */
  async archived (id: SegmentId): Promise<SealedSegment | undefined> {
    const { storage, catalog, segments } = this.#options
    const seal = await storage.keptSeal(id)
    const stream = seal?.certificate.stream
    if (seal == null || stream == null || !segments.has(stream) || catalog.archivedBelow(stream) === 0) {
      return undefined
    }
    const number = (namedBySeal(stream, seal.frameBytes)?.descriptor.number ?? Infinity) - 1
    const segment = number < catalog.archivedBelow(stream) ? await this.#saved(stream, number) : undefined

    // after a recovery, the number may belong to another segment
    return segment?.segment === id && seal.certificate.segment === id ? { ...segment, seal } : undefined
  }

  async #unlisted (stream: StreamId, number: number): Promise<ListedSegment | undefined> {
    const segment = await this.#saved(stream, number)

    return segment && listedOf(segment)
  }

  /** Forgets how many seals of a stream are here, after some of them were deleted. */
  forget (stream: StreamId): void {
    this.#found.delete(stream)
  }

  /** Records a missing seal; it is copied together with the next one. */
  #missed (stream: StreamId, number: number): void {
    if (number < (this.#found.get(stream) ?? 0)) {
      this.#found.set(stream, number)
    }
  }

  /** Returns the number of consecutive seals on this node before a number. */
  async #count (stream: StreamId, before: number): Promise<number> {
    let found = this.#found.get(stream) ?? await this.#lookForEnd(stream, before)
    for (let more = 1; more > 0 && found < before; found += more) {
      more = (await this.#options.storage.keptSeals(stream, found, Math.min(PAGE_SEALS, before - found))).length
    }
    this.#found.set(stream, found)

    return Math.min(found, before)
  }

  /**
   * Finds the end of the saved seals. They were saved in order, and there may be hundreds of thousands, so this doesn't
   * read most of them.
   */
  async #lookForEnd (stream: StreamId, before: number): Promise<number> {
    let low = 0
    let high = before
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((await this.#options.storage.keptSeals(stream, middle, 1)).length > 0) {
        low = middle + 1
      } else {
        high = middle
      }
    }

    return low
  }

  /** Returns the segment with this number, proven by the seal before it or the genesis. */
  async #segmentAt (stream: StreamId, number: number): Promise<DescribedSegment> {
    const segment = await this.#saved(stream, number)
    if (segment == null) {
      throw new StreamUnavailableError(stream)
    }

    return segment
  }

  /** Like `#segmentAt`, but returns undefined if that seal or the genesis is missing. */
  async #saved (stream: StreamId, number: number): Promise<DescribedSegment | undefined> {
    if (number === 0) {
      const genesisBytes = this.#options.catalog.genesisOf(stream)
      return genesisBytes && firstSegment(genesisBytes)
    }

    const [seal] = await this.#options.storage.keptSeals(stream, number - 1, 1)
    if (seal == null) {
      this.#missed(stream, number - 1)
    }

    return seal && namedBySeal(stream, seal.frameBytes)
  }

  /** Returns the seal that ended a segment, from this node's own shard of that segment or of the next one. */
  async #own (stream: StreamId, number: number): Promise<CertifiedSeal | undefined> {
    const { sealedSegments, segments } = this.#options
    const listed = await this.#openedWith(segments.numbered(stream, number + 1)?.segment)
    if (listed != null) {
      return listed
    }
    // This node may still hold a segment that is trimmed, and therefore no longer listed.
    const held = sealedSegments.held.between(stream, number + 1, number + 2)

    return await this.#openedWith(held.findLast(({ isLastCopy }) => isLastCopy !== true)?.segment) ??
      await this.#sealIn(segments.numbered(stream, number)?.segment)
  }

  async #openedWith (segment: SegmentId | undefined): Promise<CertifiedSeal | undefined> {
    if (segment == null) {
      return undefined
    }
    const owner = this.#options.shards.owner(segment)
    const record = owner == null ? await this.#options.sealedSegments.readRecord(segment) : undefined
    const openProof = record == null ? owner?.openProof : decodeOpenProof(record.openProof)

    return openProof?.sealFrame == null || openProof.certificate == null
      ? undefined
      : { frameBytes: openProof.sealFrame, certificate: openProof.certificate }
  }
}

/** Returns true if a position is in this segment or in a later one. */
function beginsBy (segment: ListedSegment, position: StreamPosition): boolean {
  if ('number' in position) {
    return segment.number <= position.number
  }

  return 'height' in position ? segment.baseHeight <= position.height : segment.baseTimestamp < position.time
}
