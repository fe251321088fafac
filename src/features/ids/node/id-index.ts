/**
 * What a master knows of one partition's ids. It loads them from the id log, and from the records that the log doesn't
 * cover yet. From then on, it is told of each frame that this node appends. So it is only complete as long as no other
 * node has been master, and is thrown away after any election.
 */
import { BusyError, NotMasterError, TrimmedError } from '../../../base/errors.js'
import { SingleFlight } from '../../../base/single-flight.js'
import {
  authorOf,
  bytesEqual,
  idLogName,
  idWindowMsOf,
  isTimely,
  isUnplaced,
  recoveryThatLost,
  signatureOfRecord
} from '../../../chain/index.js'
import { REPEATED_IDS_MAX } from '../../../chain/pb/options.pb.js'
import { idContentOf } from '../rules/id-content.js'
import { digestsFor } from '../rules/id-entries.js'
import { IdTable } from '../rules/id-table.js'
import { BLOCK_ENTRIES_MAX, IdLog } from './id-log.js'
import { IdRecords } from './id-records.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Frame, Height, SegmentId, Settings, StreamId, Timestamp } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { Core } from '../../../node/feature.js'
import type { FoundId } from '../protocol/ids.pb.js'
import type { DigestOf, IdEntry } from '../rules/id-entries.js'
import type { IdLogOptions } from './id-log.js'
import type { IdRecord, IdRecordsOptions } from './id-records.js'

/** A search that has found a repeat ends after this time, in ms, so that its client doesn't time out. */
const SEARCH_MS = 1_000
/** A search also ends once it has this many bytes of content hashes, which is what the longest list needs. */
const FOUND_HASH_BYTES_MAX = 256 * 1024
/** After this many bytes of records without ids, the id log gets an empty block, so that no master reads them again. */
const UNSAVED_BYTES_MAX = 64 * 1024 * 1024

export type IdIndexOptions = IdLogOptions & IdRecordsOptions & Pick<Core, 'shards'>

/** A record of a frame that has an id. */
export interface FrameId {
  /** the place of the record in its frame */
  readonly index: number
  readonly digest: Uint8Array
}

/** One search for ids. */
interface IdSearch {
  /** the heights that still have to be looked at, in ascending order, each with the ids that it may have */
  readonly candidates: Map<Height, readonly FrameId[]>
  readonly found: Map<number, FoundId>
  /** the headers that the content hashes cover */
  readonly indexedHeaders: readonly string[]
  /** the size of the content hashes in `found` */
  hashBytes: number
}

export class IdIndex {
  readonly stream: StreamId
  readonly digestOf: DigestOf
  /** resolves when the index has all ids. No other method may be called before, except `follow` and `close` */
  readonly loading: Promise<void>
  isLoaded = false
  readonly #options: IdIndexOptions
  readonly #closing = new AbortController()
  readonly #table: IdTable
  readonly #records: IdRecords
  readonly #saving = new SingleFlight(async () => await this.#save())
  /** the frames that were passed to the segment's owner, and aren't in the table yet */
  readonly #submitted = new Map<Frame, readonly FrameId[]>()
  #log: IdLog | undefined
  #owner: SegmentOwner
  #epoch: number
  /** The records from the id log's end up to this height have no ids that must be saved. */
  #scannedEnd: Height = 0
  #unsavedBytes = 0

  /** @param owner - the master of the partition's open segment */
  constructor (options: IdIndexOptions, owner: SegmentOwner, whole: StreamId) {
    this.stream = owner.stream
    this.digestOf = digestsFor(whole)
    this.#options = options
    this.#owner = owner
    this.#epoch = owner.epoch
    this.#table = new IdTable(Number.parseInt(options.clock.randomHex(4), 16))
    this.#records = new IdRecords(options, this.stream, this.digestOf, this.signal)
    this.loading = this.#load()
  }

  /** aborts when the index is closed */
  get signal (): AbortSignal {
    return this.#closing.signal
  }

  get settings (): Settings {
    return this.#owner.descriptor.settings
  }

  /** the memory that the index takes; 0 once all its ids have expired */
  get bytes (): number {
    return this.#table.bytes + (this.#log?.bytes ?? 0)
  }

  get log (): Pick<IdLog, 'id' | 'grownBytes'> {
    return this.#log!
  }

  /** The id log has all ids below this height. */
  get savedEnd (): Height {
    return Math.max(this.#log!.end, this.#scannedEnd)
  }

  close (): void {
    this.#closing.abort(new BusyError(`The ids of ${this.settings.name} have to be loaded again`))
  }

  /**
   * Returns true if only this node has appended to the partition from the index's creation up to the end of an owner's
   * log. If the owner has the next segment, the index moves on to it.
   */
  follow (owner: SegmentOwner): boolean {
    const { predecessor, firstEpoch, master, lastRecovery, number } = owner.descriptor
    // A seal gives the next segment the epoch after its own. So this node has written the seal, and has named itself.
    const isNext = predecessor === this.#owner.segment && firstEpoch === this.#epoch + 1 && master === owner.self
    if (isNext && lastRecovery?.number !== number) {
      this.#owner = owner
      this.#epoch = firstEpoch
    }

    return owner === this.#owner && owner.epoch === this.#epoch && !this.signal.aborted
  }

  /** Returns the owner of the open segment. @throws {NotMasterError} unless it is master, and the index is complete */
  master (): SegmentOwner {
    const owner = this.#options.shards.tail(this.stream)
    if (owner?.role !== 'master' || !this.follow(owner)) {
      throw new NotMasterError(this.stream, owner?.master)
    }

    return owner
  }

  /** Returns true if an admin has removed the id log, alone or with its stream. */
  hasLostLog (): boolean {
    return this.#log != null && this.#options.catalog.byName(idLogName(this.settings.name))?.stream !== this.#log.id
  }

  /** Runs `append`, and adds the frame's ids if the frame has got a position, even if `append` then fails. */
  async adding<T> (frame: Frame, ids: readonly FrameId[], append: () => Promise<T>): Promise<T> {
    this.#submitted.set(frame, ids)
    try {
      return await append()
    } finally {
      this.#addIfPlaced(frame)
      this.#submitted.delete(frame)
    }
  }

  /** Adds the ids of the frames that have a position, but still wait for their acknowledgements. */
  addPlaced (): void {
    for (const frame of this.#submitted.keys()) {
      this.#addIfPlaced(frame)
    }
  }

  /**
   * Returns the committed records within the window that have these ids. If there are any, it may return only some.
   *
   * @throws {NotMasterError} if such a record can no longer be committed by this node
   */
  async find (ids: readonly FrameId[], indexedHeaders: readonly string[]): Promise<FoundId[]> {
    const { clock } = this.#options
    const hits: Array<FrameId & { readonly height: Height }> = []
    for (const { index, digest } of ids) {
      for (const height of this.#table.heightsOf(digest)) {
        hits.push({ index, digest, height })
      }
    }
    if (hits.length === 0) {
      return []
    }
    hits.sort((a, b) => a.height - b.height)
    if (hits.at(-1)!.height >= this.master().commitEnd) {
      await this.#committedEnd()
    }

    const candidates = Map.groupBy(hits, ({ height }) => height)
    const search: IdSearch = { candidates, found: new Map(), indexedHeaders, hashBytes: 0 }
    const untilMs = clock.nowMs() + SEARCH_MS
    for (const height of search.candidates.keys()) {
      await this.#lookAt(height, search)
      if (isFull(search) || (search.found.size > 0 && clock.nowMs() >= untilMs)) {
        break
      }
    }

    return [...search.found.values()]
  }

  /** Resolves once the id log has the ids of all records that the partition has now. */
  async save (): Promise<void> {
    await this.#saving.run()
  }

  /** Frees the memory of ids that have left the window. */
  expire (): void {
    this.#table.expire(this.#windowStart())
    this.#log!.expire(this.#windowStart())
  }

  #windowStart (): Timestamp {
    return Math.max(0, this.#options.clock.nowMicros() - 1000 * idWindowMsOf(this.settings))
  }

  #addIfPlaced (frame: Frame): void {
    const ids = this.#submitted.get(frame)
    if (ids == null || isUnplaced(frame)) {
      return
    }
    const { height, timestamp } = frame
    for (const { index, digest } of ids) {
      this.#table.add(digest, height + index, timestamp)
    }
    this.#submitted.delete(frame)
  }

  /** Returns the present end of the partition, once everything below it is committed. */
  async #committedEnd (): Promise<Height> {
    const owner = this.master()
    const { end, epoch } = owner
    await owner.untilCommitted()
    if (owner.commitEnd < end || owner.epoch !== epoch) {
      throw new NotMasterError(this.stream, owner.master)
    }

    return end
  }

  async #load (): Promise<void> {
    const { signal } = this
    const end = await this.#committedEnd()
    const log = await IdLog.open(this.#options, this.stream, this.settings, signal)
    const partition = await this.#options.client.openPartition(this.stream, { signal })
    const recoveries = this.#owner.descriptor.lastRecovery == null ? [] : await partition.recoveries({ signal })
    const since = this.#windowStart()
    let isLogRecent = false
    for await (const entries of log.load(end)) {
      for (const { digest, height, timestamp } of entries) {
        if (timestamp >= since && recoveryThatLost(recoveries, height) == null) {
          this.#table.add(digest, height, timestamp)
          isLogRecent = true
        }
      }
    }

    let from = log.end
    if (!isLogRecent && from < end) {
      from = Math.max(from, await windowStartHeight(partition, since, signal))
    }
    from = recoveries.reduce((at, recovery) => recoveryThatLost([recovery], at)?.resumeAt ?? at, from)
    this.#scannedEnd = end
    for await (const { records, bytes } of this.#records.read(from, end)) {
      for (const { digest, height, timestamp } of records) {
        this.#table.add(digest, height, timestamp)
        this.#scannedEnd = Math.min(this.#scannedEnd, height)
      }
      this.#unsavedBytes += bytes
    }
    this.#log = log
    this.isLoaded = true
  }

  /** Decides the candidate at a height, and the later candidates that the same reads return. */
  async #lookAt (height: Height, search: IdSearch): Promise<void> {
    const { candidates } = search
    // The records of this part of the stream were read, so the candidates that remain there have no record.
    let goneBelow = this.#owner.descriptor.compacted == null ? this.#owner.descriptor.firstKept?.height ?? 0 : 0
    if (height >= goneBelow) {
      goneBelow = height + 1
      for await (const { segment, records, next } of this.#records.read(height, height + 1, at => candidates.has(at))) {
        for (const record of records) {
          await this.#decide(search, segment, record, record)
        }
        goneBelow = Math.max(goneBelow, next)
      }
    }
    const saved = candidates.has(height) ? await this.#log!.blockFor(height) : undefined
    if (saved != null) {
      for (const entry of saved.entries.filter(entry => entry.height < goneBelow)) {
        await this.#decide(search, saved.segment, entry, undefined)
      }
    }
    candidates.delete(height)
  }

  /** @param record - undefined if only the id log has the entry */
  async #decide (search: IdSearch, segment: SegmentId, entry: IdEntry, record: IdRecord | undefined): Promise<void> {
    const { candidates, found } = search
    const { height, timestamp, hash } = entry
    const repeats = (candidates.get(height) ?? [])
      .filter(({ index, digest }) => !found.has(index) && bytesEqual(digest, entry.digest))
    candidates.delete(height)
    if (repeats.length === 0 || isFull(search) || timestamp < this.#windowStart()) {
      return
    }
    // A frame may repeat one id thousands of times, so its first record is hashed and verified only once.
    const first = { partition: this.settings.partition ?? 0, height, timestamp, segment, hash }
    const list = record && await this.#records.listOf(record, this.#owner.commitEnd)
    const content = list && idContentOf(list, search.indexedHeaders)
    const isUnsigned = record != null && !this.#isSigned(record.data, timestamp)
    for (const { index } of repeats) {
      if (!isFull(search)) {
        found.set(index, { index, first, content, isUnsigned })
        search.hashBytes += content?.hashes.length ?? 0
      }
    }
  }

  #isSigned (data: Uint8Array, timestamp: Timestamp): boolean {
    const signature = signatureOfRecord(data)

    return signature != null && isTimely(signature, timestamp) && authorOf(data, this.stream) != null
  }

  async #save (): Promise<void> {
    const log = this.#log!
    const from = this.savedEnd
    const end = await this.#committedEnd()
    if (from >= end) {
      return
    }
    const owner = this.master()
    if (owner.descriptor.settings.durability !== 'sync' && end > owner.descriptor.baseHeight) {
      // A power failure could otherwise remove committed records, and give their heights to other records.
      await owner.certify(end - 1)
    }

    let block = { segment: owner.segment, entries: [] as IdEntry[] }
    for await (const { segment, records, bytes } of this.#records.read(from, end)) {
      for (const { digest, hash, height, timestamp } of records) {
        if (segment !== block.segment || block.entries.length === BLOCK_ENTRIES_MAX) {
          if (block.entries.length > 0) {
            await log.append(block, height)
          }
          block = { segment, entries: [] }
        }
        block.entries.push({ digest, hash, height, timestamp })
      }
      this.#unsavedBytes += bytes
    }
    if (block.entries.length > 0 || this.#unsavedBytes >= UNSAVED_BYTES_MAX) {
      await log.append(block, end)
      this.#unsavedBytes = 0
    }
    this.#scannedEnd = end
  }
}

/** Returns the height of the first record since a time; 0 if that record may be trimmed. */
export async function windowStartHeight (partition: Partition, since: Timestamp, signal: AbortSignal): Promise<Height> {
  try {
    return await partition.heightAt(new Date(since / 1000), { fresh: false, signal })
  } catch (err) {
    if (err instanceof TrimmedError) {
      return 0
    }
    throw err
  }
}

function isFull ({ found, hashBytes }: IdSearch): boolean {
  return found.size >= REPEATED_IDS_MAX || hashBytes >= FOUND_HASH_BYTES_MAX
}
