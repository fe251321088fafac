/**
 * Verifies the objects that another node has recorded as archived, and confirms them in the catalog. A segment only
 * counts as archived once two nodes say so, because all nodes then stop repairing it, and delete their copies. Any node
 * can be the witness, even without a shard of the stream.
 */
import { Job } from '../../../actors/runtime/job.js'
import { unlessAborted } from '../../../base/abort.js'
import { Backoffs } from '../../../base/backoff.js'
import { inParallel } from '../../../base/in-parallel.js'
import { firstKeptBy } from '../../../chain/index.js'
import { policyOf, takeoverMsOf } from './archive-runtime.js'
import { RECORD_STREAMS_MAX } from './archiver.js'
import { byNode } from '../../../placement/holders.js'
import { hostAmong, hostOf } from '../../../base/members.js'
import type { StreamId } from '../../../chain/index.js'
import type { ArchivedStream } from '../../../chain/pb/catalog.pb.js'
import type { ArchiveRuntime } from './archive-runtime.js'
import type { SegmentObjects } from './segment-objects.js'

const LOOK_EVERY_MS = 1_000
const STREAMS_MAX = 4
const RETRY = { firstMs: 1_000, maxMs: 60_000 }
/**
 * The maximum number of a stream's segments that are verified in one attempt, so that a stream with many segments
 * doesn't delay the other streams.
 */
const SEGMENTS_MAX = 16

export class ArchiveWitness extends Job {
  readonly #runtime: ArchiveRuntime
  readonly #objects: SegmentObjects
  readonly #retries: Backoffs<StreamId>
  /**
   * for each stream whose archived segments a second node has yet to confirm: its `archivedBelow`, and since when that
   * number hasn't changed
   */
  #waiting = new Map<StreamId, { readonly archivedBelow: number, readonly sinceMs: number }>()

  constructor (runtime: ArchiveRuntime, objects: SegmentObjects) {
    super('verification of archived segments', LOOK_EVERY_MS, runtime)
    this.#runtime = runtime
    this.#objects = objects
    this.#retries = new Backoffs(runtime.clock, RETRY)
  }

  protected override readonly canWait = (): boolean => true

  protected async run (signal: AbortSignal): Promise<void> {
    const verified = await inParallel(this.#due(), STREAMS_MAX, async stream => await this.#verify(stream, signal))
    const streams = verified.flat()
    if (streams.length > 0) {
      await unlessAborted(this.#runtime.catalogStream.submit({ segmentsArchived: { streams } }), signal)
        .catch((err: unknown) => this.#failed(streams.map(({ streamId }) => streamId), err))
    }
  }

  /**
   * Returns the streams that this node should verify now. The nodes take turns in the order of their peer ids,
   * beginning after the node that has recorded the segments as archived. The first starts immediately. Each further
   * node starts after another `takeoverMsOf` without progress.
   */
  #due (): StreamId[] {
    const { catalog, self, clock } = this.#runtime
    const before = this.#waiting
    const nowMs = clock.nowMs()
    this.#waiting = new Map()
    if (!catalog.archive.enabled) {
      return []
    }
    const due: StreamId[] = []
    for (const { stream, archiving } of catalog.allStreams.byId.values()) {
      const { archivedBelow = 0, proposed } = archiving ?? {}
      const rank = proposed == null ? -1 : this.#witnessesOf(proposed.by).indexOf(self)
      if (rank !== -1 && this.#isOn(stream)) {
        const last = before.get(stream)
        const waiting = last?.archivedBelow === archivedBelow ? last : { archivedBelow, sinceMs: nowMs }
        this.#waiting.set(stream, waiting)
        if (nowMs - waiting.sinceMs >= rank * takeoverMsOf(this.#runtime) && this.#retries.isDue(stream)) {
          due.push(stream)
        }
      }
    }

    return due.slice(0, RECORD_STREAMS_MAX)
  }

  /** Returns one running cell of each node except the proposer's, in the order of their turns. */
  #witnessesOf (proposer: string): string[] {
    const { peers, self } = this.#runtime
    const number = peers.cells().find(({ peerId }) => peerId === proposer)?.cell ?? 0
    const own = hostAmong(peers.cells(), proposer)
    const others = peers.cells().filter(cell =>
      hostOf(cell) !== own && (cell.peerId === self || peers.isUp(cell.peerId))
    )
    const up = byNode(others).map(cells => cells[number % cells.length]!.peerId).sort()

    return [...up.filter(peer => peer > proposer), ...up.filter(peer => peer < proposer)]
  }

  /**
   * Returns true if archiving is turned on for a stream. When a node verifies a segment that has no object, it uploads
   * the segment. Without this check, a node that falsely records segments as archived could therefore make other nodes
   * upload any stream.
   */
  #isOn (stream: StreamId): boolean {
    return this.#runtime.catalog.whyGone(stream) == null && policyOf(this.#runtime, stream).mode === 'on'
  }

  /**
   * Verifies the objects of a stream's next few segments that another node has recorded as archived. Returns the
   * stream's new `archivedBelow`, or nothing if it hasn't increased.
   */
  async #verify (stream: StreamId, signal: AbortSignal): Promise<ArchivedStream[]> {
    const { catalog, client } = this.#runtime
    const { archivedBelow, proposed } = catalog.byStream(stream)?.archiving ?? { archivedBelow: 0 }
    const recovery = catalog.lastRecoveryOf(stream)?.recovery.id
    let number = archivedBelow
    try {
      const partition = await client.openPartition(stream, { signal })
      const newest = await partition.provenSegment(signal)
      // As in `Archiver`, the newest sealed segment is never recorded as archived, so that it stays on the nodes.
      const below = Math.min(proposed?.below ?? 0, newest.descriptor.number - (await partition.refresh(signal) ? 0 : 1))
      number = Math.max(number, Math.min(below, firstKeptBy(newest.descriptor, newest.segment)?.number ?? 0))
      const seals = await partition.seals(number, Math.min(below, number + SEGMENTS_MAX), signal)
      for (const { certificate } of seals) {
        await this.#objects.settle({ ...await partition.provenSegment(signal, number), number, certificate })
        number++
      }
      this.#retries[number > archivedBelow ? 'reset' : 'fail'](stream)
    } catch (err) {
      this.#failed([stream], err)
    }

    return number > archivedBelow ? [{ streamId: stream, archivedBelow: number, recovery }] : []
  }

  #failed (streams: readonly StreamId[], err: unknown): void {
    streams.forEach(stream => this.#retries.fail(stream))
    if (!this.signal.aborted) {
      this.#runtime.log('could not confirm the archived segments of %s, will retry: %e', streams.join(', '), err)
    }
  }
}
