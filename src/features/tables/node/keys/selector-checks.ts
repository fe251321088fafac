/** Checks the conditions `ifNone` of one frame: no record from a height on may match a selector. */
import { withTimeout } from '../../../../base/deadline.js'
import { InvalidArgumentError, SelectorConflictError, TrimmedError } from '../../../../base/errors.js'
import { firstKeptBy, partitionCountOf, recoveryAround, wholeNameOf } from '../../../../chain/index.js'
import { whyNotIndexed } from '../../../../protocols/find/service.js'
import { isArchiveFailure } from './archive-loads.js'
import { checkTerms } from './check-terms.js'
import { shell } from '../../../../base/shell.js'
import { hasTimes, isKeyTerm } from '../../../../chain/records/selector.js'
import type { SegmentOwner } from '../../../../actors/shard/segment-owner.js'
import type { Clock } from '../../../../base/clock.js'
import type { CatenaryError } from '../../../../base/errors.js'
import type { Height, Recovery, Settings } from '../../../../chain/index.js'
import type { Selector } from '../../../../chain/records/selector.js'
import type { CoreClient } from '../../../../client/core-client.js'
import type { AppendRequest, SelectorCondition } from '../../../../protocols/append/service.js'
import type { KeySearch } from './key-search.js'
import type { ConditionOutcome } from './latest-checks.js'
import type { OpenRecords } from './open-records.js'
import type { SearchPayer } from './search-payer.js'

/**
 * The steps without a match that the conditions of a frame may take while the shard waits. After that, a search checks
 * the committed records, and lets other work run meanwhile.
 */
const MISSES_MAX = 1_024
const RECOVERIES_TIMEOUT_MS = 3_000

export interface SelectorChecksOptions {
  readonly keySearch: Pick<KeySearch, 'find'>
  /** the node's own client */
  readonly client: Pick<CoreClient, 'context'>
  readonly clock: Clock
}

interface SearchedCondition extends SelectorCondition {
  /** the heights from `from` up to this one have been searched */
  searchedTo: Height
  /** the height of a matching record among them */
  match?: Height | undefined
  /** why a candidate couldn't be loaded from the archive. Only this condition fails then */
  failure?: CatenaryError
}

export class SelectorChecks {
  readonly #options: SelectorChecksOptions
  readonly #payer: SearchPayer
  readonly #conditions: readonly SearchedCondition[]
  /** the stream's recoveries, once they are looked up, and the number of heights that they have skipped */
  #recovered: { readonly gaps: number, readonly recoveries: readonly Recovery[] } = { gaps: 0, recoveries: [] }

  /** @throws {InvalidArgumentError} if the conditions are too large, or one names no record of the frame */
  constructor ({ frame, ifNone = [] }: AppendRequest, payer: SearchPayer, options: SelectorChecksOptions) {
    checkTerms(ifNone.flatMap(({ selector }) => selector))
    const stray = ifNone.find(({ index }) => index >= frame.count)
    if (stray != null) {
      throw new InvalidArgumentError(`ifNone names record ${stray.index}, but the batch's last is ${frame.count - 1}`)
    }
    this.#options = options
    this.#payer = payer
    this.#conditions = ifNone.map(({ index, selector, from }) => ({ index, selector, from, searchedTo: from }))
  }

  check (owner: SegmentOwner, records: OpenRecords, { failed, lookups }: ConditionOutcome): void {
    const { baseHeight, lastRecovery } = owner.descriptor
    const gaps = lastRecovery?.gaps ?? 0
    if (gaps !== this.#recovered.gaps && this.#conditions.some(({ from }) => from < baseHeight)) {
      lookups.push(this.#lookUpRecoveries(owner, gaps))
      return
    }

    let misses = 0
    for (const condition of this.#conditions) {
      const { index, selector, from, searchedTo } = condition
      const refusal = whyInvalid(condition, owner) ?? this.#knownConflict(condition) ?? condition.failure
      if (refusal != null) {
        failed.set(index, refusal)
        continue
      }
      const found = records.latest(selector, searchedTo, () => {
        misses++
        return misses > MISSES_MAX ? this.#search(owner, condition, owner.commitEnd) : undefined
      })
      if (found instanceof Promise) {
        lookups.push(found)
      } else if (found != null) {
        failed.set(index, new SelectorConflictError(from, found.height))
      } else if (searchedTo < baseHeight) {
        lookups.push(this.#search(owner, condition, baseHeight))
      }
    }
  }

  /** A read that has ended between a recovery's cut and the end of its gap may have seen records that are lost. */
  #knownConflict ({ from, match }: SearchedCondition): SelectorConflictError | undefined {
    if (recoveryAround(this.#recovered.recoveries, from) != null) {
      return new SelectorConflictError(from, undefined)
    }

    return match == null ? undefined : new SelectorConflictError(from, match)
  }

  /** Searches the committed records below a height. If a trim removes some meanwhile, the next check fails. */
  async #search ({ stream }: SegmentOwner, condition: SearchedCondition, to: Height): Promise<void> {
    const { selector, searchedTo: from } = condition
    const query = { stream, selector, from, to, limit: 1, newestFirst: true, isForwarded: false, payer: this.#payer }
    try {
      const { records } = await this.#options.keySearch.find(query)
      condition.match = records[0]?.height
      condition.searchedTo = Math.max(from, to)
    } catch (err) {
      if (!isArchiveFailure(err)) {
        throw err
      }
      condition.failure = err
    }
  }

  async #lookUpRecoveries ({ stream, descriptor }: SegmentOwner, gaps: number): Promise<void> {
    const { client: { context: { proven } }, clock } = this.#options
    const source = { stream, genesisBytes: undefined }
    const found = await withTimeout(clock, RECOVERIES_TIMEOUT_MS, undefined, async signal => {
      await proven.followRecovery(source, descriptor, signal)
      return await proven.recoveriesBefore(source, await proven.at(source, descriptor.number, signal), signal)
    })
    this.#recovered = { gaps, recoveries: found.map(({ recovery }) => recovery) }
  }
}

/** Returns why a master can't decide a condition; undefined if it can. */
function whyInvalid ({ selector, from }: SelectorCondition, owner: SegmentOwner): CatenaryError | undefined {
  const { stream, segment, descriptor, store: { end } } = owner
  const { settings } = descriptor
  if (selector.length === 0) {
    return new InvalidArgumentError('ifNone has no clauses, so it would always hold. Give it at least one')
  }
  if (hasTimes(selector)) {
    return new InvalidArgumentError('ifNone has a time, which only reads accept. Select by keys and headers')
  }
  // The end includes uncommitted blocks, because a follower may know before its master that they are committed.
  if (from > end) {
    return new InvalidArgumentError(
      `ifNone begins at height ${from}, but ${settings.name} ends at ${end}, so it would always hold. Use the position of a read of this stream`
    )
  }
  const kept = firstKeptBy(descriptor, segment)
  if (kept != null && from < kept.height) {
    return new TrimmedError(stream, kept.height, kept.id)
  }

  return whyNotIndexed(selector, settings) ?? whyNotInPartition(selector, settings)
}

/** A master only knows its own partition. The client checks that the keys belong to it, which digests don't show. */
function whyNotInPartition (selector: Selector, settings: Settings): InvalidArgumentError | undefined {
  if (partitionCountOf(settings) === 1) {
    return undefined
  }
  const name = wholeNameOf(settings)
  if (settings.placedKeys !== true) {
    return new InvalidArgumentError(
      `ifNone can't be checked, because the writers of ${name} may put a key into any partition. To check its keys, and refuse misplaced ones from now on: ${shell`catenary stream alter ${name} --key-index`}`
    )
  }

  return selector.every(clause => clause.some(isKeyTerm)) ? undefined : new InvalidArgumentError(
    `Each clause of ifNone needs a key, because ${name} has several partitions. For a rule across keys, use a stream with one partition`
  )
}
