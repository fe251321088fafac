/**
 * Deletes surplus copies of sealed segments once the nodes that should store them have them: after a node was resumed
 * or has returned, after a zone has returned, and after a stream has got fewer copies or other nodes. A copy is deleted
 * only when all holders of the segment have stated that they have it, based on members and assignments at least as new
 * as this node's. All nodes with that view put the holders in the same order, so no two nodes can each rely on the
 * other's copy and delete their own.
 */
import { activeMembers } from '../../placement/holders.js'
import { Job } from '../runtime/job.js'
import { STATED_MAX } from '../../chain/pb/options.pb.js'
import { SegmentFilter } from '../sealed/segment-filter.js'
import { Statements } from '../sealed/statements.js'
import { invariant } from '../../base/errors.js'
import type { HeldShard } from '../sealed/held-shards.js'
import type { Events } from '../../base/events.js'
import type { SegmentFilterEvents } from '../sealed/segment-filter.js'
import type { SegmentId, StreamId } from '../../chain/index.js'
import type { Storage } from '../../storage/segment-store.js'
import type { ShardCatalog, ShardPeers, MaintenanceOptions } from '../ports.js'
import type { ListedSegment } from '../sealed/segment-list.js'
import type { StreamHeads } from '../sealed/stream-heads.js'
import type { DueSegment, StatementsOptions } from '../sealed/statements.js'

/** interval between searches for surplus copies, in ms */
export const DROP_EVERY_MS = 60_000
/** pause between two files */
const PACE_MS = 50
/**
 * maximum age of the holders' answers when a copy is deleted, in ms: a process that was suspended would act on old
 * information, and a holder may be lost since
 */
const THERE_FOR_MS = 500

export interface SurplusCopyCollectorOptions extends StatementsOptions {
  readonly storage: Pick<Storage, 'incarnation' | 'remove'>
  readonly heads: Pick<StreamHeads, 'confirm'>
  readonly catalog: Pick<ShardCatalog, 'assignedTo' | 'end'>
  readonly peers: StatementsOptions['peers'] & Pick<ShardPeers, 'room'>
  readonly events: Events<SegmentFilterEvents>
  readonly maintenance?: Pick<MaintenanceOptions, 'dropEveryMs'>
}

/** A node that has answered, and the time of the request. */
interface There {
  readonly askedMs: number
  readonly peers: readonly string[]
}

export class SurplusCopyCollector extends Job {
  readonly #options: SurplusCopyCollectorOptions
  /** deleted segments whose files the disk failed to remove */
  readonly #left = new Set<SegmentId>()
  readonly #unassigned: SegmentFilter<HeldShard>

  constructor (options: SurplusCopyCollectorOptions) {
    super('dropping', options.maintenance?.dropEveryMs ?? DROP_EVERY_MS, options)
    this.#options = options
    this.#unassigned = new SegmentFilter({
      events: options.events,
      of: stream => options.sealedSegments.held.of(stream),
      get: segment => options.sealedSegments.record(segment),
      matches: ({ segment }) => this.#isAssignedElsewhere(segment),
      inputsOf: stream => options.segments.holderInputsOf(stream, options.peers.cells())
    })
  }

  protected override readonly canWait = (): boolean => true

  protected async run (signal: AbortSignal): Promise<void> {
    const { heads, log } = this.#options
    for (const segment of this.#left) {
      // The error is only logged, so that one file that can't be removed doesn't stop the removal of the others.
      await this.#remove(segment).catch((err: unknown) => {
        log('could not delete the files of surplus segment %s, will retry: %e', segment, err)
      })
    }
    const confirmed = new Set<StreamId>()
    for (const stream of new Set(this.#allSuperfluous().map(({ stream }) => stream))) {
      // A stream that has moved off this node may have got more copies since.
      if (!signal.aborted && await heads.confirm(stream)) {
        confirmed.add(stream)
      }
    }
    const superfluous = this.#allSuperfluous().filter(listed =>
      confirmed.has(listed.stream) && this.#cannotReopen(listed)
    )

    for (let from = 0; from < superfluous.length && !signal.aborted; from += STATED_MAX) {
      await this.#drop(superfluous.slice(from, from + STATED_MAX))
    }
  }

  #allSuperfluous (): ListedSegment[] {
    return [...this.#options.sealedSegments.held.streams]
      .flatMap(stream => this.#unassigned.find(stream))
      .flatMap(({ segment }) => this.#superfluous(segment) ?? [])
  }

  /**
   * Returns true if no late request can open the segment on this node again, as an empty shard that has forgotten its
   * votes. A node refuses that if it lists a later segment, so the shards of a locked stream keep its last segment.
   */
  #cannotReopen (listed: ListedSegment): boolean {
    const { self, segments } = this.#options

    return segments.hasLater(listed.stream, listed) || listed.shards.every(({ peerId }) => peerId !== self)
  }

  /** Returns the segment if it is complete here and assigned to other nodes. */
  #superfluous (segment: SegmentId): ListedSegment | undefined {
    const { sealedSegments, segments } = this.#options
    const listed = segments.get(segment)
    const isOurs = listed == null || !sealedSegments.serves(segment) ||
      listed.number < segments.firstNeeded(listed.stream) || !this.#isAssignedElsewhere(segment)

    return isOurs ? undefined : listed
  }

  /**
   * Returns true if only other nodes have to store a segment. A node that is leaving, or isn't known to be back yet,
   * keeps its copies.
   */
  #isAssignedElsewhere (segment: SegmentId): boolean {
    const { self, segments, peers } = this.#options
    const members = peers.cells()
    const listed = segments.get(segment)

    return listed != null && activeMembers(members).some(({ peerId, isLost }) => peerId === self && isLost !== true) &&
      segments.holdersOf(listed, members).every(({ peerId }) => peerId !== self)
  }

  async #drop (page: readonly ListedSegment[]): Promise<void> {
    const { sealedSegments, segments, clock, log } = this.#options
    const due = page.map(listed => this.#dueOf(listed))
    const statements = await Statements.collect(due, this.#options, this.signal)

    let there: There = { askedMs: -Infinity, peers: [] }
    for (const listed of page) {
      const { segment, number, stream } = listed
      if (clock.nowMs() - there.askedMs > THERE_FOR_MS) {
        there = await this.#whoIsThere([...new Set(due.flatMap(({ holders }) => holders))])
      }
      if (this.signal.aborted) {
        return
      }
      if (this.#isStated(segment, statements, there)) {
        // Nothing may be awaited between that check and `drop`, or the statements could become outdated.
        invariant(this.#cannotReopen(listed), () => `segment ${segment} could be opened again after its deletion`)
        const stated = statements.countOthers(segment)
        const wanted = Math.max(1, segments.replicationOf(listed))
        invariant(stated >= wanted, () => `segment ${segment} would be deleted with ${stated} of ${wanted} statements`)
        sealedSegments.drop(segment)
        log('deleting surplus copy of segment %d of %s: the nodes that must store it have it', number, stream)
        await this.#remove(segment)
        await clock.delay(PACE_MS, this.signal)
      }
    }
  }

  /** Deletes the files. If the disk fails, the next run tries again, unless the segment has been copied here again. */
  async #remove (segment: SegmentId): Promise<void> {
    const { sealedSegments, storage } = this.#options
    this.#left.add(segment)
    if (sealedSegments.record(segment) == null) {
      await storage.remove(segment)
    }
    this.#left.delete(segment)
  }

  async #whoIsThere (holders: readonly string[]): Promise<There> {
    const { peers, clock } = this.#options
    const askedMs = clock.nowMs()
    const answers = await Promise.all(
      holders.map(async peer => await peers.room(peer, clock.timeout(THERE_FOR_MS / 2)).then(() => [peer], () => []))
    )

    return { askedMs, peers: answers.flat() }
  }

  #dueOf (listed: ListedSegment): DueSegment {
    const { segments, peers } = this.#options

    return { segment: listed.segment, holders: segments.holdersOf(listed, peers.cells()).map(({ peerId }) => peerId) }
  }

  /**
   * Returns true if this node isn't assigned to the segment, and all assigned nodes are connected and have stated that
   * they have it, based on members and assignments at least as new as this node's.
   */
  #isStated (segment: SegmentId, statements: Statements, there: There): boolean {
    const { segments, catalog, clock } = this.#options
    const listed = this.#superfluous(segment)
    if (listed == null || clock.nowMs() - there.askedMs > THERE_FOR_MS) {
      return false
    }
    const due = this.#dueOf(listed)
    // the catalog doesn't record when an assignment was changed
    const catalogEndMin = catalog.assignedTo(listed.stream) == null ? 0 : catalog.end

    return due.holders.length >= segments.replicationOf(listed) &&
      due.holders.every(peer => there.peers.includes(peer)) &&
      statements.areComplete(due, catalogEndMin)
  }
}
