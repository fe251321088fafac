/**
 * Appends a frame only if none of its ids is in use.
 *
 * The search for an id may have to wait for a disk or another node. Two rules keep its result true until the frame has
 * its position. Frames that share an id take turns, from the search until the append is answered. And the segment's
 * owner checks, in the step in which it places the frame, that no other node has been master meanwhile.
 *
 * After partitions were added, two masters may get one id at the same moment. Each takes the id's turn before it asks
 * the other, so at least one of them sees the other's turn. The partition with the lower number then gives way.
 */
import { AckTimeoutError, BusyError, MalformedRecordError, NotMasterError } from '../../../base/errors.js'
import { throwFirstFailure } from '../../../base/in-parallel.js'
import { Turns } from '../../../base/turns.js'
import {
  ID_BYTES_MAX,
  ID_HEADER,
  idOfRecord,
  isUnplaced,
  keyRangeOfRecord,
  partitionCountOf,
  pipelineOfProducer,
  signatureOfRecord,
  toHex
} from '../../../chain/index.js'
import { REPEATED_IDS_MAX } from '../../../chain/pb/options.pb.js'
import { repeatedIdsError } from '../../../protocols/append/repeated-ids.js'
import { contentsDiffer, idContentOf, listLengthOf } from '../rules/id-content.js'
import { DIGEST_BYTES, wordOf } from '../rules/id-entries.js'
import { findInFormerPartitions } from './former-partitions.js'
import { orBusy } from './id-indexes.js'
import type { SegmentOwner, ShardAppendResult } from '../../../actors/shard/segment-owner.js'
import type { Settings } from '../../../chain/index.js'
import type { IdRules, IdsRequest, WriteFrame } from '../../../node/stream-rules.js'
import type { RepeatedId } from '../../../protocols/append/repeated-ids.js'
import type { AppendRequest, HeldIds } from '../../../protocols/append/service.js'
import type { FindIdsRequest, FindIdsResponse, FoundId } from '../protocol/ids.pb.js'
import type { IdContent, ListItem } from '../rules/id-content.js'
import type { FormerPartitionsOptions, NewId } from './former-partitions.js'
import type { FrameId, IdIndex } from './id-index.js'
import type { IdIndexes } from './id-indexes.js'
import type { Counter, Meter } from '../../../base/meter.js'

/** how long a Kafka batch with `acks=0` waits for the ids to be loaded, in ms: its client won't send it again */
const UNACKNOWLEDGED_WAIT_MS = 60_000

/** the most ids in one search of `hold`. Each further search for them finds the same candidates again */
const SEARCHED_IDS_MAX = 8 * REPEATED_IDS_MAX

export type IdAppendsOptions = FormerPartitionsOptions & { readonly indexes: IdIndexes, readonly meter: Meter }

export class IdAppends implements IdRules {
  readonly #options: IdAppendsOptions
  /** keeps the frames of each producer in order, until they are passed to the segment's owner */
  readonly #producers = new Turns<string>()
  /** for each partition, the turns of its ids, by 32 bits of their digests */
  readonly #ids = new WeakMap<IdIndex, Turns<number>>()
  /** the index in which each hold has its turn. After an election, the partition has another index */
  readonly #holds = new WeakMap<HeldIds, IdIndex>()
  readonly #repeated: Counter

  constructor (options: IdAppendsOptions) {
    this.#options = options
    this.#repeated = options.meter.counter('catenary_ids_repeated_total', 'Records left out because their id is in use')
  }

  holdsBack (request: AppendRequest): boolean {
    return !this.#producers.isEmpty && this.#producers.has(producerKeyOf(request))
  }

  async append (owner: SegmentOwner, request: AppendRequest, write: WriteFrame): Promise<ShardAppendResult> {
    const { frame } = request
    if (!isUnplaced(frame)) {
      return await write(owner, request) // The owner refuses it.
    }
    const { indexes } = this.#options
    const index = indexes.of(owner)
    // A pipeline must copy every record, so its ids are only noted.
    const isCopy = pipelineOfProducer(request.producerName) != null
    const ids = idsIn([...frame.data()], request, index, isCopy)

    // A holder sends one frame at a time. It waits for no turn, because a turn's owner may be waiting for the hold.
    const isHeld = this.#isHeld(index, request)
    const ofProducer = this.#producers.take(isHeld || frame.sequence === 0 ? [] : [producerKeyOf(request)])
    const ofIds = this.#turnsOf(index).take(isHeld ? [] : wordsOf(ids))
    try {
      const loaded = indexes.loaded(index, loadWaitMsOf(request))
      throwFirstFailure(await Promise.allSettled([ofProducer.ready, ofIds.ready, loaded]))

      // If the producer itself has written these sequences, the owner appends nothing, and returns their positions.
      const last = frame.sequence === 0 ? undefined : index.master().lastBlockOf(frame.producer) ?? request.recalled
      const isResent = last != null && frame.sequence <= last.sequence
      if (!isResent && ids.length > 0) {
        if (!isCopy) {
          await this.#refuseRepeats(index, request, ids)
        }
        indexes.checkRoom(index)
      }
      const informed = isResent ? { ...request, recalled: last } : request
      const writing = index.adding(frame, ids, async () => await writeUnlessReplaced(index, informed, write))
      ofProducer.end()
      return await writing
    } finally {
      ofProducer.end()
      ofIds.end()
    }
  }

  async hold (owner: SegmentOwner, request: IdsRequest, records: readonly Uint8Array[]): Promise<HeldIds> {
    const { indexes } = this.#options
    const index = indexes.of(owner)
    const ids = idsIn(records, request, index, false)
    const { ready, end } = this.#turnsOf(index).take(wordsOf(ids))
    try {
      throwFirstFailure(await Promise.allSettled([ready, indexes.loaded(index, loadWaitMsOf(request))]))
      const held = { conflict: await this.#findConflict(index, request, ids), end }
      this.#holds.set(held, index)
      return held
    } catch (err) {
      end()
      throw err
    }
  }

  /** Returns which of some ids a loaded index has, for the master of another partition. */
  async findForOther (index: IdIndex, request: FindIdsRequest): Promise<FindIdsResponse> {
    const { digests, indexedHeaders, askedBy } = request
    const wanted = Array.from({ length: Math.floor(digests.length / DIGEST_BYTES) }, (_, at) => ({
      index: at,
      digest: digests.subarray(at * DIGEST_BYTES, (at + 1) * DIGEST_BYTES)
    }))
    const turns = this.#turnsOf(index)
    const words = wordsOf(wanted)
    // Only the higher partition waits, so two masters never wait for each other.
    const waits = askedBy > (index.settings.partition ?? 0)
    if (waits) {
      await turns.ended(words)
    }
    const isContended = !waits && words.some(word => turns.has(word))
    index.addPlaced()

    return { found: await orBusy(index, index.find(wanted, indexedHeaders)), isContended }
  }

  #turnsOf (index: IdIndex): Turns<number> {
    const turns = this.#ids.get(index) ?? new Turns<number>()
    this.#ids.set(index, turns)

    return turns
  }

  #isHeld (index: IdIndex, { heldIds }: IdsRequest): boolean {
    return heldIds != null && this.#holds.get(heldIds) === index
  }

  /** Returns the index of a record whose id belongs to a record with other data; undefined if there is none. */
  async #findConflict (index: IdIndex, request: IdsRequest, ids: readonly NewId[]): Promise<number | undefined> {
    let conflict = repeatsAmong(ids, contentsFor(request, index.settings), Infinity).find(({ differs }) => differs)
    // A search returns a limited number of repeats, so each part is searched until it has no more.
    for (let from = 0; from < ids.length && conflict == null; from += SEARCHED_IDS_MAX) {
      for (let left = ids.slice(from, from + SEARCHED_IDS_MAX); left.length > 0 && conflict == null;) {
        const repeats = await this.#storedRepeats(index, request, left)
        const repeated = new Set(repeats.map(repeat => repeat.index))
        conflict = repeats.find(({ differs }) => differs)
        left = repeats.length === 0 ? [] : left.filter(id => !repeated.has(id.index))
      }
    }

    return conflict?.index
  }

  /** @throws {RepeatedIdsError} if the stream, or an earlier record of the frame, has one of the ids */
  async #refuseRepeats (index: IdIndex, request: AppendRequest, ids: readonly NewId[]): Promise<void> {
    const stored = await this.#storedRepeats(index, request, ids)
    const repeats = stored.length > 0
      ? stored
      : repeatsAmong(ids, contentsFor(request, index.settings), REPEATED_IDS_MAX)
    if (repeats.length > 0) {
      this.#repeated.add(Math.min(repeats.length, REPEATED_IDS_MAX))
      throw repeatedIdsError(repeats.slice(0, REPEATED_IDS_MAX))
    }
  }

  /** Returns the records whose ids the stream has. If there are any, it may return only some. */
  async #storedRepeats (index: IdIndex, request: IdsRequest, ids: readonly NewId[]): Promise<RepeatedId[]> {
    const { settings } = index
    const contentOf = contentsFor(request, settings)
    let found: readonly FoundId[] = await orBusy(index, index.find(ids, settings.indexedHeaders ?? []))
    if (found.length === 0) {
      const others = await orBusy(index, findInFormerPartitions(this.#options, request, settings, ids))
      found = others.found
      // A hold has asked before, so a master that has begun since then sees the hold, and waits for it.
      if (found.length === 0 && others.isContended && !this.#isHeld(index, request)) {
        throw new BusyError(`Another partition is writing one of the ids of this append to ${settings.name}`)
      }
    }
    const byIndex = new Map(found.map(one => [one.index, one]))
    const repeats: RepeatedId[] = []
    for (const id of ids) {
      const one = byIndex.get(id.index)
      if (one != null) {
        const losesSignature = one.isUnsigned && signatureOfRecord(id.data) != null
        const differs = losesSignature || (one.content != null && contentsDiffer(one.content, contentOf(id)))
        repeats.push({ index: id.index, differs, first: one.first, earlier: 0 })
      }
    }

    return repeats
  }
}

type ContentOf = (id: NewId) => IdContent

/** Returns the function that hashes what a new id stands for. A Kafka batch has no lists, only single records. */
function contentsFor ({ client }: IdsRequest, { indexedHeaders = [] }: Settings): ContentOf {
  return ({ index, data, batch }) => {
    const end = Math.min(batch.length, index + (client == null ? listLengthOf(data) : 1))
    const items: ListItem[] = [[0, data]]
    // A list ends before the next id, so false counts can't make a master hash a record many times.
    for (let at = index + 1; at < end && idOfRecord(batch[at]!) == null; at++) {
      items.push([at - index, batch[at]!])
    }

    return idContentOf(items, indexedHeaders)
  }
}

function loadWaitMsOf ({ client, ack }: IdsRequest): number | undefined {
  return client != null && ack === 'none' ? UNACKNOWLEDGED_WAIT_MS : undefined
}

/** Passes a frame to the master. The frame gets no position after another master's, or after this call has ended. */
async function writeUnlessReplaced (
  index: IdIndex,
  request: AppendRequest,
  write: WriteFrame
): Promise<ShardAppendResult> {
  let hasEnded = false
  const judge = (judging: SegmentOwner): undefined => {
    if (hasEnded || !index.follow(judging)) {
      throw new NotMasterError(request.stream, judging.master)
    }
  }
  try {
    return await write(index.master(), { ...request, judge })
  } catch (err) {
    const { frame, recalled } = request
    const isResent = frame.sequence !== 0 && frame.sequence <= (recalled?.sequence ?? 0)
    if (err instanceof AckTimeoutError && isUnplaced(frame) && !isResent) {
      // The client would take that error to mean that the frame is written.
      throw new BusyError(`${index.settings.name} is waiting for its next segment`)
    }
    throw err
  } finally {
    hasEnded = true
  }
}

function wordsOf (ids: readonly FrameId[]): number[] {
  return ids.map(({ digest }) => wordOf(digest, 0))
}

function producerKeyOf ({ stream, frame }: AppendRequest): string {
  return `${stream} ${toHex(frame.producer)}`
}

/** @throws {MalformedRecordError} for an invalid id, or a record whose repeats could reach other partitions */
function idsIn (
  records: readonly Uint8Array[],
  { hasIds }: IdsRequest,
  { digestOf, settings }: IdIndex,
  isCopy: boolean
): NewId[] {
  const needsKey = !isCopy && hasIds !== true && partitionCountOf(settings) > 1
  const ids: NewId[] = []
  for (const [index, data] of records.entries()) {
    const id = idOfRecord(data)
    if (id == null) {
      continue
    }
    if (id.length === 0 || id.length > ID_BYTES_MAX) {
      if (isCopy) {
        continue
      }
      throw new MalformedRecordError(
        `its header ${ID_HEADER} must have 1 to ${ID_BYTES_MAX} bytes, not ${id.length}`,
        0
      )
    }
    if (needsKey && keyRangeOfRecord(data) == null) {
      throw new MalformedRecordError(
        'it has an id but no key, so a repeat could reach another partition. Give it a key, for example its id',
        0
      )
    }
    ids.push({ index, digest: digestOf(id), data, batch: records })
  }

  return ids
}

/** Returns the first records whose ids an earlier record of the same frame has. */
function repeatsAmong (ids: readonly NewId[], contentOf: ContentOf, countMax: number): RepeatedId[] {
  const repeats: RepeatedId[] = []
  if (new Set(wordsOf(ids)).size === ids.length) {
    return repeats
  }
  const firsts = new Map<string, { readonly id: NewId, content?: IdContent }>()
  for (const id of ids) {
    const first = firsts.get(toHex(id.digest))
    if (first == null) {
      firsts.set(toHex(id.digest), { id })
    } else if (repeats.length < countMax) {
      first.content ??= contentOf(first.id)
      const losesSignature = signatureOfRecord(id.data) != null && signatureOfRecord(first.id.data) == null
      const differs = losesSignature || contentsDiffer(first.content, contentOf(id))
      repeats.push({ index: id.index, differs, earlier: first.id.index })
    }
  }

  return repeats
}
