/**
 * The order in which a run cuts and copies streams. To cut a stream means to determine the height at which it ends in
 * this run.
 *
 * Streams can't all be cut at the same instant, so the order decides whether a restore is consistent. The streams of
 * groups and pipelines are cut first, so that they never refer to blocks that the run lacks. The busy streams, which
 * transactions have recently written to, are cut while commits are paused. If a transaction wrote to another stream
 * meanwhile, the round doesn't count, and is repeated.
 */
import { kindOf } from '../../../chain/index.js'
import { inParallel } from '../../../base/in-parallel.js'
import { flawOf, touchedIn } from './judge-round.js'
import type { Decisions } from '../../transactions/protocol/transaction.pb.js'
import type { Answers, Listed, Round } from './judge-round.js'

/**
 * A stream is cut by determining where it ends in this run. Many streams are cut concurrently, because a cut only takes
 * a few small requests, and spends most of its time waiting for the shards' signatures.
 */
const CUTS_CONCURRENTLY = 32
const COPIES_CONCURRENTLY = 4
const ROUNDS_MAX = 5
/** From this round on, every stream is cut while commits are paused, not only those that transactions write to. */
const ROUND_OF_ALL = 3

/** The steps of one run of a backup. `prepare` and `copy` return an empty list for a stream that is left out. */
export interface RunSteps<Cut, Copy, Catalog> {
  /** @default 4 */
  readonly copiesConcurrently?: number
  /** true if `prepare` already leaves out a stream that is stuck @default false */
  readonly skipsRehearsal?: boolean
  /**
   * Returns the streams without asking the cluster. A round takes its coordinators from this list, and is repeated if
   * the list lacks one. @default `list`
   */
  lastListed?(): readonly Listed[]
  /** Is called before cuts that must include everything that has happened until now. */
  onCuts?(): void
  /** Returns the streams in the current catalog, including those of the coordinators of transactions. */
  list(): Promise<readonly Listed[]>
  /**
   * Makes a transaction coordinator pause its commits, or end the pause. Returns the error if the coordinator doesn't
   * answer.
   */
  pauseCommits(coordinator: Listed, isPause: boolean, since: number | undefined): Promise<Decisions | Error>
  /** Is called at the start of each round, with the streams that the round is about to cut. */
  onRound?(streams: readonly Listed[]): void
  /**
   * Does as much as possible in advance, while commits aren't paused. Returns the function that determines where the
   * stream ends in this run (its cut).
   */
  prepare(stream: Listed): Promise<Array<() => Promise<Cut[]>>>
  /**
   * Copies a stream up to the end that was determined for it (its cut). Returns `overtaken` if a compaction or a trim
   * has since removed blocks that the copy needs.
   */
  copy(cut: Cut): Promise<Copy[] | 'overtaken'>
  /** Cuts and copies the catalog. */
  catalog(): Promise<Catalog>
}

export interface CopiedRun<Copy, Catalog> {
  readonly streams: Copy[]
  readonly catalog: Catalog
  /** why the run may have only some records of a transaction; undefined if it has each one completely or not at all */
  readonly torn: string | undefined
  /** the streams that transactions have written to recently */
  readonly touched: readonly Listed[]
  /** an id for each coordinator that has answered. It changes when the coordinator forgets its recent transactions */
  readonly loads: readonly string[]
}

/**
 * Cuts the streams in rounds until a round is consistent, and copies them. The catalog is cut last, after the copying.
 * It then has every recovery of the other streams, and an erasure for each block that the nodes have served without its
 * data.
 */
export async function inCutOrder<Cut, Copy, Catalog> (
  steps: RunSteps<Cut, Copy, Catalog>
): Promise<CopiedRun<Copy, Catalog>> {
  const touched = new Set<string>()
  for (let number = 1;; number++) {
    const { cuts, round } = await cutRound(steps, touched, number >= ROUND_OF_ALL)
    const flaw = flawOf(round)
    // The first request of a round to each transaction coordinator is retried for a long time. If a coordinator didn't
    // answer even that request, another round wouldn't help.
    const isLast = number === ROUNDS_MAX || round.answers.some(({ first }) => first instanceof Error)
    if (flaw != null && !isLast) {
      continue
    }
    const copies = await inParallel(
      cuts,
      steps.copiesConcurrently ?? COPIES_CONCURRENTLY,
      async cut => await steps.copy(cut)
    )
    const isOvertaken = copies.includes('overtaken')
    if (!isOvertaken || isLast) {
      return {
        streams: copies.flatMap(copy => copy === 'overtaken' ? [] : copy),
        catalog: await steps.catalog(),
        torn: flaw ?? (isOvertaken ? 'a compaction or a trim has overtaken its last attempt' : undefined),
        touched: touchedIn(round.listed, touched),
        loads: round.answers.flatMap(({ first }) => first instanceof Error ? [] : first.load)
      }
    }
  }
}

/**
 * Cuts all streams once, which means determining where each ends in this run. The streams of groups and pipelines come
 * first, so that the run has all blocks of their sources that they have processed. Commits are paused only while the
 * streams that transactions have written to are cut.
 *
 * @param touched - collects the ids and names of the streams that transactions have written to, as their coordinators
 *   report them
 */
async function cutRound<Cut> (
  steps: RunSteps<Cut, unknown, unknown>,
  touched: Set<string>,
  areAllBusy: boolean
): Promise<{ readonly cuts: Cut[], readonly round: Round }> {
  const listed = steps.lastListed?.() ?? await steps.list()
  const coordinators = listed.filter(({ name }) => kindOf(name).name === 'coordinator')
  const ask = async (isPause: boolean, first?: Array<Answers['first']>): Promise<Array<Answers['first']>> =>
    await Promise.all(coordinators.map(async (coordinator, index) => {
      const before = first?.[index]
      const answer = before instanceof Error ? before : await steps.pauseCommits(coordinator, isPause, before?.count)
      if (!(answer instanceof Error)) {
        for (const stream of answer.touched) {
          touched.add(stream)
        }
      }
      return answer
    }))
  const first = await ask(false)
  // Companions, which have the survivors of compactions, are left out here, because each is copied together with its
  // compacted stream.
  const streams = (await steps.list())
    .filter(({ name }) => kindOf(name).backup !== 'omit' && kindOf(name).holds !== 'survivors')
  steps.onRound?.(streams)
  let busy = new Set<Listed>()
  if (!first.some(answer => answer instanceof Error)) {
    busy = new Set(areAllBusy ? streams : touchedIn(streams, touched))
  }
  const each = async <T, R>(all: readonly T[], work: (one: T) => Promise<R[]>): Promise<R[]> =>
    (await inParallel(all, CUTS_CONCURRENTLY, work)).flat()
  const chosen = (isInternal: boolean, isBusy: boolean): Listed[] =>
    streams.filter(one => (kindOf(one.name).backup !== 'copy') === isInternal && busy.has(one) === isBusy)
  const cutIdle = async (isInternal: boolean): Promise<Cut[]> =>
    await each(chosen(isInternal, false), async stream => await (await steps.prepare(stream))[0]?.() ?? [])
  // Each stream that will be cut during the pause of commits is first cut once as a rehearsal. That opens the
  // connections, and leaves out a stream that is stuck, so that it doesn't prolong the pause.
  const prepareBusy = async (isInternal: boolean): Promise<Array<() => Promise<Cut[]>>> =>
    await each(chosen(isInternal, true), async stream => {
      const [end] = await steps.prepare(stream)
      return end != null && (steps.skipsRehearsal === true || (await end()).length > 0) ? [end] : []
    })

  const cuts = [await cutIdle(true)]
  let paused = first
  let resumed = first
  if (busy.size > 0) {
    const prepared = await Promise.all([prepareBusy(true), prepareBusy(false)])
    try {
      paused = await ask(true, first)
      for (const ends of prepared) {
        steps.onCuts?.()
        cuts.push(await each(ends, async end => await end()))
      }
    } finally {
      resumed = await ask(false, first)
    }
  }
  steps.onCuts?.()
  cuts.push(await cutIdle(false))
  const last = await ask(false, first)
  const answers = coordinators.map((coordinator, index) => (
    { coordinator, first: first[index]!, paused: paused[index]!, resumed: resumed[index]!, last: last[index]! }
  ))

  return { cuts: cuts.flat(), round: { answers, busy: [...busy], listed: await steps.list() } }
}
