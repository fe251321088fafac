import { ANY_HORIZON } from '../read/stream-reads.js'
import { hasTimes, withoutTimes } from '../../chain/records/selector.js'
import { AuthorCheck } from './author-check.js'
import type { Signal } from '../../base/abort.js'
import type { Clock } from '../../base/clock.js'
import type { Height, Settings, StreamId } from '../../chain/index.js'
import type { StreamRecord } from '../read/stream-record.js'
import type { Selector } from '../../chain/records/selector.js'
import type { SelectedBatch, SelectedRange } from '../read/indexed-read.js'
import type { PollPlan, StreamReads } from '../read/stream-reads.js'
import type { ReadBatch } from '../read/survivor-batch.js'
import type { Trust } from '../validators.js'
import type { AuthorOptions } from './author-options.js'
import type { CheckedRecords } from './author-check.js'
import type { EraserContext } from './erasers.js'

/** What the checks need of their partition. */
export interface AuthoredPartition {
  readonly id: StreamId
  readonly settings: Settings
  readonly context: EraserContext
  select(selector: Selector, range: SelectedRange, signal: Signal): AsyncIterable<SelectedBatch>
}

/** The options of a read that names its authors. */
export interface AuthorPlan extends AuthorOptions {
  readonly authors: readonly string[]
  readonly trust?: Trust | undefined
  /** set if the read only returns the records that match, so that the key index can find their copies */
  readonly selector?: Selector | undefined
}

export function hasAuthors<T extends AuthorOptions> (options: T): options is T & Pick<AuthorPlan, 'authors'> {
  return options.authors != null
}

/** Applies the option `authors` to the reads of one partition in a cluster. */
export class PartitionAuthors {
  readonly #partition: AuthoredPartition
  readonly #readsWith: (trust: Trust | undefined) => StreamReads
  readonly #clock: Clock
  /** the check of the last poll or fetch. The next such call continues with it, and needn't read the same past again */
  #idle: { readonly purpose: string, readonly check: AuthorCheck } | undefined

  constructor (partition: AuthoredPartition, readsWith: (trust: Trust | undefined) => StreamReads, clock: Clock) {
    this.#partition = partition
    this.#readsWith = readsWith
    this.#clock = clock
  }

  /** Returns a new check for one read. @throws {InvalidArgumentError} for a stream of bytes */
  checkFor (plan: AuthorPlan): AuthorCheck {
    const { id, settings, context } = this.#partition
    const reads = this.#readsWith(plan.trust)
    const selector = withoutTimes(plan.selector ?? [[]])
    const isOfAll = selector.some(clause => clause.length === 0)
    const past: CheckedRecords = {
      id,
      settings,
      mayEraseUntil: context.mayEraseUntil,
      clock: this.#clock,
      heightAt: async (time, signal) => await reads.heightAt(1000 * time.getTime(), false, signal),
      read: (...range) => isOfAll ? this.#readAll(reads, ...range) : this.#readSelected({ ...plan, selector }, ...range)
    }

    return new AuthorCheck(past, plan.authors)
  }

  /** @throws {RejectedRecordError} unless the block is accepted */
  async demand (block: StreamRecord, plan: AuthorPlan, signal: AbortSignal): Promise<void> {
    await this.#withIdle(plan, async check => await check.demand(block, signal))
  }

  /** Polls until a block is accepted or none is left, because an empty result must mean that no blocks follow. */
  async poll (plan: AuthorPlan & PollPlan, signal: AbortSignal): Promise<StreamRecord[]> {
    const untilMs = this.#clock.nowMs() + plan.waitMs

    return await this.#withIdle(plan, async check => {
      for (let { after } = plan;;) {
        const waitMs = Math.max(0, Math.ceil(untilMs - this.#clock.nowMs()))
        const blocks = await this.#readsWith(plan.trust).collectAfter({ ...plan, after, waitMs }, signal)
        if (blocks.length === 0) {
          return blocks
        }
        const accepted = await check.filter(blocks, plan, signal)
        if (accepted.length > 0) {
          return accepted
        }
        after = blocks.at(-1)!.token
      }
    })
  }

  /** Yields the accepted records of a read by selector. It checks each record only when the caller asks for it. */
  async *ofSelected (
    batches: AsyncIterable<SelectedBatch>,
    plan: AuthorPlan,
    signal: AbortSignal
  ): AsyncGenerator<SelectedBatch, void, undefined> {
    const check = this.checkFor(plan)
    // A copy may have another own time than its original, so such a read doesn't see all that the check needs.
    const hasGaps = hasTimes(plan.selector ?? [])
    let from: Height | undefined
    for await (const batch of batches) {
      for (const block of batch.blocks) {
        const accepted = await check.filter([block], plan, signal, hasGaps ? undefined : from)
        from = block.height + 1
        yield { ...batch, blocks: accepted, to: from }
      }
      yield { ...batch, blocks: [] }
    }
  }

  async #withIdle<T> (plan: AuthorPlan, use: (check: AuthorCheck) => Promise<T>): Promise<T> {
    const purpose = [plan.trust, ...plan.authors].join()
    const check = this.#idle?.purpose === purpose ? this.#idle.check : this.checkFor(plan)
    this.#idle = undefined
    const result = await use(check)
    this.#idle = { purpose, check }

    return result
  }

  async *#readAll (reads: StreamReads, from: Height, until: Height, signal: AbortSignal): AsyncGenerator<ReadBatch> {
    // With `decided`, no node can end the read early, and so hide the original of a copy.
    const plan = { from, until, follow: false, limit: 0, fresh: 'decided', horizon: ANY_HORIZON } as const
    yield* reads.batches(plan, signal)
  }

  async *#readSelected (
    { selector, trust }: AuthorPlan,
    from: Height,
    until: Height,
    signal: AbortSignal
  ): AsyncGenerator<{ records(): readonly StreamRecord[] }> {
    // With `follow`, the read waits for the heights that the key indexes don't cover yet.
    const range = { from, until, follow: true, horizon: ANY_HORIZON, trust }
    for await (const { blocks } of this.#partition.select(selector!, range, signal)) {
      yield { records: () => blocks }
    }
  }
}
