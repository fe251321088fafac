import { BusyError, StreamNotFoundError, UnknownSegmentError } from '../../base/errors.js'
import { decodeDescriptor, nextCapacity, isHashId, NONCE_BYTES } from '../../chain/index.js'
import { successorOpenProof } from '../../actors/lifecycle/open-proof.js'
import { readLog } from '../../actors/lifecycle/read-log.js'
import { decodeOpenProof } from '../../protocols/open/codec.js'
import type { SealedSegments } from '../../actors/sealed/sealed-segments.js'
import type { SegmentList } from '../../actors/sealed/segment-list.js'
import type { SegmentOffers } from '../../actors/sealed/segment-offers.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { RecoveryFollower } from '../../actors/maintenance/recovery-follower.js'
import type { Clock } from '../../base/clock.js'
import type { Members } from '../../base/members.js'
import type { SegmentId, StreamId } from '../../chain/index.js'
import type { CatalogActor, NamedStream } from '../../cluster/catalog.js'
import type { Placement } from '../../placement/placement.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { RecoverService } from '../../protocols/recover/calls.js'
import type {
  InspectedStream,
  OfferProgress,
  OpenProofRequest,
  ProposedShards,
  ProposeShardsRequest,
  ReadShardRequest,
  SegmentOffer,
  ShardLog
} from '../../protocols/recover/service.js'
import type { Storage } from '../../storage/segment-store.js'
import type { CatalogStream } from '../components/catalog-stream.js'

const NO_BYTES = new Uint8Array(0)

export interface NodeRecoverServiceOptions {
  readonly catalog: Pick<
    CatalogActor,
    'byNameOrAlias' | 'byStream' | 'isPurged' | 'wasPurged' | 'lastRecoveryOf' | 'recoveryKeys' | 'archivedBelow'
  >
  readonly catalogStream: Pick<CatalogStream, 'catchUp'>
  readonly members: Pick<Members, 'cells'>
  readonly storage: Pick<Storage, 'incarnation' | 'shard'>
  readonly segments: SegmentList
  readonly sealedSegments: Pick<SealedSegments, 'record' | 'serves'>
  readonly shards: Pick<ShardManager, 'owner' | 'unopened' | 'readable' | 'streams'>
  readonly placement: Pick<Placement, 'reserve'>
  readonly offers: SegmentOffers
  readonly recoveryFollower: Pick<RecoveryFollower, 'missing'>
  readonly clock: Clock
}

/** Shows an operator's client what is left of a stream, and takes the segments that it offers. */
export class NodeRecoverService implements RecoverService {
  readonly #options: NodeRecoverServiceOptions

  constructor (options: NodeRecoverServiceOptions) {
    this.#options = options
  }

  async inspectStream (nameOrId: string): Promise<InspectedStream> {
    const { catalog, members, storage: { incarnation }, clock } = this.#options
    const { stream, genesisBytes } = await this.#named(nameOrId)

    return {
      genesisBytes,
      members: members.cells().map(({ peerId, addresses }) => ({ peerId, addresses })),
      incarnation,
      recoveryKeys: catalog.recoveryKeys,
      recovery: catalog.lastRecoveryOf(stream)?.seal,
      newest: await this.#newest(stream),
      wasPurged: catalog.wasPurged(stream),
      archivedBelow: catalog.archivedBelow(stream),
      nowMicros: clock.nowMicros()
    }
  }

  async readShard ({ segment, from }: ReadShardRequest): Promise<ShardLog> {
    const { storage, sealedSegments, shards } = this.#options
    const record = await storage.shard(segment)
    if (record == null) {
      throw sealedSegments.record(segment) == null
        ? new UnknownSegmentError(segment)
        : new BusyError(`The copy of segment ${segment} is just beginning`)
    }
    const { epoch, logEpoch } = record.hardState
    const known = { openProof: decodeOpenProof(record.openProof), epoch, logEpoch }
    if (sealedSegments.record(segment) != null && !sealedSegments.serves(segment)) {
      return { ...known, state: 'failed', end: 0, frames: NO_BYTES }
    }

    const { store, certificate, read } = await shards.readable(segment)
    const isSealed = certificate?.end === store.end
    const owner = isSealed ? undefined : shards.owner(segment)

    return {
      ...known,
      ...isSealed ? { state: 'sealed', certificate } : { state: 'opened' },
      ...owner == null ? {} : {
        // as of the same moment as the end
        logEpoch: owner.record.hardState.logEpoch,
        committed: { end: owner.commitEnd, hash: owner.commitHash },
        signed: owner.record.hardState.signed
      },
      end: store.end,
      frames: from == null ? NO_BYTES : await readLog(store, from, read)
    }
  }

  async openProof ({ stream, segment, end }: OpenProofRequest): Promise<OpenProof> {
    const record = await this.#options.storage.shard(segment)
    const log = record?.stream === stream ? await this.readShard({ segment }) : undefined
    if (log == null || log.state === 'failed' || log.end < end) {
      throw new UnknownSegmentError(segment)
    }

    return log.openProof
  }

  async proposeShards ({ stream, descriptorBytes }: ProposeShardsRequest): Promise<ProposedShards> {
    const { placement, clock } = this.#options
    const { number, capacity, settings, shards: present } = decodeDescriptor(descriptorBytes)
    const { shards, promised } = await placement.reserve({
      key: { stream, number: number + 1, nonce: clock.randomHex(NONCE_BYTES) },
      capacity: nextCapacity({ capacity }, settings, false),
      settings,
      present,
      lost: new Set()
    })

    return { shards, master: shards.findIndex(({ peerId }) => promised.includes(peerId)) }
  }

  async offerSegments (request: SegmentOffer, caller: string): Promise<OfferProgress> {
    const { offers, recoveryFollower } = this.#options
    if (request.part == null && offers.of(request.stream).length === 0) {
      await this.#named(request.stream)
    }
    const offer = offers.open(request, caller)
    const wanted = await offer.poll(request.part)
    const missing = recoveryFollower.missing(offer)
    if (missing === 0) {
      offers.close(offer)
    }

    return { wanted, missing }
  }

  /**
   * Returns a stream as of the current catalog; a purged one has no genesis.
   *
   * @throws {StreamNotFoundError} {@link BusyError} while this node has anything of a purged stream
   */
  async #named (nameOrId: string): Promise<Pick<NamedStream, 'stream' | 'genesisBytes'>> {
    const { catalog, catalogStream, shards } = this.#options
    await catalogStream.catchUp()
    if (catalog.isPurged(nameOrId)) {
      if (shards.streams.has(nameOrId)) {
        throw new BusyError(`The purged stream ${nameOrId} is still being deleted`)
      }
      return { stream: nameOrId, genesisBytes: NO_BYTES }
    }
    const named = isHashId(nameOrId) ? catalog.byStream(nameOrId) : catalog.byNameOrAlias(nameOrId)
    if (named == null) {
      throw new StreamNotFoundError(nameOrId)
    }

    return named
  }

  async #newest (stream: StreamId): Promise<OpenProof | undefined> {
    const { segments, sealedSegments, shards } = this.#options
    // a shard that is being created has no record yet
    const isHere = (segment: SegmentId): boolean =>
      shards.owner(segment) != null || shards.unopened.has(segment) || sealedSegments.record(segment) != null
    const segment = segments.of(stream).findLast(({ segment }) => isHere(segment))?.segment
    if (segment == null) {
      return undefined
    }
    const { openProof, certificate } = await this.readShard({ segment })
    const next = certificate == null
      ? undefined
      : await successorOpenProof((await shards.readable(segment)).store, openProof, certificate)

    return next?.openProof ?? openProof
  }
}
