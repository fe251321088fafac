import { NotAdmittedError, StreamRemovedError } from '../../base/errors.js'
import { encodeOpenProof } from '../../protocols/open/codec.js'
import { verifyOpenProof } from './open-proof.js'
import type { Descriptor, Height, SegmentEntry, Signer, StreamId } from '../../chain/index.js'
import type { OpenRequest } from '../../protocols/open/service.js'
import type { SegmentHeader, SegmentStore, ShardRecord, Storage } from '../../storage/segment-store.js'
import type { CertificateVerifier, ShardCatalog } from '../ports.js'
import type { SegmentList } from '../sealed/segment-list.js'
import type { Events } from '../../base/events.js'
import type { SealHistory } from '../sealed/seal-history.js'

/** number of earlier segments that a node lists before it opens its first shard of a stream; the others follow later */
const LISTED_FIRST_MAX = 256

export interface ShardOpenerOptions {
  readonly storage: Storage
  readonly signer: Signer
  readonly certificateVerifier: CertificateVerifier
  readonly segments: SegmentList
  readonly sealHistory: Pick<SealHistory, 'segment' | 'addToList'>
  readonly catalog: Pick<ShardCatalog, 'authorise' | 'isPurged' | 'isBeforeReturn'>
  readonly trimmer: {
    /** Deletes trimmed segments if no other disk space is free. */
    makeRoom(): Promise<void>,
    /** Deletes trimmed segments for as long as `work` lacks disk space. */
    withRoom<T>(work: () => Promise<T>): Promise<T>
  }
  /** `segment:missed`: this node may have to hold a segment of the stream that it doesn't have */
  readonly events: Events<{ 'segment:missed': StreamId }>
}

/** An active shard, from its state on disk. */
export interface Opened {
  readonly store: SegmentStore
  readonly record: ShardRecord
  /** known commit end of its log */
  readonly markedCommitEnd?: Height
}

/** Creates the shards that other nodes ask this node to open, after verifying the requests. */
export class ShardOpener {
  readonly #options: ShardOpenerOptions
  readonly #signal: AbortSignal

  /** @param signal - ends the search for the seals before a segment */
  constructor (options: ShardOpenerOptions, signal: AbortSignal) {
    this.#options = options
    this.#signal = signal
  }

  /**
   * Creates the empty shard on disk; returns undefined if there already is a record of it, whatever happened to its
   * file, or if the record was deleted because the segment is archived or its copy was surplus, or with a stream that
   * has returned since: a shard's promises must never be forgotten by creating it again.
   *
   * @throws {InvalidCertificateError} and other errors of `verifyOpenProof`; {@link NotAdmittedError} if no shard
   * belongs to this node; `TrimmedError`; `StreamRemovedError`; `NoSpaceError`
   */
  async open (request: OpenRequest): Promise<Opened | undefined> {
    const { storage, signer, catalog, segments, sealHistory, events } = this.#options
    const record = await storage.shard(request.segment)
    if (record != null) {
      if (catalog.isPurged(record.stream)) {
        throw new StreamRemovedError(record.stream, 0) // its files are being deleted
      }
      return undefined
    }

    let isNewHere = false
    const header = await verifyOpenProof(request, {
      certificateVerifier: this.#options.certificateVerifier,
      descriptorOf: async segment => await segments.descriptorOf(segment),
      provenAt: async (stream, number) => {
        isNewHere = true
        await catalog.authorise(stream)
        return await sealHistory.segment(stream, number, this.#signal)
      }
    })
    const { descriptor, stream, segment } = header
    if (catalog.isPurged(stream)) {
      throw new StreamRemovedError(stream, 0)
    }
    if (catalog.isBeforeReturn(stream, descriptor.baseHeight)) {
      // The segment is from before the stream's return from a backup, so it can only be copied.
      events.emit('segment:missed', stream)
      return undefined
    }
    if (segments.isTrimmed(stream, descriptor.number)) {
      throw segments.trimmed(stream) // otherwise a deleted shard would be created again
    }
    if (segments.isArchived(stream, descriptor.number)) {
      return undefined
    }
    if (!this.isHere(descriptor)) {
      // This node may have to store the previous segment, although it has no shard of this one.
      events.emit('segment:missed', stream)
      throw new NotAdmittedError(`${signer.peerId} (${storage.incarnation})`, `the copies of segment ${segment}`)
    }
    if (segments.hasLater(stream, descriptor)) {
      events.emit('segment:missed', stream) // it is sealed, so it can only be copied
      return undefined
    }
    if (request.openProof.genesisBytes != null) {
      await catalog.authorise(stream, request.openProof.genesisBytes)
    }

    try {
      if (isNewHere) {
        const { number, firstKept } = descriptor
        const from = Math.max(
          0,
          (firstKept?.number ?? 0) - 1,
          segments.firstNeeded(stream) - 1,
          number - LISTED_FIRST_MAX
        )
        await sealHistory.addToList(stream, from, number)
      }
      return await this.#create(header, request)
    } catch (err) {
      events.emit('segment:missed', stream)
      throw err
    }
  }

  /** Returns true if one of a segment's shards belongs to this node with its current data directory. */
  isHere ({ shards }: Descriptor): boolean {
    const { storage, signer } = this.#options

    return shards.some(shard => shard.peerId === signer.peerId && shard.incarnation === storage.incarnation)
  }

  async #create (header: SegmentHeader, { openProof }: OpenRequest): Promise<Opened> {
    const { storage, segments, trimmer } = this.#options
    const { stream, segment, descriptor, descriptorBytes } = header
    const { number, firstEpoch, master } = descriptor
    const record: ShardRecord = {
      stream,
      segment,
      number,
      hardState: { epoch: firstEpoch, votedFor: master, logEpoch: firstEpoch },
      state: 'opened',
      openProof: encodeOpenProof(openProof)
    }
    const entry: SegmentEntry = { stream, segment, number, descriptorBytes }
    if (descriptor.firstKept != null) {
      // The segment's reservation may count on the disk space of the segments that it trims, so those go first.
      await segments.learn([entry])
      await trimmer.makeRoom()
    }
    // a node that has lagged behind has no reservation
    const store = await trimmer.withRoom(async () => await storage.create(header))
    await Promise.all([storage.putShard(record), segments.learn([entry])])

    return { store, record }
  }
}
