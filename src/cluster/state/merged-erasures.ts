/**
 * What the catalog's state keeps of a stream's older requests for erasures: the erased heights, and where the catalog's
 * blocks have the rest (decision 0092).
 */
import { hashToId, idToHash } from '../../chain/index.js'
import { decodeRuns, encodeRuns } from '../../chain/run-codec.js'
import type { Height, StreamId, Timestamp } from '../../chain/index.js'
import type { Run } from '../../chain/heights.js'
import type { MergedErasuresRecord } from '../../chain/pb/catalog.pb.js'

/** Erased heights, with the last height in the catalog at which some of them became due. */
export interface DueRun extends Run {
  readonly due: Height
}

/** A request that is due or canceled. */
export interface SettledRequest {
  /** the height of the request in the catalog */
  readonly height: Height
  readonly due?: Height | undefined
  readonly canceled?: Height | undefined
}

export interface MergedErasures {
  /** the erased heights, ascending */
  readonly runs: readonly DueRun[]
  /** the size of the encoded `runs` */
  readonly runsBytes: number
  /** The heights of the requests, ascending. Lists of numbers take a fraction of the memory of one object for each. */
  readonly requests: readonly Height[]
  /** for each request, the height at which it became due; 0 if it was canceled */
  readonly due: readonly Height[]
  /** for each request, the height at which it was canceled; 0 if it became due */
  readonly canceled: readonly Height[]
  /** when the first request was made */
  readonly requestedAt: Timestamp
  /** the latest end of a request's delay */
  readonly dueAt: Timestamp
}

type Mergeable = SettledRequest & Pick<MergedErasures, 'requestedAt' | 'dueAt'> & { readonly runs: readonly Run[] }

export function merge (before: MergedErasures | undefined, added: readonly Mergeable[]): MergedErasures {
  const earlier = before?.requests.map((_, index) => requestAt(before, index)) ?? []
  const requests = [...earlier, ...added].sort((a, b) => a.height - b.height)
  const addedRuns = added.flatMap(({ runs, due }) => runs.map(({ from, to }) => ({ from, to, due: due! })))
  const runs = joinedDue([...before?.runs ?? [], ...addedRuns].sort((a, b) => a.from - b.from))

  return {
    runs,
    runsBytes: encodeRuns(runs).length,
    requests: requests.map(({ height }) => height),
    due: requests.map(({ due = 0 }) => due),
    canceled: requests.map(({ canceled = 0 }) => canceled),
    requestedAt: added.reduce((first, one) => Math.min(first, one.requestedAt), before?.requestedAt ?? Infinity),
    dueAt: added.reduce((last, one) => Math.max(last, one.dueAt), before?.dueAt ?? 0)
  }
}

export function requestAt ({ requests, due, canceled }: MergedErasures, index: number): SettledRequest {
  const height = requests[index]!

  return due[index] === 0 ? { height, canceled: canceled[index]! } : { height, due: due[index]! }
}

/** Returns the last height at which one of the requests became due; undefined if all were canceled. */
export function lastDueOf ({ runs }: MergedErasures): Height | undefined {
  return runs.length === 0 ? undefined : runs.reduce((last, { due }) => Math.max(last, due), 0)
}

export function recordOfMerged (
  stream: StreamId,
  { runs, runsBytes: _, ...rest }: MergedErasures
): MergedErasuresRecord {
  return { ...rest, streamId: idToHash(stream), runs: encodeRuns(runs), runsDue: runs.map(({ due }) => due) }
}

export function mergedOfRecord (
  { streamId, runs, runsDue, ...rest }: MergedErasuresRecord
): [StreamId, MergedErasures] {
  const dueRuns = decodeRuns(runs).map(({ from, to }, index) => ({ from, to, due: runsDue[index]! }))

  return [hashToId(streamId), { ...rest, runs: dueRuns, runsBytes: runs.length }]
}

/** Like `joined`. A joined run gets the latest `due` of its parts. */
function joinedDue (runs: readonly DueRun[]): DueRun[] {
  const all: DueRun[] = []
  for (const run of runs) {
    const last = all.at(-1)
    if (last != null && run.from <= last.to) {
      all[all.length - 1] = { from: last.from, to: Math.max(last.to, run.to), due: Math.max(last.due, run.due) }
    } else {
      all.push(run)
    }
  }

  return all
}
