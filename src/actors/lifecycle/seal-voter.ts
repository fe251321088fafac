/** Votes on the seals that change a stream, and collects the votes for this node's own seals. */
import { withDeadline, withTimeout } from '../../base/deadline.js'
import {
  BusyError,
  InvalidArgumentError,
  InvalidCertificateError,
  NotAllowedError,
  UpgradeNeededError
} from '../../base/errors.js'
import { changesOf, decodeSeal, encodeProposal, voteBytes } from '../../chain/index.js'
import { signatureMajority } from '../../chain/seals/signature-majority.js'
import { readRequest } from '../../protocols/admin/stream-request.js'
import { listedOf } from '../sealed/segment-list.js'
import { whyNotChange } from './change-rules.js'
import { demandLevel, withNeed } from '../../base/level.js'
import type { Access } from '../../access/access.js'
import type { Clock } from '../../base/clock.js'
import type {
  ChangeKind,
  Height,
  Seal,
  SegmentId,
  ShardSignature,
  Signer,
  Timestamp,
  VerifySignature
} from '../../chain/index.js'
import type { VoteRequest } from '../../protocols/reserve/service.js'
import type { ShardCatalog, ShardPeers } from '../ports.js'
import type { SealHistory } from '../sealed/seal-history.js'
import type { Allowance, VoterView } from './change-rules.js'
import type { SegmentOwner } from '../shard/segment-owner.js'

/** how long a master waits for votes, in ms. The stream's writers wait during that time too */
const COLLECT_MS = 3_000
/**
 * how long a lagging voter waits for its shard to catch up, in ms. It then waits as long again for its copy of the
 * catalog to catch up
 */
const CATCH_UP_MS = 1_000
const LOOK_EVERY_MS = 5

/** What a voter needs of its shard. */
export type VotingShard = Pick<SegmentOwner, 'stream' | 'segment' | 'descriptor' | 'commitEnd' | 'store' | 'self'>

export interface SealVoterOptions {
  readonly signer: Signer
  readonly verify: VerifySignature
  readonly shards: { owner(segment: SegmentId): VotingShard | undefined }
  readonly peers: Pick<ShardPeers, 'cells' | 'incarnationOf' | 'vote'>
  readonly storage: { readonly incarnation: string }
  readonly catalog: Pick<ShardCatalog, 'level' | 'removedAt' | 'partitionCount' | 'isLockOrdered' | 'recoveryKeys'>
  readonly catalogStream: { catchUp(): Promise<void> }
  readonly access: Pick<Access, 'may'>
  readonly sealHistory: Pick<SealHistory, 'find' | 'segment'>
  readonly features: { allowance(shard: VotingShard, changes: readonly ChangeKind[]): Promise<Allowance> }
  readonly clock: Clock
}

export class SealVoter {
  readonly #options: SealVoterOptions

  constructor (options: SealVoterOptions) {
    this.#options = options
  }

  /**
   * Returns this node's signature for a seal.
   *
   * @throws the error of {@link whyNotChange}; `BusyError` if this node lags behind the master
   */
  async vote ({ segment, proposal }: VoteRequest): Promise<Uint8Array> {
    const { shards, signer, catalog, clock } = this.#options
    const [seal, need] = withNeed(() => decodeSeal(proposal))
    if (need != null) {
      await demandLevel(need, { catalog, recheck: async () => await this.#catchUp() })
    }
    const untilMs = clock.nowMs() + CATCH_UP_MS
    while ((shards.owner(segment)?.commitEnd ?? -1) < (seal.dataEnd ?? 0) && clock.nowMs() < untilMs) {
      await clock.delay(LOOK_EVERY_MS)
    }
    const shard = shards.owner(segment)
    if (shard == null) {
      throw new BusyError(`This node has no open copy of segment ${segment}`)
    }
    // Before it refuses, the voter catches up with the catalog and checks again. For some changes it always catches up,
    // because an outdated catalog could approve withdrawn recovery keys, or a node that is being removed.
    const needsCurrentCatalog = changesOf(shard, seal).includes('recoveryKeys') || addsCell(shard, seal)
    if (needsCurrentCatalog || whyNotChange(shard, seal, await this.#view(shard, seal)) != null) {
      await this.#catchUp()
      const refusal = whyNotChange(shard, seal, await this.#view(shard, seal))
      if (refusal != null) {
        throw refusal
      }
    }

    return await signer.sign(voteBytes(segment, seal, shard.descriptor.shards[shard.self]!.incarnation))
  }

  /**
   * Asks all shards, including this one, and returns their votes as soon as a majority has voted.
   *
   * @throws the reason of a shard that refuses permanently; otherwise {@link BusyError}
   */
  async collect ({ segment, descriptor: { shards } }: VotingShard, seal: Seal): Promise<ShardSignature[]> {
    const { signer, peers, verify, clock } = this.#options
    const request = { segment, proposal: encodeProposal(seal) }
    const failures = new Map<string, Error>()
    const failure = (): Error => {
      const reasons = [...failures].map(([peerId, { message }]) => `${peerId}: ${message}`).join('; ') || 'no answer'
      return [...failures.values()].find(isVerdict) ??
        new BusyError(`No majority of the copies has voted for the seal of segment ${segment} (${reasons})`)
    }

    return await withDeadline(clock, COLLECT_MS, { late: failure }, async signal => {
      const votes = await signatureMajority(shards, async ({ peerId, incarnation }) => {
        const voting = peerId === signer.peerId ? this.vote(request) : peers.vote(peerId, request, signal)
        const signature = await voting
        if (!await verify(peerId, voteBytes(segment, seal, incarnation), signature)) {
          throw new InvalidCertificateError('it has voted for something else')
        }
        return signature
      }, failures)
      if (votes == null) {
        throw failure()
      }

      return votes
    })
  }

  async #catchUp (): Promise<void> {
    const { catalogStream, clock } = this.#options
    const late = (): Error => new BusyError("This node can't read the catalog, by which it votes")
    await withDeadline(clock, CATCH_UP_MS, { late }, async () => await catalogStream.catchUp()).catch(() => {
      throw late()
    })
  }

  async #view (shard: VotingShard, seal: Seal): Promise<VoterView> {
    const { signer, storage, peers, catalog, access, features, verify, clock } = this.#options
    const { stream, descriptor } = shard
    const { successor, request, dataEnd = Infinity } = seal
    const changes = changesOf(shard, seal)
    const keptFrom = changes.includes('trim') ? successor?.firstKept?.number ?? Infinity : Infinity

    return {
      lastTimestamp: committedTimeBelow(shard, dataEnd),
      request: request && await readRequest(request, stream, verify),
      kept: keptFrom > descriptor.number ? undefined : await this.#segment(shard, keptFrom),
      allowed: await features.allowance(shard, changes),
      now: clock.nowMicros(),
      members: peers.cells(),
      wasRemoved: peer => catalog.removedAt(peer) != null,
      incarnationOf: peer => peer === signer.peerId ? storage.incarnation : peers.incarnationOf(peer),
      partitions: catalog.partitionCount(stream),
      isLockOrdered: catalog.isLockOrdered(stream),
      recoveryKeys: catalog.recoveryKeys,
      may: (peer, right) => access.may(peer, right, { stream })
    }
  }

  async #segment ({ stream }: VotingShard, number: number): Promise<VoterView['kept']> {
    const { sealHistory, clock } = this.#options
    const found = await sealHistory.find(stream, { number })

    return found?.number === number ? found : listedOf(
      await withTimeout(clock, COLLECT_MS, undefined, async signal => await sealHistory.segment(stream, number, signal))
    )
  }
}

/** Returns true if a seal gives a shard to a cell that has none of the sealed segment. */
function addsCell ({ descriptor: { shards } }: VotingShard, { successor }: Seal): boolean {
  return successor?.shards.some(({ peerId }) => shards.every(present => present.peerId !== peerId)) === true
}

/** Returns true for a refusal that is permanent, so that asking again is useless. */
function isVerdict (err: Error): boolean {
  return err instanceof NotAllowedError || err instanceof InvalidArgumentError || err instanceof UpgradeNeededError
}

/**
 * Returns the time of the last block below a height. It is undefined if that block isn't committed, because the master
 * could still replace it.
 */
function committedTimeBelow ({ descriptor, store, commitEnd }: VotingShard, end: Height): Timestamp | undefined {
  if (end > commitEnd) {
    return undefined
  }

  return end > descriptor.baseHeight ? store.frameAt(end - 1)?.timestamp : descriptor.baseTimestamp
}
