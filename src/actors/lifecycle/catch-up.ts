import { retry } from '../../base/retry.js'
import {
  BlockKind,
  bytesEqual,
  erasableRangeOf,
  follows,
  FRAME_BYTES_MAX,
  isErasedIn,
  kindOf,
  parseFrame,
  receivedFrames,
  verifyAhead,
  verifyFrame,
  withoutData
} from '../../chain/index.js'
import {
  BrokenChainError,
  BusyError,
  CommittedRecordsLostError,
  TrimmedError,
  UnknownSegmentError
} from '../../base/errors.js'
import { copyOf } from './copy-of.js'
import { framesAfterCut } from '../../chain/log/seal-by-recovery.js'
import { producersOf } from '../../protocols/open/producers.js'
import { framesOfLog } from './read-log.js'
import type { Clock } from '../../base/clock.js'
import type { Certificate, Frame, Height, Signer, VerifySignature } from '../../chain/index.js'
import type { CopyEvent } from '../../protocols/copy/service.js'
import type { SegmentStore } from '../../storage/segment-store.js'
import type { Logger } from '../../base/log.js'
import type { ShardCatalog, ShardPeers } from '../ports.js'
import type { SegmentOffers } from '../sealed/segment-offers.js'
import type { SegmentOwner } from '../shard/segment-owner.js'
import type { OpenShards } from './open-shards.js'

/** bytes that are written between two syncs */
const SYNC_EVERY_BYTES = 8 * 1024 * 1024
const RETRY = { firstMs: 200, maxMs: 5_000 }

export interface ShardCatchUpOptions {
  readonly signer: Pick<Signer, 'peerId'>
  readonly verify: VerifySignature
  readonly peers: Pick<ShardPeers, 'cells'>
  readonly offers: Pick<SegmentOffers, 'namesOf' | 'copy'>
  readonly catalog: Pick<ShardCatalog, 'erasedIn' | 'lastRecoveryOf'>
  readonly clock: Clock
  readonly log: Logger
}

interface CatchUpOptions {
  readonly store: SegmentStore
  /** this shard's blocks below it are committed, so all shards have the same ones */
  readonly markedCommitEnd: Height
  /** certificate of the segment's seal, verified */
  readonly certificate: Certificate
  /** returns the nodes to copy from, which are tried in this order repeatedly */
  readonly from: () => readonly string[]
  readonly peers: Pick<ShardPeers, 'copy'>
  readonly catalog: Pick<ShardCatalog, 'erasedIn'>
  readonly clock: Clock
  readonly log: Logger
  readonly signal: AbortSignal
}

/** Completes the shards that lack blocks when they learn that their segment is sealed. */
export class ShardCatchUp {
  readonly #options: ShardCatchUpOptions
  readonly #shards: Pick<OpenShards, 'get'>
  readonly #signal: AbortSignal

  /** @param signal - aborts when the node stops */
  constructor (options: ShardCatchUpOptions, shards: Pick<OpenShards, 'get'>, signal: AbortSignal) {
    this.#options = options
    this.#shards = shards
    this.#signal = signal
  }

  /** Stops a shard's owner, and completes its file up to the seal. Resolves and throws as `bringToSeal` does. */
  async run (owner: SegmentOwner, certificate: Certificate): Promise<boolean> {
    const { peers, offers, catalog, clock, log, signer, verify } = this.#options
    // a recovery may cut off control blocks that were committed
    const markedCommitEnd = certificate.recovered === true
      ? dataEndBelow(owner.store, owner.commitEnd)
      : owner.commitEnd
    await owner.stop()
    const options: CatchUpOptions = {
      store: owner.store,
      markedCommitEnd,
      certificate,
      from: () => {
        // This throws if a recovery has replaced the seal, because no node could complete it. The shard then restarts.
        verify.checkSeal?.(certificate, owner.descriptor.number)
        if (this.#shards.get(owner.segment) !== owner) {
          throw new UnknownSegmentError(owner.segment) // it was retired, because the segment is archived
        }
        // All members are asked, because the segment's shards may have left the cluster.
        const nodes = new Set([...owner.descriptor.shards, ...peers.cells()].map(({ peerId }) => peerId))

        return [...[...nodes].filter(peer => peer !== signer.peerId), ...offers.namesOf(owner.stream)]
      },
      peers: offers,
      catalog,
      clock,
      log,
      signal: this.#signal
    }

    return await this.#completeRecovery(owner, options) || await bringToSeal(options)
  }

  /**
   * Appends a recovery's frames, if this shard has all blocks below the cut. It may be their only copy, so it must not
   * discard them in order to copy the segment. Returns false if it lacks some, and for any other seal.
   *
   * @throws {CommittedRecordsLostError} if it has committed data beyond the cut
   */
  async #completeRecovery (owner: SegmentOwner, { certificate, markedCommitEnd }: CatchUpOptions): Promise<boolean> {
    const { store } = owner
    const last = this.#options.catalog.lastRecoveryOf(owner.stream)
    if (last == null || !bytesEqual(last.seal.certificate.hash, certificate.hash)) {
      return false
    }
    if (markedCommitEnd > last.recovery.cut) {
      throw new CommittedRecordsLostError(owner.segment, last.recovery.cut, markedCommitEnd)
    }
    await owner.ended()
    const frames = await framesAfterCut(
      { segment: store.header, producers: producersOf(owner.openProof), frames: framesOfLog(store) },
      last.seal
    )
    if (frames == null) {
      return false
    }
    store.cut(last.recovery.cut)
    frames.forEach(frame => {
      store.append(frame)
    })
    await store.sync()

    return true
  }
}

/** Returns the height after the last data block below `end`, or the segment's first height. */
export function dataEndBelow (store: SegmentStore, end: Height): Height {
  let height = end
  for (
    let last = store.frameAt(height - 1);
    last != null && last.kind !== BlockKind.data;
    last = store.frameAt(height - 1)
  ) {
    height = last.height
  }

  return height
}

/**
 * Completes a shard up to its segment's certified seal: discards blocks that were never committed, copies the missing
 * ones, and verifies every link up to the certificate's hash. Resolves with true once everything is on disk, with false
 * if the signal aborts first.
 *
 * @throws {StorageError} from this shard's own disk; {@link TrimmedError} if the segment was trimmed meanwhile; {@link
 * CommittedRecordsLostError} if the seal's history lacks blocks that are committed here
 */
async function bringToSeal (options: CatchUpOptions): Promise<boolean> {
  const { certificate, from, clock, log, signal, store } = options
  if (from().length === 0) {
    throw new UnknownSegmentError(certificate.segment)
  }

  if (certificate.end < options.markedCommitEnd) {
    throw new CommittedRecordsLostError(certificate.segment, certificate.end, options.markedCommitEnd)
  }

  const isFinal = (err: unknown): boolean => !(err instanceof UnknownSegmentError)
  const copyFromAny = async (): Promise<boolean> => {
    for (const peer of from()) {
      try {
        store.cut(options.markedCommitEnd)
        await copyFrom(peer, options)
        return true
      } catch (err) {
        if (signal.aborted) {
          return false
        }
        if (err instanceof TrimmedError) {
          throw err
        }
        await store.sync()
        if (err instanceof BrokenChainError && await hasOtherHistory(peer, options).catch(() => false)) {
          throw new CommittedRecordsLostError(certificate.segment, store.header.descriptor.baseHeight, store.end)
        }
        log('could not copy segment %s from %s: %e', certificate.segment, peer, err)
      }
    }
    throw new UnknownSegmentError(certificate.segment)
  }

  return !signal.aborted && await retry(copyFromAny, { ...RETRY, clock, signal, isFinal }).catch((err: unknown) => {
    if (err !== signal.reason) {
      throw err
    }
    return false
  })
}

/** Returns true if a peer's blocks lead to the certificate from another block than this shard's last committed one. */
async function hasOtherHistory (
  peer: string,
  { store, certificate, markedCommitEnd: end, peers, clock, signal }: CatchUpOptions
): Promise<boolean> {
  if (store.end !== end || end === store.header.descriptor.baseHeight) {
    return false
  }

  let last: Frame | undefined
  let differs = false
  for await (
    const event of copyOf(peer, certificate.segment, store.header.descriptor.baseHeight, { peers, clock, signal })
  ) {
    if (event.type !== 'frames') {
      continue
    }
    for (const frame of receivedFrames(event.bytes, FRAME_BYTES_MAX)) {
      if (!verifyFrame(frame) || (last != null && follows(frame, last.end, last.lastHash, last.timestamp) != null)) {
        return false
      }
      differs ||= frame.height < end && end <= frame.end &&
        !bytesEqual(frame.hashOf(end - 1 - frame.height), store.lastHash)
      last = frame
    }
  }

  return differs && bytesEqual(last!.lastHash, certificate.hash)
}

async function copyFrom (
  peer: string,
  { store, certificate, peers, catalog, clock, signal }: CatchUpOptions
): Promise<void> {
  const events = store.end === certificate.end
    ? []
    : copyOf(peer, certificate.segment, store.end, { peers, clock, signal })
  await copyFrames({ store, certificate, peer, catalog, events })
}

/**
 * Writes the frames that a peer sends, from the store's end to the certified seal, as long as every link is valid;
 * everything is on disk when it resolves. Data whose erasure is due isn't written, whether the peer has erased it or
 * not.
 *
 * @throws {BrokenChainError} if the peer sent anything else; the valid frames before it are in the store
 */
export async function copyFrames ({ store, certificate, peer, catalog, events }: {
  readonly store: SegmentStore,
  readonly certificate: Certificate,
  /** named in errors */
  readonly peer: string,
  readonly catalog: Pick<ShardCatalog, 'erasedIn'>,
  readonly events: AsyncIterable<CopyEvent> | Iterable<CopyEvent>
}): Promise<void> {
  const { stream, segment, descriptor: { settings } } = store.header
  const isErasable = settings.erasable === true
  const isCompanion = kindOf(settings.name).holds === 'survivors'
  let timestamp = lastTimestamp(store)
  let staged = 0

  for await (const event of events) {
    if (event.type !== 'frames') {
      continue
    }

    for (const sent of receivedFrames(event.bytes, FRAME_BYTES_MAX)) {
      const due = isErasable ? catalog.erasedIn(stream, erasableRangeOf(sent.bytes, isCompanion)) : []
      const bytes = withoutData(sent.bytes, due, isCompanion)
      const frame = bytes === sent.bytes ? sent : parseFrame(bytes)
      // The pack isn't taken over, because it may have the data that was left out.
      frame.codec = sent.codec
      if (frame.hasErased && !isErasedIn(frame, due, isCompanion)) {
        throw isErasable
          ? new BusyError(`${peer} has erased data of segment ${segment} that isn't due here yet`)
          : new BrokenChainError(
            `data was erased, which the stream's settings don't allow (from ${peer})`,
            frame.height
          )
      }
      await verifyAhead(frame)
      const reason = verifyFrame(frame)
        ? follows(frame, store.end, store.lastHash, timestamp)
        : 'the hashes do not end in lastHash'
      if (reason != null || frame.end > certificate.end || frame.length > store.roomBytes - store.usedBytes) {
        throw new BrokenChainError(`${reason ?? 'beyond the seal'} (from ${peer})`, frame.height)
      }
      store.append(frame)
      timestamp = frame.timestamp
      staged += frame.length
    }
    if (staged > SYNC_EVERY_BYTES) {
      await store.sync()
      staged = 0
    }
  }

  if (store.end !== certificate.end || !bytesEqual(store.lastHash, certificate.hash)) {
    throw new BrokenChainError(`the copy of ${peer} does not end in the certified seal`, store.end)
  }
  await store.sync()
}

function lastTimestamp (store: SegmentStore): number {
  const { baseHeight, baseTimestamp } = store.header.descriptor

  return store.end === baseHeight ? baseTimestamp : store.frameAt(store.end - 1)!.timestamp
}
