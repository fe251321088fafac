/** Submits requests to destroy the data of a partition's blocks. */
import { BusyError, ErasedError, InvalidArgumentError, NotAllowedError, NotErasableError } from '../../base/errors.js'
import { abortSignal, listOf, Options, text, whole } from '../../base/options.js'
import { idToHash, keyOfRecord, parseToken, startHeightOf } from '../../chain/index.js'
import { runsOf } from '../../chain/heights.js'
import { encodeRuns } from '../../chain/run-codec.js'
import { RESTORE_REFERENCE } from '../../protocols/admin/restore-reference.js'
import { erasureVotes, rangesOfErasures } from '../read/erasure-pages.js'
import { hashAt } from '../read/hash-at.js'
import { blockToErase } from '../validators.js'
import { ErasureReports, REFERENCE_LENGTH_MAX } from './erasure-reports.js'
import { ANY_HORIZON } from '../read/stream-reads.js'
import { formatCount } from '../../base/format-count.js'
import { lastTombstones, uncoveredKeys } from './uncovered-keys.js'
import type { OptionTable } from '../../base/options.js'
import type {
  Block,
  CatalogChange,
  Descriptor,
  ErasureEvidence,
  Height,
  HeightRange,
  Settings
} from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { ClientContext } from '../client-context.js'
import type { CallOptions } from '../options.js'
import type { Prover } from '../read/prover.js'
import type { ReadOptions, StreamOptions } from '../read/read-options.js'
import type { ReaderContext } from '../read/read-plan.js'
import type { RecordToErase } from '../validators.js'
import type { ReadBatch } from '../read/survivor-batch.js'
import type { ErasureReport } from './erasure-reports.js'
import type { RequestLink } from './requests-of-erasure.js'
import type { LatestRecord } from './uncovered-keys.js'

/** how long an erasure can be canceled, unless the caller chooses another time: 24 hours, in ms */
export const DELAY_MS = 24 * 3_600_000
const DELAY_MS_MAX = 365 * DELAY_MS

export interface EraseOptions extends CallOptions {
  /**
   * time in which the erasure can be canceled, in ms. For a delay of less than 24 hours, the caller must be an admin of
   * the stream. A grant to everyone isn't enough for that
   * @default 24 hours
   */
  readonly delayMs?: number | undefined
  /**
   * the requester's own reference, such as the number of a ticket. It is never deleted, so it must not contain personal
   * data @default none
   */
  readonly reference?: string | undefined
}

/** @internal */
export const ERASE_TABLE = {
  delayMs: whole(0, DELAY_MS_MAX).or(DELAY_MS),
  reference: text(REFERENCE_LENGTH_MAX).or(''),
  signal: abortSignal
} satisfies OptionTable<EraseOptions>
const ERASE_OPTIONS = new Options('erase', ERASE_TABLE)
const SIGNAL_OPTIONS = {
  cancelErasure: new Options('cancelErasure', { signal: abortSignal }),
  evidence: new Options('erasures.evidence', { signal: abortSignal })
}
const blocksToErase = listOf(blockToErase)

/** How a request relates to the erasure that it belongs to. @internal */
export interface RequestRole extends Partial<RequestLink> {
  /** set if a search has found the blocks, or none: the first height that it could see */
  readonly searchedFrom?: Height | undefined
  /** that search counts for the erasures below this height in the catalog */
  readonly searchedAt?: Height | undefined
  /** true if the caller has chosen this partition, and not its whole stream */
  readonly isOfPartition?: boolean
  /** true if it only names the tombstone of a key whose records another request names */
  readonly isTombstone?: boolean
}

interface Submission extends RequestRole {
  /** whether to refuse an erasure that would bring an earlier value of a key back */
  readonly checksKeys: boolean
  readonly dryRun?: boolean
}

type ErasureContext = ReaderContext & ClientContext & {
  readonly submit: (
    change: CatalogChange,
    signal?: AbortSignal,
    options?: { readonly dryRun: boolean }
  ) => Promise<Height>
}

/** The components with which a stream's blocks and segments are verified. @internal */
export interface ProvenChain {
  readonly context: ReaderContext
  readonly prover: Pick<Prover, 'certify'>
  /** returns the hash of a block; undefined if there is none */
  readonly hashAt: (height: Height, signal: AbortSignal) => Promise<Uint8Array | undefined>
}

/** The methods of a stream with which the blocks to erase are found. */
interface BlocksOfStream {
  fetch(token: string, options: CallOptions): Promise<{ readonly height: Height }>
  readonly settings: Settings
  batches(options: ReadOptions): AsyncIterable<ReadBatch>
  stream(options: StreamOptions): AsyncIterable<Pick<Block, 'height' | 'data'>>
}

/** The erasures of one partition. */
export class PartitionErasures extends ErasureReports {
  readonly #context: ErasureContext
  readonly #blocks: BlocksOfStream
  readonly #prover: Prover

  constructor (context: ErasureContext, blocks: BlocksOfStream, prover: Prover) {
    super(context)
    this.#context = context
    this.#blocks = blocks
    this.#prover = prover
  }

  /** Does the work of `Stream.erase`. @internal */
  async request (blocks: readonly RecordToErase[], options: EraseOptions = {}, role?: RequestRole): Promise<Erasure> {
    return await this.#request(blocks, options, { ...role, checksKeys: true })
  }

  /**
   * Like `request`, for a caller that has made sure that no earlier value of a key returns: see `uncoveredBy`.
   *
   * @internal
   */
  async requestPart (blocks: readonly RecordToErase[], options: EraseOptions, role?: RequestRole): Promise<Erasure> {
    return await this.#request(blocks, options, { ...role, checksKeys: false })
  }

  async #request (blocks: readonly RecordToErase[], options: EraseOptions, how: Submission): Promise<Erasure> {
    return await this.requestAt(await this.#submit(blocks, options, how), options.signal)
  }

  /** Throws what `request` would throw, and changes nothing. @internal */
  async check (blocks: readonly RecordToErase[], options: EraseOptions = {}): Promise<void> {
    await this.#submit(blocks, options, { checksKeys: true, dryRun: true })
  }

  /** Throws what `requestPart` would throw, and changes nothing. Returns a search's `searchedAt`. @internal */
  async checkPart (blocks: readonly RecordToErase[], options: EraseOptions, searchedFrom?: Height): Promise<Height> {
    return await this.#submit(blocks, options, { checksKeys: false, dryRun: true, searchedFrom })
  }

  /**
   * Returns the latest record of each key in a table whose earlier value would return if these blocks were erased. In a
   * compacted stream there are none, because an erasure includes the earlier records there.
   *
   * @param heights - in ascending order
   * @internal
   */
  async uncoveredBy (heights: readonly Height[], signal: AbortSignal | undefined): Promise<LatestRecord[]> {
    const kept = await this.#inHistoryOfTable(heights, signal)

    return await uncoveredKeys(this.#blocks, kept, async () => rangesOfErasures(await this.summary(signal)), signal)
  }

  /**
   * Returns the wanted tombstones of a table that would be all that is left of their keys if these blocks were erased.
   *
   * @param heights - in ascending order
   * @internal
   */
  async tombstonesLeftBy (
    heights: readonly Height[],
    isWanted: (data: Uint8Array) => boolean,
    signal: AbortSignal
  ): Promise<Height[]> {
    return await lastTombstones(this.#blocks, await this.#inHistoryOfTable(heights, signal), isWanted, signal)
  }

  /** Returns the heights that aren't trimmed; none unless the stream has a key index, and isn't compacted. */
  async #inHistoryOfTable (heights: readonly Height[], signal: AbortSignal | undefined): Promise<Height[]> {
    const descriptor = await this.#descriptorOfRecords(heights, signal)
    if (descriptor?.settings.keyIndex !== true || descriptor.settings.compact != null) {
      return []
    }

    return heights.filter(height => height >= startHeightOf(descriptor))
  }

  /** @throws {InvalidArgumentError} if the erasure of these blocks would bring an earlier value back @internal */
  async checkKeys (heights: readonly Height[], signal: AbortSignal | undefined): Promise<void> {
    const [latest] = await this.uncoveredBy(heights, signal)
    if (latest != null) {
      throw new InvalidArgumentError(
        "These records can't be erased alone. With this and any pending erasures, a key would lose its latest " +
          `record, at height ${latest.height} of ${this.#blocks.settings.name}, and its previous value would ` +
          'return. Erase all records of the key with eraseKey or --record-key, or first put or delete the key again'
      )
    }
  }

  /** Returns the newest descriptor; undefined for a stream of bytes, and if there are no heights to look at. */
  async #descriptorOfRecords (
    heights: readonly Height[],
    signal: AbortSignal | undefined
  ): Promise<Descriptor | undefined> {
    const { calls, proven } = this.#context

    return this.#blocks.settings.content !== 'records' || heights.length === 0
      ? undefined
      : (await calls.run(signal, async signal => await proven.newest(this.#context, signal))).descriptor
  }

  async #submit (blocks: readonly RecordToErase[], options: EraseOptions, how: Submission): Promise<Height> {
    const { checksKeys, dryRun = false, searchedFrom, searchedAt, isPartial = false, first, isOfPartition = false } =
      how
    const { delayMs, reference, signal } = ERASE_OPTIONS.of(options)
    const found = new Map<Height, string | undefined>()
    for (const block of blocksToErase.needed.check(blocks, 'erase: records')) {
      if (typeof block === 'number') {
        found.set(block, found.get(block))
      } else if (typeof block === 'string') {
        found.set(await this.heightOf(block, signal), block)
      } else {
        found.set(block.height, block.token ?? found.get(block.height))
      }
    }
    const named = [...found.keys()].sort((a, b) => a - b)
    if (checksKeys) {
      await this.checkKeys(named, signal)
    }
    const isTombstone = how.isTombstone === true
    const heights = isTombstone ? named : await this.withEarlierRecords(named, signal)
    const last = heights.at(-1)
    if (last == null && searchedFrom == null) {
      throw new InvalidArgumentError('erase: no records given')
    }
    const lastHash = last == null ? new Uint8Array(0) : await this.#hashOf(last, found.get(last), signal)

    return await this.#context.submit(
      {
        erasureRequested: {
          streamId: idToHash(this.#context.stream),
          runs: encodeRuns(runsOf(heights)),
          delayMs,
          reference,
          lastHash,
          searchedFrom,
          searchedAt,
          isPartial,
          first,
          isOfPartition,
          isTombstone
        }
      },
      signal,
      { dryRun }
    )
  }

  /**
   * Requests an erasure again after a restore, for blocks whose data is already erased in the archive. Unlike
   * `request`, it doesn't read the blocks, and the erasure has no delay.
   *
   * @internal
   */
  async repeat (ranges: readonly HeightRange[], signal: AbortSignal): Promise<void> {
    const streamId = idToHash(this.#context.stream)
    await this.#context.submit({
      erasureRequested: {
        streamId,
        runs: encodeRuns(ranges),
        delayMs: 0,
        reference: RESTORE_REFERENCE,
        lastHash: new Uint8Array(0)
      }
    }, signal)
  }

  /**
   * Returns these heights and, in a compacted stream, those of all earlier records with the same keys, ascending. These
   * must be erased too: an erased record has no key, so the key's previous record would become its latest record again.
   *
   * @param named - in ascending order
   * @internal
   */
  async withEarlierRecords (named: readonly Height[], signal: AbortSignal | undefined): Promise<readonly Height[]> {
    const descriptor = await this.#descriptorOfRecords(named, signal)
    if (descriptor?.settings.compact == null) {
      return named
    }
    const earlier = new Set<Height>()
    const options = { horizon: ANY_HORIZON, signal }
    for (const height of named.filter(height => height >= startHeightOf(descriptor)).reverse()) {
      // The caller often names all records of one key. The search from the newest of these records has already found
      // the older ones, so they need no search of their own.
      if (earlier.has(height)) {
        continue
      }
      for await (const { data } of this.#blocks.stream({ ...options, from: height, until: height + 1 })) {
        const key = keyOfRecord(data)
        if (key == null) {
          continue
        }
        for await (const block of this.#blocks.stream({ ...options, key, until: height })) {
          earlier.add(block.height)
        }
      }
    }

    return [...new Set([...named, ...earlier])].sort((a, b) => a - b)
  }

  /**
   * Returns the hash of the block at a height. A client that may not read gets an empty hash, so that its request
   * identifies the block by the height alone.
   *
   * @throws {NotErasableError} if there is no such block
   */
  async #hashOf (height: Height, token: string | undefined, signal: AbortSignal | undefined): Promise<Uint8Array> {
    if (token != null) {
      return parseToken(token).block
    }
    const hash = await hashAt(this.#blocks, height, signal).catch((err: unknown) => {
      if (err instanceof NotAllowedError) {
        return new Uint8Array(0)
      }
      throw err
    })
    if (hash == null) {
      throw new NotErasableError(height, 'there is no such record')
    }

    return hash
  }

  /** Adds the chain that ties the signers to the stream's id. */
  override async evidence (report: ErasureReport, options: CallOptions = {}): Promise<ErasureEvidence> {
    return await this.#context.calls.run(SIGNAL_OPTIONS.evidence.of(options).signal, async signal => {
      const { erasures, statements } = await super.evidence(report, { signal })

      return { ...await this.#prover.chainToNewest(signal), erasures, statements }
    })
  }

  /**
   * Runs `work` with access to the stream's verified chain, so that a node can check a request for an erasure. The work
   * is repeated after retryable errors. @internal
   */
  async inspect (
    signal: AbortSignal | undefined,
    work: (chain: ProvenChain, signal: AbortSignal) => Promise<void>
  ): Promise<void> {
    const { calls, router } = this.#context
    const chain = {
      context: this.#context,
      prover: this.#prover,
      hashAt: async (height: Height, signal: AbortSignal) => await hashAt(this.#blocks, height, signal)
    }

    await calls.run(
      signal,
      async signal => await router.repeat(signal, async signal => await work(chain, signal))
    )
  }

  /**
   * Cancels an erasure, given by the height of its request in the catalog.
   *
   * @throws {ErasureDueError} if its delay is over; {@link NotAllowedError}
   */
  async cancel (erasure: Height, options: CallOptions = {}): Promise<void> {
    const { signal } = SIGNAL_OPTIONS.cancelErasure.of(options)
    await this.#context.submit(
      { erasureCanceled: { erasure: whole(0).needed.check(erasure, 'cancelErasure: erasure') } },
      signal
    )
  }

  /**
   * Returns the erasures that are due, in the order in which they became due. The list ends where a majority of the
   * stream's shards no longer agrees on it, because a single malicious node could invent an erasure.
   *
   * @param dueSince - returns those from this height in the catalog on, with their ranges
   * @throws {BusyError} if too few nodes answer @internal
   */
  async confirmedDue (signal: AbortSignal, dueSince: Height): Promise<Erasure[]> {
    const { stream } = this.#context
    const { lists, needed } = await erasureVotes(this.#context, signal, { dueSince })
    if (lists.length < needed) {
      throw new BusyError(
        `${formatCount(lists.length, 'node lists', 'nodes list')} the erasures of stream ${stream}. It takes ${needed}`
      )
    }

    return commonStart(lists.map(dueOf), needed)
  }

  /**
   * Returns the height of the block with this token, even if the block is already erased. It fails for a trimmed block.
   * `Stream.heightOf` can't be used, because for a trimmed block it returns the first height that is kept, and the
   * wrong block would be erased.
   *
   * @internal
   */
  async heightOf (token: string, signal: AbortSignal | undefined): Promise<Height> {
    return await this.#blocks.fetch(token, { signal }).then(({ height }) => height, (err: unknown) => {
      if (err instanceof ErasedError) {
        return err.height
      }
      throw err
    })
  }
}

/** Returns the erasures that are due, in the order in which they became due. */
export function dueOf (erasures: readonly Erasure[]): Erasure[] {
  return erasures.filter(erasure => erasure.due != null).sort((a, b) => a.due! - b.due!)
}

/** Returns the longest prefix that at least `needed` of the lists have in common. */
export function commonStart (lists: ReadonlyArray<readonly Erasure[]>, needed: number): Erasure[] {
  const common: Erasure[] = []
  for (let agreeing = lists;;) {
    const alike = new Map<string, Array<readonly Erasure[]>>()
    for (const list of agreeing.filter(({ length }) => length > common.length)) {
      const key = JSON.stringify(list[common.length])
      alike.set(key, [...alike.get(key) ?? [], list])
    }
    const most = [...alike.values()].sort((a, b) => b.length - a.length)[0]
    if (most == null || most.length < needed) {
      return common
    }
    common.push(most[0]![common.length]!)
    agreeing = most
  }
}
