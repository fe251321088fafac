/**
 * Erases all records of a key or a selector. The individual steps are exported for the command line. Between the steps,
 * the command line asks for confirmation.
 */
import { InvalidArgumentError, KeyConflictError, StreamLockedError, UpgradeNeededError } from '../../base/errors.js'
import { inParallel } from '../../base/in-parallel.js'
import { flag, Options } from '../../base/options.js'
import { hasKey } from '../../chain/index.js'
import { recordKey } from '../validators.js'
import { DELAY_MS, ERASE_TABLE } from './erasures.js'
import { requestAsOne } from './requests-of-erasure.js'
import { onlyGiven } from '../../base/undefined-options.js'
import { ERASURE_HEADER } from '../../chain/records/erasure-tombstone.js'
import { canSign } from '../authors/signing.js'
import { ANY_HORIZON } from '../read/stream-reads.js'
import { untimedSelectionOf } from '../selection.js'
import type { Selector } from '../../chain/records/selector.js'
import type { OptionTable } from '../../base/options.js'
import type { Height } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { Partition } from '../partition.js'
import type { Partitions } from '../partitions/partitions.js'
import type { StreamErasure } from '../partitions/stream-erasures.js'
import type { StreamOptions } from '../read/read-options.js'
import type { RecordToErase } from '../validators.js'
import type { EraseOptions, RequestRole } from './erasures.js'
import type { AppendOptions } from '../write/write-options.js'
import type { AppendResult } from '../write/acked-batch.js'

/**
 * the maximum number of blocks in one erasure request. This many fit into a request even if no two of them have
 * consecutive heights
 */
const BLOCKS_AT_ONCE = 16_384
const PARTITIONS_AT_ONCE = 8

export interface EraseKeyOptions extends EraseOptions {
  /**
   * In a stream with a key index, first delete the key by writing a tombstone, so that the table's consumers drop
   * its value. That needs the permission `append`. The tombstone contains the key, so it is erased too, but not within
   * 24 hours. It stays if the erasure is canceled @default true
   */
  readonly tombstone?: boolean | undefined
}

const ERASE_KEY_OPTIONS = new Options(
  'eraseKey',
  { ...ERASE_TABLE, tombstone: flag.or(true) } satisfies OptionTable<EraseKeyOptions>
)

export interface EraseWhereOptions extends EraseOptions {
  /**
   * States that the stream holds events, and isn't used as a table. A key may then lose its latest record and keep
   * earlier ones. Otherwise that is refused, because a table would return the previous value again @default false
   */
  readonly asEvents?: boolean | undefined
}

const ERASE_WHERE_OPTIONS = new Options(
  'eraseWhere',
  { ...ERASE_TABLE, asEvents: flag.or(false) } satisfies OptionTable<EraseWhereOptions>
)

/**
 * Blocks to erase, in ascending order. They are identified by tokens if possible, because a height alone may mean
 * another block later: after a power cut, other blocks may be written at the same heights.
 */
export type NamedBlocks = ReadonlyArray<{ readonly height: Height, readonly token?: string }>

/** The blocks to erase in one partition. */
export interface FoundBlocks {
  readonly partition: Partition
  readonly blocks: NamedBlocks
  /** set if a search has found the blocks: the first height that it could see */
  readonly searchedFrom?: Height | undefined
  /** that search counts for the erasures below this height in the catalog */
  readonly searchedAt?: Height | undefined
  /** true if the partition has lost records, by a trim, a compaction or a recovery */
  readonly hasUnsearched?: boolean
  /** the tombstone that this erasure has written after the blocks */
  readonly tombstone?: { readonly height: Height, readonly token: string }
}

/** Does the work of `Stream.eraseKey`. */
export async function eraseKey (
  parts: Partitions,
  given: unknown,
  options?: EraseKeyOptions
): Promise<StreamErasure[]> {
  const key = recordKey.needed.check(given, 'eraseKey: key')
  const { tombstone, delayMs, signal } = ERASE_KEY_OPTIONS.of(options)
  const erase = { delayMs, reference: options?.reference, signal }
  if (parts.first.settings.content !== 'records') {
    throw new InvalidArgumentError(`eraseKey: ${parts.first.name} is a stream of bytes, whose records have no keys`)
  }
  // All partitions are searched. A key has records in several of them if partitions were added, or if a writer has
  // chosen the partition itself.
  const found = await searchStream(parts, erase, async partition => await searchKey(partition, key, signal))
  await inParallel(found, PARTITIONS_AT_ONCE, async one => await checkErasure(one, erase))
  if (tombstone) {
    await checkTombstones(found, signal)
  }

  return await requestAsOne(found, async (one, link) => {
    const deleted = tombstone ? await deleteKey(one, key, signal) : undefined
    return await requestAll(deleted ?? one, erase, { ...link, isOfPartition: parts.isFixed })
  })
}

/** Does the work of `Stream.eraseWhere`. */
export async function eraseWhere (
  parts: Partitions,
  where: unknown,
  options?: EraseWhereOptions
): Promise<StreamErasure[]> {
  const { selector } = untimedSelectionOf(where, 'eraseWhere: where')
  const { asEvents, delayMs, signal } = ERASE_WHERE_OPTIONS.of(options)
  const erase = { delayMs, reference: options?.reference, signal }
  if (selector.some(clause => clause.length === 0)) {
    throw new InvalidArgumentError('eraseWhere: {} would select all records. Give each clause a key or a header')
  }
  const found = await searchStream(parts, erase, async partition => await searchSelector(partition, selector, signal))
  await inParallel(found, PARTITIONS_AT_ONCE, async one => {
    await checkErasure(one, erase)
    if (!asEvents) {
      await checkSelectedKeys(one.partition, one.blocks, signal)
    }
  })

  return await requestAsOne(
    found,
    async (one, link) => await requestAll(one, erase, { ...link, isOfPartition: parts.isFixed })
  )
}

/**
 * Searches each partition, and returns those that get a request. A dry run comes first, because a report has to know
 * which erasures were due when the search began. Until then, their records could still be copied to this stream.
 */
export async function searchStream (
  parts: Partitions,
  options: EraseOptions,
  search: (partition: Partition) => Promise<FoundBlocks>
): Promise<FoundBlocks[]> {
  const searchedAt = await parts.first.erasures.checkPart([], options, 0)
  const found = await parts.eachCurrent(options.signal, async partition => ({ ...await search(partition), searchedAt }))

  return await worthRequests(found, options)
}

/**
 * Returns the partitions that get a request after a search. A partition without such records needs one if it has lost
 * records, which may have been the person's, or if the request may repeat one that couldn't search the partition. If no
 * partition needs one, the first records that nothing was found.
 */
async function worthRequests (
  found: readonly FoundBlocks[],
  { reference, signal }: Pick<EraseOptions, 'reference' | 'signal'>
): Promise<FoundBlocks[]> {
  const mayRepeat = reference != null && found.length > 1
  const isWorth = await inParallel(
    found,
    PARTITIONS_AT_ONCE,
    async ({ partition, blocks, hasUnsearched = false }) =>
      blocks.length > 0 || hasUnsearched || (mayRepeat && await partition.erasures.wasErasedWhileRemoved(signal))
  )
  const worth = found.filter((_, index) => isWorth[index])

  return worth.length > 0 ? worth : found.slice(0, 1)
}

/** @throws {InvalidArgumentError} if the erasure of a selector's records would bring a table's earlier value back */
export async function checkSelectedKeys (
  partition: Partition,
  blocks: NamedBlocks,
  signal: AbortSignal | undefined
): Promise<void> {
  const [latest] = await partition.erasures.uncoveredBy(blocks.map(({ height }) => height), signal)
  if (latest != null) {
    throw new InvalidArgumentError(
      `Nothing was erased, because a key would lose its latest record, at height ${latest.height} of ` +
        `${partition.settings.name}, and a table would return its previous value. If the stream holds events, add ` +
        'asEvents: true or --as-events. If it is a table, first put or delete the key again'
    )
  }
}

/**
 * Requests the erasure of these blocks, in as many requests as they need. Readers get at least 24 hours to see a
 * tombstone. With a shorter delay, it therefore has a request of its own, which is made first and returned last.
 *
 * @param role - of these requests as a whole, among those in other partitions
 */
export async function requestAll (
  { partition, blocks, tombstone, searchedFrom, searchedAt }: FoundBlocks,
  options: EraseOptions,
  role: RequestRole
): Promise<StreamErasure[]> {
  const isKeptLonger = tombstone != null && (options.delayMs ?? DELAY_MS) < DELAY_MS
  const later = isKeptLonger ? [await requestTombstone(partition, tombstone, options, role)] : []
  const requests = [...requestsFor(tombstone == null || isKeptLonger ? blocks : [...blocks, tombstone])]
  const requested: Erasure[] = []
  for (const request of requests) {
    const isPartial = role.isPartial === true || request !== requests.at(-1)
    const first = role.first ?? (later[0] ?? requested[0])?.height
    const own = { ...role, searchedFrom, searchedAt, isPartial, first }
    requested.push(await partition.erasures.requestPart(request, options, own))
  }

  return [...requested, ...later].map(erasure => ({ ...erasure, partition: partition.settings.partition ?? 0 }))
}

async function requestTombstone (
  { erasures }: Partition,
  tombstone: RecordToErase,
  options: EraseOptions,
  role: RequestRole
): Promise<Erasure> {
  const request = async (isTombstone: boolean): Promise<Erasure> =>
    await erasures.requestPart(
      [tombstone],
      { ...options, delayMs: DELAY_MS },
      { ...role, isPartial: true, isTombstone }
    )

  // Until a cluster's level is raised, its reports wait for the tombstone like for any other pending request.
  return await request(true).catch(async (err: unknown) => {
    if (!(err instanceof UpgradeNeededError)) {
      throw err
    }
    return await request(false)
  })
}

/** Finds the records that match a selector, including all that were acknowledged before the call. */
export async function searchSelector (
  partition: Partition,
  selector: Selector,
  signal: AbortSignal | undefined
): Promise<FoundBlocks> {
  return await partition.context.calls.run(signal, async signal => {
    const named = []
    for await (const { blocks } of partition.select(selector, { fresh: true }, signal)) {
      named.push(...blocks.map(({ height, token }) => ({ height, token })))
    }
    return await withCoverage(partition, named, signal)
  })
}

/**
 * Finds the records of a key, including all that were acknowledged before the call. Without a key index, it reads the
 * whole partition.
 */
export async function searchKey (partition: Partition, key: Uint8Array, signal?: AbortSignal): Promise<FoundBlocks> {
  const blocks = await blocksOfKey(partition, key, { signal })

  return await partition.context.calls.run(signal, async signal => await withCoverage(partition, blocks, signal))
}

async function blocksOfKey (partition: Partition, key: Uint8Array, options: StreamOptions): Promise<NamedBlocks> {
  const blocks: Array<NamedBlocks[number]> = []
  const indexed = partition.settings.keyIndex === true ? key : undefined
  for await (const block of partition.stream(onlyGiven({ ...options, key: indexed, fresh: true }))) {
    if (hasKey(block.data, key)) {
      blocks.push({ height: block.height, token: block.token })
    }
  }

  return blocks
}

/** Adds what a search has covered. It is asked afterwards, so that records which were trimmed meanwhile count too. */
export async function withCoverage (
  partition: Partition,
  blocks: NamedBlocks,
  signal: AbortSignal
): Promise<FoundBlocks> {
  const { firstKept, lastRecovery } = await partition.provenDescriptor(signal)
  const searchedFrom = firstKept?.height ?? 0

  return { partition, blocks, searchedFrom, hasUnsearched: searchedFrom > 0 || lastRecovery != null }
}

/** Throws what the erasure of these blocks would throw, and changes nothing. */
export async function checkErasure (
  { partition, blocks, searchedFrom }: FoundBlocks,
  options: EraseOptions
): Promise<void> {
  for (const request of requestsFor(blocks)) {
    await partition.erasures.checkPart(request, options, searchedFrom)
  }
}

/** @throws {InvalidArgumentError} if `deleteKey` would write a tombstone, with the key, that could never be erased */
export async function checkTombstones (found: readonly FoundBlocks[], signal: AbortSignal | undefined): Promise<void> {
  const tables = found.filter(({ partition, blocks }) => blocks.length > 0 && partition.settings.keyIndex === true)
  await inParallel(tables, PARTITIONS_AT_ONCE, async ({ partition }) => {
    // Another client may have changed the setting since this one has opened the stream.
    const { settings } = await partition.context.calls.run(signal, async signal => partition.provenDescriptor(signal))
    if (settings.erasable !== true && !(await partition.info({ last: 1, signal })).locked) {
      throw new InvalidArgumentError(
        `Nothing was erased, because new records of ${settings.name} aren't erasable, so the key's tombstone would ` +
          'keep the key permanently. Make the stream erasable again, or add tombstone: false or --no-tombstone'
      )
    }
  })
}

/**
 * Deletes a key from a table by writing a tombstone, because its consumers wouldn't notice an erasure. Returns that
 * tombstone with all records of the key before it, or undefined if the search has found no record, or if the partition
 * has no key index, or is locked.
 */
export async function deleteKey (
  { partition, blocks, searchedAt }: FoundBlocks,
  key: Uint8Array,
  signal: AbortSignal | undefined
): Promise<FoundBlocks | undefined> {
  const last = blocks.at(-1)
  if (last == null || partition.settings.keyIndex !== true) {
    return undefined
  }
  let written: AppendResult
  try {
    written = await writeTombstone(partition, key, { signal })
  } catch (err) {
    if (!(err instanceof StreamLockedError)) {
      throw err
    }
    return undefined
  }
  const { height, token } = written
  // The tombstone also hides the records that were written since the search, which would then only seem to be erased.
  const since = { from: last.height + 1, until: height, horizon: ANY_HORIZON, signal }
  const all = [...blocks, ...await blocksOfKey(partition, key, since)]
  const found = await partition.context.calls.run(signal, async signal => await withCoverage(partition, all, signal))

  return { ...found, searchedAt, tombstone: { height, token } }
}

/**
 * Deletes the keys of a table whose earlier values would return if these blocks were erased. That is for the copies of
 * erased records, whose erasure must not be refused. Returns the number of deleted keys.
 */
export async function deleteUncoveredKeys (
  partition: Partition,
  blocks: NamedBlocks,
  signal: AbortSignal
): Promise<number> {
  let deleted = 0
  for (const { key, height } of await partition.erasures.uncoveredBy(blocks.map(({ height }) => height), signal)) {
    try {
      await writeTombstone(partition, key, { ifHeight: height, signal })
      deleted++
    } catch (err) {
      // The key has got a later record meanwhile, or the stream is locked.
      if (!(err instanceof KeyConflictError || err instanceof StreamLockedError)) {
        throw err
      }
    }
  }

  return deleted
}

/** Writes the tombstone of an erasure. It is signed, so that readers with the option `authors` accept it. */
async function writeTombstone (
  partition: Partition,
  key: Uint8Array,
  options: Pick<AppendOptions, 'ifHeight' | 'signal'>
): Promise<AppendResult> {
  const sign = canSign(partition.context.connector.signer)

  return await partition.append({ key, headers: { [ERASURE_HEADER]: '' } }, { ...options, sign })
}

/** Splits blocks into lists that each fit into one request. Without blocks, there is one empty list. */
function* requestsFor (blocks: NamedBlocks): Generator<RecordToErase[], void, undefined> {
  for (let at = 0; at === 0 || at < blocks.length; at += BLOCKS_AT_ONCE) {
    yield blocks.slice(at, at + BLOCKS_AT_ONCE).map(({ height, token }) => token == null ? height : { height, token })
  }
}
