/**
 * Finds out whether a stream differs from its run because of a recovery, which can't be undone. It only compares the
 * stream's chain with that one run, and doesn't ask which other run an earlier restore has used.
 */
import { StreamUnavailableError } from '../../../base/errors.js'
import { kindOf, recoveryOf } from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { members } from '../../../cluster/state/members.js'
import { recoveries } from '../../../cluster/state/recoveries.js'
import { streams } from '../../../cluster/state/streams.js'
import type { Height } from '../../../chain/index.js'
import type { EarlierRecovery, ListedRecovery } from '../../../chain/pb/catalog.pb.js'
import type { RecoveryPlan } from '../../../client/admin/recover.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { Manifest } from '../folder/manifest.js'
import type { Step } from './step.js'

/** How a stream differs from its run. */
export interface Difference {
  /** true if the stream has blocks after the end of the run, and false if it lacks blocks of the run */
  readonly isAhead: boolean
  /** the height at which the earlier restore or recovery has ended the stream */
  readonly cut: Height
}

/** Returns true if a run was made before the cluster was lost and restored. */
export function predatesRestore ({ catalog }: Manifest, state: CatalogState): boolean {
  return catalog.end <= (partOf(state, members).restoredAt ?? 0)
}

/**
 * Returns how a stream differs from its run after the step; undefined if it doesn't. Blocks after the run only count if
 * an earlier restore has brought them back. A stream keeps those that its remaining nodes or the archive have.
 *
 * @param chosen - the run of the restore, which may not have the stream
 * @throws {StreamUnavailableError} if no source has the seal of one of the stream's recoveries
 */
export async function compareWithRun (
  step: Step,
  chosen: Manifest,
  state: CatalogState,
  signal: AbortSignal
): Promise<Difference | undefined> {
  const { plan, found, earlier } = step
  if (kindOf(plan.name).backup === 'omit') {
    return undefined
  }
  const { end = 0, recoveries: inRun = [] } = found?.backedUp ?? {}
  const listed = listedInChain(plan, state)

  // The stream leaves the history of the run with the first recovery that the run doesn't have.
  const leaving = (earlier ?? listed).find(({ id }) => !inRun.some(other => other.id === id))
  const leftAt = leaving == null ? Infinity : await cutOf(leaving, step, signal)
  if (leftAt < end) {
    return { isAhead: false, cut: leftAt }
  }

  // All nodes have lost the stream at this height of the catalog, through a disaster or a purge.
  const named = partOf(state, streams).byId.get(plan.stream)
  const { restoredAt = 0 } = partOf(state, members)
  const lostAt = Math.max(restoredAt, named?.hasReturned === true ? named.height : 0)
  if (named == null || named.height > lostAt || (found?.manifest ?? chosen).catalog.end > lostAt || earlier != null) {
    return undefined
  }
  // One command can list several recoveries. The last of them is its own.
  const recoveredAt = listed.find(({ height }) => height > lostAt)?.height
  const restoring = listed.findLast(({ height }) => height === recoveredAt)
  if (restoring == null && !plan.cut.isLocked) {
    return undefined
  }
  const cut = restoring == null ? plan.cut.height : await cutOf(restoring, step, signal)

  return cut <= end || await followsSeal(cut, step, signal) ? undefined : { isAhead: true, cut }
}

/** Returns the catalog's recoveries of a stream, without those that a new recovery is about to replace. */
function listedInChain (plan: RecoveryPlan, state: CatalogState): ListedRecovery[] {
  const all = partOf(state, recoveries).get(plan.stream)?.all ?? []
  const last = plan.listed && recoveryOf(plan.listed)
  // A concurrent restore may have added a recovery since `state` was read.
  const current = last == null || last.id === all.at(-1)?.id
    ? all
    : [...all.filter(({ number }) => number < last.number), { id: last.id, number: last.number, height: Infinity }]

  return current.filter(({ number }) => plan.needs !== 'signing' || number < plan.cut.segment.descriptor.number)
}

async function cutOf ({ id, number }: EarlierRecovery, { plan, backups }: Step, signal: AbortSignal): Promise<Height> {
  const last = plan.listed && recoveryOf(plan.listed)
  if (last?.id === id) {
    return last.cut
  }
  for (const source of [...backups, ...plan.members]) {
    const [seal] = await source.seals(number, 1, signal)
    const recovery = seal && recoveryOf(seal)
    if (recovery?.id === id) {
      return recovery.cut
    }
  }

  throw new StreamUnavailableError(plan.name, [], [`no node has the seal of its recovery ${id}`])
}

/** Returns true if a seal of the run or of the archive leads directly to a height. */
async function followsSeal (height: Height, { backups }: Step, signal: AbortSignal): Promise<boolean> {
  for (const source of backups) {
    const seals = await source.seals(0, Infinity, signal)
    if (seals.some(seal => (recoveryOf(seal)?.resumeAt ?? seal.certificate.end) === height)) {
      return true
    }
  }

  return false
}
