/**
 * A round of cuts determines where each stream ends in a run of the backup. This file decides whether the streams up to
 * these ends have each transaction either completely or not at all. It compares how many transactions the coordinators
 * have decided at several moments, so it needs no clock.
 */
import { kindOf } from '../../../chain/index.js'
import type { StreamId } from '../../../chain/index.js'
import type { Decisions } from '../../transactions/protocol/transaction.pb.js'

export interface Listed {
  readonly name: string
  readonly stream: StreamId
}

/**
 * The decisions that a transaction coordinator has reported at four moments: before all cuts, at the start and the end
 * of the pause of commits, and after all cuts.
 */
export interface Answers extends Readonly<Record<'first' | 'paused' | 'resumed' | 'last', Decisions | Error>> {
  readonly coordinator: Listed
}

export interface Round {
  readonly answers: readonly Answers[]
  /** the streams whose ends were determined while commits were paused */
  readonly busy: readonly Listed[]
  /**
   * the streams that the catalog lists at the end of the round, after the coordinators have answered for the last time
   */
  readonly listed: readonly Listed[]
}

/** Returns why a round of cuts may have split a transaction; undefined if it hasn't. */
export function flawOf ({ answers, busy, listed }: Round): string | undefined {
  const touched = new Set<string>()
  for (const { coordinator: { name }, first, paused, resumed, last } of answers) {
    if (first instanceof Error || paused instanceof Error || resumed instanceof Error || last instanceof Error) {
      const failure = [first, paused, resumed, last].find(answer => answer instanceof Error)
      return `${name} didn't confirm the cut: ${failure?.message}`
    }
    if ([paused, resumed, last].some(({ load }) => load !== first.load)) {
      return `${name} has changed its master`
    }
    if (paused.count !== resumed.count) {
      return 'the pause of commits ended before the busy streams were cut. Allow a longer one with --pause-max'
    }
    last.touched.forEach(stream => touched.add(stream))
  }
  const covered = new Set([...busy, ...answers.map(({ coordinator }) => coordinator)].map(({ stream }) => stream))
  const others = listed.filter(({ stream }) => !covered.has(stream))
  const added = others.find(({ name }) => kindOf(name).name === 'coordinator')
  const [stranger] = touchedIn(others, touched)

  return added != null
    ? `${added.name} was created meanwhile`
    : stranger && `a transaction has written to ${stranger.name}, which was cut outside the pause of commits`
}

/**
 * Returns the streams that transactions have written to.
 *
 * @param touched - the streams that the coordinators report: by id, but by name for the streams of Kafka's groups
 */
export function touchedIn (streams: readonly Listed[], touched: ReadonlySet<string>): Listed[] {
  return streams.filter(({ name, stream }) => touched.has(stream) || touched.has(name))
}
