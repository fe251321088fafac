/** Checks of the requests that create a group, or that go to its coordinator. */
import { InvalidArgumentError } from '../../../base/errors.js'
import type { StreamId } from '../../../chain/index.js'
import type { CatalogActor } from '../../../cluster/catalog.js'
import type { Coordinators } from '../../../cluster/coordinators.js'
import type { GroupCoordinator } from './coordinator.js'

/** the lowest session timeout of a group, in ms. Members send four heartbeats within each timeout */
const SESSION_TIMEOUT_MS_MIN = 1_000

export type RunningGroups = Pick<Coordinators<GroupCoordinator>, 'runningOf'>

/** Throws if the group was removed, and ends its coordinator if this node still runs one. */
export function checkNotGone (
  catalog: Pick<CatalogActor, 'whyGone'>,
  coordinators: RunningGroups,
  stream: StreamId
): void {
  const gone = catalog.whyGone(stream)
  if (gone != null) {
    coordinators.runningOf(stream)?.end(gone)
    throw gone
  }
}

/** @throws {InvalidArgumentError} for the native group of a share group */
export function checkNotRelayed ({ state }: GroupCoordinator): void {
  if (state.isRelayed) {
    throw new InvalidArgumentError(
      "This group belongs to one of Kafka's share groups, whose records you would take away. Use another group"
    )
  }
}

/** @throws {InvalidArgumentError} */
export function checkLease (sessionTimeoutMs: number): void {
  if (sessionTimeoutMs < SESSION_TIMEOUT_MS_MIN) {
    throw new InvalidArgumentError(
      `sessionTimeoutMs must be at least ${SESSION_TIMEOUT_MS_MIN}, got ${sessionTimeoutMs}`
    )
  }
}
