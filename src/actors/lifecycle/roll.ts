/**
 * Ends a segment and begins the next one, starting at the certified seal: `Roll.follow` has a line for each step in
 * `src/actors/README.md`. The `ShardManager` knows which shards exist.
 */
import { retry } from '../../base/retry.js'
import { withDeadline, withTimeout } from '../../base/deadline.js'
import { DeadlineError, invariant, StreamRemovedError, TrimmedError } from '../../base/errors.js'
import { namedBySeal } from '../../chain/index.js'
import { decodeOpenProof } from '../../protocols/open/codec.js'
import { successorOpenProof } from './open-proof.js'
import type { Clock } from '../../base/clock.js'
import type { Certificate, SegmentId, StreamId } from '../../chain/index.js'
import type { OpenProof, OpenRequest } from '../../protocols/open/service.js'
import type { SegmentStore, ShardRecord, Storage } from '../../storage/segment-store.js'
import type { Logger } from '../../base/log.js'
import type { ShardPeers } from '../ports.js'
import type { StreamHeads } from '../sealed/stream-heads.js'
import type { SegmentOwner } from '../shard/segment-owner.js'

/** delay before a node that is neither the successor's master nor the sealer sends Open messages, in ms */
const HANDOVER_DELAY_MS = 3_000
const OPEN_TIMEOUT_MS = 10_000
const RETRY = { firstMs: 100, maxMs: 5_000 }
const POLL_MS = 50
/** how long the answer to a change of a stream waits for the other shards, in ms */
const KNOWN_WAIT_MS = 1_000
/** maximum wait of writers at a sealed segment's master until the next master has opened its shard, in ms */
const WRITERS_WAIT_MS = 200
/**
 * how long a sealed segment's owner waits for a connected shard to accept the certificate, in ms. A shard that takes
 * longer has to catch up later
 */
const PATIENCE_MS = 30_000
/**
 * delay before a sealed segment's file is finished, per byte of it: the first appends to the next segment need the same
 * disk
 */
const FINISH_DELAY_MS_PER_BYTE = 500 / (64 * 1024 * 1024)

export interface RollOptions {
  readonly storage: Storage
  /** peer id of this node */
  readonly self: string
  readonly peers: ShardPeers
  readonly heads: Pick<StreamHeads, 'advance' | 'lock'>
  readonly clock: Clock
  readonly log: Logger
}

/** The manager of this node's shards. */
export interface RollManager {
  readonly signal: AbortSignal
  /** Opens this node's shard of the successor. */
  open(request: OpenRequest): Promise<void>
  /** returns true once the successor is known to be sealed as well: then no node needs its Open any longer */
  isOver(segment: SegmentId, stream: StreamId, number: number): boolean
  /** called when the shard is sealed on disk as well, and its owner has ended */
  onSealed(owner: SegmentOwner, record: ShardRecord): void
  background(work: Promise<void>): void
}

export class Roll {
  readonly #options: RollOptions
  readonly #manager: RollManager

  constructor (options: RollOptions, manager: RollManager) {
    this.#options = options
    this.#manager = manager
  }

  /**
   * Runs all steps after a segment's certified seal, at one of its shards. The successor comes first, because writers
   * wait for it.
   */
  async follow (owner: SegmentOwner, certificate: Certificate): Promise<void> {
    const { peers, clock } = this.#options
    const { signal } = this.#manager
    await this.openNext(owner.store, owner.openProof, certificate, owner.role === 'master', master => {
      owner.sealing.moveTo(master)
    })
    await owner.settled()
    await waitUntilPropagated(owner, peers, clock, signal)
    // The delay is partly random, so that the shards don't all finish their files at the same time.
    await clock.delay(owner.store.usedBytes * FINISH_DELAY_MS_PER_BYTE * (1 + clock.random()) / 2, signal)
    await owner.stop()
    await this.finish(owner, certificate)
  }

  /**
   * Opens the next segment. Resolves once this node's shard of it is open, if it has one; other nodes are notified in
   * the background.
   *
   * @param openProof - the open proof of the sealed segment
   * @param isSealer - true if this node was the segment's master when it was sealed
   * @param onMoved - called with the peer id of the successor's master if this node has no shard of it, once writers
   * should go there
   */
  async openNext (
    store: SegmentStore,
    openProof: Uint8Array | OpenProof,
    certificate: Certificate,
    isSealer: boolean,
    onMoved?: (master: string) => void
  ): Promise<void> {
    const { self, storage, heads, peers, clock } = this.#options
    const manager = this.#manager
    const { signal } = manager
    const { stream } = store.header
    const next = await successorOpenProof(
      store,
      openProof instanceof Uint8Array ? decodeOpenProof(openProof) : openProof,
      certificate
    )
    if (next == null) {
      heads.lock(store.header)
      return
    }

    const { segment, successor } = next
    const request: OpenRequest = { segment, openProof: next.openProof }
    const master = successor.shards[successor.master]!.peerId
    const isHere = successor.shards.some(shard => shard.peerId === self && shard.incarnation === storage.incarnation)
    // the other nodes open their shards at the same time as this one, because writers wait for a majority
    const opening = isHere ? manager.open(request) : undefined
    if (!isHere) {
      clock.after(WRITERS_WAIT_MS, () => {
        onMoved?.(master)
      })
    }
    manager.background((async () => {
      if (!isSealer && master !== self) {
        await clock.delay(HANDOVER_DELAY_MS, signal)
      }
      // every shard of a sealed segment does this, so that no crash between seal and Open leaves the stream without a
      // successor
      await Promise.all(
        successor.shards.filter(({ peerId }) => peerId !== self).map(async ({ peerId }) => {
          const isOver = (): boolean =>
            manager.isOver(segment, stream, successor.number) || !peers.cells().some(member => member.peerId === peerId)
          await this.#openAt(peerId, request, isOver)
          if (!isHere && peerId === master) {
            onMoved?.(master)
          }
        })
      )
    })())

    try {
      await opening
    } catch (err) {
      // a node that has been away may know of a later trim, or of the stream's removal
      if (!isGone(err)) {
        throw err
      }
    } finally {
      // The seal proves the next segment, even if that doesn't open here or anywhere.
      await heads.advance(namedBySeal(stream, next.openProof.sealFrame!)!)
    }
  }

  /**
   * Waits for a limited time until the reachable shards report what a certified seal has changed. Otherwise a client
   * could miss its own change, because any of them may answer its next request.
   */
  async untilKnown (owner: SegmentOwner, certificate: Certificate): Promise<void> {
    const { self, peers, clock } = this.#options
    const limit = { signal: this.#manager.signal, late: () => new DeadlineError('a copy is slow') }

    await withDeadline(clock, KNOWN_WAIT_MS, limit, async signal => {
      const next = await successorOpenProof(owner.store, owner.openProof, certificate)
      if (next == null) {
        await waitUntilPropagated(owner, peers, clock, signal)
        return
      }
      const request = { segment: next.segment, openProof: next.openProof }
      await Promise.allSettled(next.successor.shards.map(async ({ peerId }) => {
        if (peerId === self) {
          await this.#manager.open(request)
        } else if (peers.isUp(peerId)) {
          await peers.open(peerId, request, signal)
        }
      }))
    }).catch(() => {/* the change is committed anyway */})
  }

  /** Converts an open shard whose log ends with its certified seal into a sealed one. */
  async finish (owner: SegmentOwner, certificate: Certificate): Promise<void> {
    await owner.ended()
    invariant(
      owner.store.end === certificate.end,
      () => `the log of segment ${owner.segment} doesn't end with its seal`
    )
    await owner.store.seal()
    const sealed: ShardRecord = { ...owner.record, state: 'sealed', certificate, unsyncedBoot: undefined }
    await this.#options.storage.putShard(sealed)
    this.#manager.onSealed(owner, sealed)
  }

  /** Sends Open until the peer has answered, or until a retry is useless. */
  async #openAt (peerId: string, request: OpenRequest, isOver: () => boolean): Promise<void> {
    const { peers, clock, log } = this.#options
    const { signal } = this.#manager

    await retry(async () => {
      if (signal.aborted || isOver()) {
        return
      }
      await withTimeout(clock, OPEN_TIMEOUT_MS, signal, async limited => await peers.open(peerId, request, limited))
    }, {
      ...RETRY,
      clock,
      signal,
      isFinal: isGone,
      onFailure: err => log.trace('%s has not opened %s yet: %e', peerId, request.segment, err)
    }).catch(() => {/* the segment is gone, or this node stops */})
  }
}

/**
 * Resolves when a sealed segment's master may step down: every other shard has the certificate or is unreachable. An
 * unreachable shard loses its connection, starts an election when it returns, and learns of the seal then. A connected
 * shard without the certificate would consider the master's node a living master forever.
 */
export async function waitUntilPropagated (
  owner: SegmentOwner,
  peers: ShardPeers,
  clock: Clock,
  signal: AbortSignal
): Promise<void> {
  const untilMs = clock.nowMs() + PATIENCE_MS
  const isWaiting = (): boolean =>
    owner.status.uncertified.some(shard => !owner.lost.has(shard) && peers.isUp(owner.descriptor.shards[shard]!.peerId))

  while (owner.role === 'master' && !owner.stopped && !signal.aborted && clock.nowMs() < untilMs && isWaiting()) {
    await clock.delay(POLL_MS, signal)
  }
}

/** Returns true for the errors of a segment that no longer needs to be opened. */
function isGone (err: unknown): boolean {
  return err instanceof StreamRemovedError || err instanceof TrimmedError
}
