/**
 * Acts on the recoveries in the catalog, and on offers of segments. It retires what this node has of a history that was
 * cut off, tells a remaining shard of its seal, and lists the segments that the `Repairer` then copies.
 */
import { bytesEqual, verifySeal } from '../../chain/index.js'
import { KeyedJob } from '../runtime/keyed-job.js'
import type { WorkOutcome } from '../runtime/keyed-job.js'
import type { Clock } from '../../base/clock.js'
import type { Events } from '../../base/events.js'
import type { Logger } from '../../base/log.js'
import type { CertifiedSeal, Recovery, StreamId, VerifySignature } from '../../chain/index.js'
import type { SealedSegments } from '../sealed/sealed-segments.js'
import type { SealHistory } from '../sealed/seal-history.js'
import type { SegmentList } from '../sealed/segment-list.js'
import type { Offer, SegmentOffers } from '../sealed/segment-offers.js'
import type { ShardManager } from '../lifecycle/shard-manager.js'
import type { ShardCatalog, ShardPeers } from '../ports.js'
import type { Repairer } from './repairer.js'

const RETRY_MS = 1_000

export interface RecoveryFollowerOptions {
  /** peer id of this node */
  readonly self: string
  readonly catalog: Pick<ShardCatalog, 'lastRecoveryOf' | 'isPurged'>
  readonly segments: SegmentList
  readonly sealHistory: Pick<SealHistory, 'segment' | 'addToList' | 'list' | 'forget'>
  readonly sealedSegments: Pick<SealedSegments, 'record' | 'readRecord' | 'serves'>
  readonly shards: Pick<ShardManager, 'owner' | 'retireLost'>
  readonly offers: Pick<SegmentOffers, 'of'>
  readonly repairer: Pick<Repairer, 'retry'>
  readonly peers: Pick<ShardPeers, 'cells'>
  readonly verify: VerifySignature
  readonly events: Events<{ 'stream:recovered': StreamId, 'segments:offered': StreamId }>
  readonly clock: Clock
  readonly log: Logger
}

export class RecoveryFollower extends KeyedJob<StreamId> {
  readonly #options: RecoveryFollowerOptions
  readonly #due = new Set<StreamId>()

  constructor (options: RecoveryFollowerOptions) {
    // all streams are handled concurrently, so that one whose source is silent doesn't delay the others
    super('recoveries', { everyMs: RETRY_MS }, options)
    this.#options = options
    const look = (stream: StreamId): void => {
      this.#due.add(stream)
      this.wake()
    }
    options.events.on('stream:recovered', look)
    options.events.on('segments:offered', look)
  }

  /** Returns how many segments this node still needs of an offer; undefined until it knows them. */
  missing ({ offered: { stream, from, to }, isListed, declined }: Offer): number | undefined {
    const { self, segments, sealedSegments, peers } = this.#options
    const members = peers.cells()

    return !isListed
      ? undefined
      : segments.of(stream).filter(listed =>
        listed.number >= Math.max(from, segments.firstNeeded(stream)) && listed.number < to &&
        !declined.has(listed.segment) &&
        !sealedSegments.serves(listed.segment) && sealedSegments.record(listed.segment)?.isLastCopy !== true &&
        segments.holdersOf(listed, members).some(({ peerId }) => peerId === self)
      ).length
  }

  protected due (): Iterable<StreamId> {
    return this.#due
  }

  protected async work (stream: StreamId): Promise<WorkOutcome> {
    this.#due.delete(stream)
    try {
      await this.#follow(stream)
    } catch (err) {
      this.#due.add(stream)
      throw err
    }

    return 'more'
  }

  protected describe (stream: StreamId): string {
    return `follow the recovery of stream ${stream}`
  }

  async #follow (stream: StreamId): Promise<void> {
    const { catalog, segments, offers, repairer } = this.#options
    const offered = offers.of(stream).filter(({ isListed }) => !isListed)
    if (catalog.isPurged(stream) || (!segments.has(stream) && offered.length === 0)) {
      return
    }

    const last = catalog.lastRecoveryOf(stream)
    if (last != null) {
      await this.#adopt(last.recovery, last.seal)
    }
    for (const offer of offered) {
      await this.#list(stream, offer.offered.to)
      offer.isListed = true
      repairer.retry(stream)
    }
  }

  async #adopt (recovery: Recovery, seal: CertifiedSeal): Promise<void> {
    const { segments, sealHistory, sealedSegments, shards, verify } = this.#options
    const { stream, segment, number, resumeAt } = recovery
    const lost = segments.of(stream).filter(listed => listed.number > number && listed.baseHeight < resumeAt)
    const [kept] = await sealHistory.list(stream, number, 1)
    const certificate = shards.owner(segment)?.certificate ?? (await sealedSegments.readRecord(segment))?.certificate
    const isOther = (own = seal.certificate): boolean => !bytesEqual(own.hash, seal.certificate.hash)

    if (lost.length > 0 || isOther(kept?.certificate) || isOther(certificate)) {
      // The catalog doesn't verify a recovery's seal, so it is verified before any data is deleted because of it.
      await verifySeal(await sealHistory.segment(stream, number, this.signal), seal, verify)
      const retired = lost.map(listed => listed.segment)
      if (isOther(certificate)) {
        retired.push(segment)
      }
      for (const id of retired) {
        await shards.retireLost(id, recovery)
      }
      await segments.forgetLost(stream, number, resumeAt)
      sealHistory.forget(stream)
    }

    // a shard that starts later looks for the recovery itself
    const owner = shards.owner(segment)
    if (owner != null && owner.certificate == null) {
      owner.learnSealed(seal.certificate)
    }
  }

  /** Lists the segments before a number that are neither trimmed nor archived, from their seals. */
  async #list (stream: StreamId, to: number): Promise<void> {
    const { sealHistory, segments } = this.#options
    if (to > 0) {
      const { descriptor: { firstKept } } = await sealHistory.segment(stream, to - 1, this.signal)
      const first = Math.min(to, Math.max(firstKept?.number ?? 0, segments.firstNeeded(stream)))
      await sealHistory.addToList(stream, Math.max(0, first - 1), to)
    }
  }
}
