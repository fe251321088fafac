/**
 * Stores a stream's seals in pages. With the seals, a reader can verify any segment without a cluster, even after
 * earlier segments were trimmed. A page begins at a segment number that is a multiple of 256. As the stream grows, the
 * last page is replaced by longer ones until it is full.
 */
import { ArchiveDamagedError, CatenaryError, InvariantError } from '../../../base/errors.js'
import { bytesEqual, decodeSeals, encodeSeals, hashToId, namedBySeal } from '../../../chain/index.js'
import { listSealPages, newestFirst, newObjectId, sealPageKeyOf } from './layout.js'
import type { Clock } from '../../../base/clock.js'
import type { CertifiedSeal, SegmentId, StreamId } from '../../../chain/index.js'
import type { SealPage } from './layout.js'
import type { ObjectStore, StoreOptions } from './object-store.js'

export const PAGE_SEALS = 256
/** the maximum size of a page. A seal with the largest descriptor and certificate takes less than 96 KiB as text */
const PAGE_BYTES_MAX = PAGE_SEALS * 96 * 1024

/** A seal, and the id of the page or the object that has it. */
export interface StoredSeal {
  readonly seal: CertifiedSeal
  readonly id: string
}

export interface ForkOptions extends StoreOptions {
  /**
   * is called with the number of a segment that has different seals in two histories. It may be called again for that
   * number
   */
  readonly onFork?: ((number: number) => void) | undefined
  /** returns false for the seal of a history that must not be followed. `number` is that of the sealed segment */
  readonly follows?: ((seal: CertifiedSeal, number: number) => boolean) | undefined
}

export interface WriteSealPagesOptions extends StoreOptions {
  readonly stream: StreamId
  /** the pages must have the seals of all segments with numbers below this one */
  readonly before: number
  /** returns the seals of `limit` consecutive segments */
  readonly seals: (from: number, limit: number) => Promise<readonly CertifiedSeal[]> | readonly CertifiedSeal[]
  /**
   * If true, all full pages are read, not only the last two. Those that are damaged or from another history are
   * replaced. @default false
   */
  readonly readsAll?: boolean
  readonly clock: Clock
}

/**
 * Returns the seals of a page; undefined if the page is gone or damaged. It checks that each seal ends the segment that
 * the previous seal names, but it doesn't verify their signatures.
 */
export async function readSealPage (
  store: ObjectStore,
  page: Pick<SealPage, 'key' | 'bytes' | 'stream' | 'count'>,
  options?: StoreOptions
): Promise<CertifiedSeal[] | undefined> {
  const bytes = page.bytes > PAGE_BYTES_MAX ? undefined : await store.get(page.key, options)
  try {
    const seals = bytes == null ? [] : decodeSeals(bytes)
    const isLinked = seals.every(({ certificate }, index) =>
      certificate.stream === page.stream && (index === 0 || certificate.segment === successorOf(seals[index - 1]!))
    )

    if (seals.length !== page.count || !isLinked) {
      return undefined
    }
    // This throws if the last seal is malformed. Such a page counts as damaged, because readers couldn't continue after
    // it.
    namedBySeal(page.stream, seals.at(-1)!.frameBytes)

    return seals
  } catch (err) {
    if (err instanceof CatenaryError) {
      return undefined
    }
    throw err
  }
}

/**
 * Yields the seals of a segment and of those after it, page by page, as far as the pages reach. The caller verifies
 * them. Where pages diverge, `prevails` chooses among them.
 */
export async function* readSealPages (
  store: ObjectStore,
  from: { readonly stream: StreamId, readonly segment: SegmentId, readonly number: number },
  options: ForkOptions = {}
): AsyncGenerator<CertifiedSeal[], void, undefined> {
  const listed = async (): Promise<Map<number, SealPage[]>> =>
    Map.groupBy(await listSealPages(store, from.stream, options), ({ first }) => first)
  let pages = await listed()
  let { segment, number } = from
  const choose = async (): Promise<{ seals: CertifiedSeal[], isComplete: boolean }> => {
    const index = number % PAGE_SEALS
    const found = { seals: [] as CertifiedSeal[], id: '', isComplete: true }
    // The pages are examined from the newest to the oldest. So where two histories diverge, `prevails` compares the
    // newest page of one history with the newest page of the other.
    for (const page of pages.get(number - index)?.toSorted(newestFirst) ?? []) {
      const stored = page.count > index ? (await readSealPage(store, page, options))?.slice(index) : []
      found.isComplete &&= stored != null
      const foreign = stored?.findIndex((seal, at) => options.follows?.(seal, number + at) === false)
      const seals = foreign === -1 ? stored : stored?.slice(0, foreign)
      if (seals?.[0]?.certificate.segment !== segment) {
        continue
      }
      const fork = found.seals.findIndex((seal, at) => at < seals.length && !isSameSeal(seal, seals[at]!))
      if (fork !== -1) {
        options.onFork?.(number + fork)
      }
      if (
        fork === -1
          ? seals.length > found.seals.length
          : prevails({ seal: seals[fork]!, id: page.id }, { seal: found.seals[fork]!, id: found.id })
      ) {
        Object.assign(found, { seals, id: found.id || page.id })
      }
    }
    return found
  }

  while (true) {
    let found = await choose()
    if (!found.isComplete) {
      pages = await listed() // A page may be gone because a longer page has replaced it.
      found = await choose()
    }
    if (found.seals.length === 0) {
      return
    }
    yield found.seals
    segment = successorOf(found.seals.at(-1)!)
    number += found.seals.length
  }
}

/**
 * Makes sure that the stored pages have the seals of all segments with numbers below `options.before`. It writes the
 * missing pages, reads them back, and deletes the pages that these supersede. To save requests, it only checks an
 * existing full page if that is one of the last two pages, or if `readsAll` is set.
 *
 * @throws {ArchiveDamagedError} if the store doesn't return a page that it has accepted
 */
export async function writeSealPages (store: ObjectStore, options: WriteSealPagesOptions): Promise<void> {
  const { stream, before, clock, signal } = options
  const pages = Map.groupBy(await listSealPages(store, stream, { signal }), ({ first }) => first)

  for (let first = 0; first < before; first += PAGE_SEALS) {
    const count = Math.min(PAGE_SEALS, before - first)
    const listed = pages.get(first) ?? []
    if (
      options.readsAll !== true && first + 2 * PAGE_SEALS < before && listed.length === 1 &&
      listed[0]!.count === PAGE_SEALS
    ) {
      continue
    }
    const seals = await options.seals(first, count)
    if (seals.length !== count) {
      throw new InvariantError(`only ${seals.length} of ${count} seals of ${stream} from number ${first} were given`)
    }

    const existing: Array<{ readonly key: string, readonly seals: readonly CertifiedSeal[] }> = []
    for (const page of listed) {
      const found = await readSealPage(store, page, { signal })
      existing.push(...found == null ? [] : [{ key: page.key, seals: found }])
    }
    let kept = existing.find(page => beginsWith(page.seals, seals))
    if (kept == null) {
      kept = { key: sealPageKeyOf({ stream, first, count, id: newObjectId(clock) }), seals }
      const bytes = encodeSeals(stream, seals)
      await store.put(kept.key, bytes, { signal })
      if (!bytesEqual(await store.get(kept.key, { signal }) ?? new Uint8Array(0), bytes)) {
        throw new ArchiveDamagedError(kept.key, 'the store has not returned what was written')
      }
    }
    for (const page of existing) {
      if (page !== kept && beginsWith(kept.seals, page.seals)) {
        await store.remove(page.key, { signal })
      }
    }
  }
}

/**
 * Chooses between two different seals of one segment, and returns true if `a` wins. The seal of a recovery wins.
 * Otherwise the seal that was written later wins. The length of the history can't decide, because a cluster that was
 * set back to a snapshot has a shorter history than the one that it has abandoned.
 */
export function prevails (a: StoredSeal, b: StoredSeal): boolean {
  const [isRecovery, isOtherRecovery] = [a, b].map(({ seal }) => seal.certificate.recovered === true)

  return isRecovery === isOtherRecovery ? newestFirst(a, b) < 0 : isRecovery!
}

function beginsWith (seals: readonly CertifiedSeal[], start: readonly CertifiedSeal[]): boolean {
  return seals.length >= start.length && start.every((seal, index) => isSameSeal(seal, seals[index]!))
}

/** Compares hashes only, because nodes may have different certificates of a seal. */
function isSameSeal (a: CertifiedSeal, b: CertifiedSeal): boolean {
  return bytesEqual(a.certificate.hash, b.certificate.hash)
}

function successorOf ({ certificate }: CertifiedSeal): SegmentId {
  return hashToId(certificate.hash)
}
