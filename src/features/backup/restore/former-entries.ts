/**
 * The catalog's state forgets a stream's configs and permissions when the stream is purged, and its erasures if it
 * needs their room. The catalog's blocks still have all of them, including the changes after the backup.
 */
import { subjectOf } from '../../../access/users.js'
import { fromBase64 } from '../../../chain/index.js'
import { access } from '../../../cluster/state/access.js'
import { foundCatalog, partOf } from '../../../cluster/state/catalog-state.js'
import { recordOf, streams } from '../../../cluster/state/streams.js'
import { applyNew, replayCatalog } from '../sources/catalog-replay.js'
import type { Rule, StreamLists } from '../../../access/rules.js'
import type { CatalogCommand, StreamId } from '../../../chain/index.js'
import type { FormerEntry } from '../../../chain/pb/catalog.pb.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { NamedStream } from '../../../cluster/state/streams.js'
import type { ReplayObserver } from '../../../cluster/catalog-store.js'
import type { Step } from './step.js'
import type { Restoring } from './types.js'

interface Removed {
  readonly named: NamedStream
  readonly lists: StreamLists
  readonly rules: ReadonlyArray<readonly [key: string, rule: Rule]>
}

/** The catalog's state after a replay that has kept the permissions of some purged streams. */
interface Replayed {
  readonly state: CatalogState
  /** the entry that each of these streams had when it was last purged */
  readonly purged: ReadonlyMap<StreamId, NamedStream>
}

/** Returns what the catalog had for each of these purged streams, without the permissions that were revoked since. */
export async function formerEntries (
  restoring: Restoring,
  steps: readonly Step[]
): Promise<Map<StreamId, FormerEntry>> {
  const ids = steps.map(({ planned }) => planned.stream)
  const { state, purged } = await replay(restoring, restoring.runs.folder.cluster, first => purgedKeeper(ids, first))
  // Like a write, a lock is lost if it came after the backup. A lock that had begun by then is completed.
  const locked = new Set(steps.filter(({ plan }) => plan.cut.isLocked).map(({ planned }) => planned.partOf))

  return new Map([...purged].map(([stream, { isLockOrdered, ...named }]) => [
    stream,
    entryOf(state, locked.has(named.name) ? { ...named, isLockOrdered } : named)
  ]))
}

/**
 * Replays the catalog of the backup's cluster from its beginning, and returns the observer of that replay.
 *
 * @param cluster - the client's cluster. If the backup is of another cluster, the catalog comes from its newest run
 * @param observerOf - gets the state that the replay changes
 */
async function replay<Observer extends ReplayObserver> (
  { client, runs: { folder }, signal }: Restoring,
  cluster: StreamId,
  observerOf: (state: CatalogState) => Observer
): Promise<Observer> {
  if (cluster === folder.cluster) {
    const catalog = await client.openPartition(cluster, { signal })
    const state = foundCatalog(catalog.genesis!)
    const observer = observerOf(state)
    await applyNew(catalog, state, signal, observer)
    return observer
  }
  const { catalog } = await folder.manifest()
  const state = foundCatalog(fromBase64(catalog.genesis))
  const observer = observerOf(state)
  await replayCatalog(folder, catalog, state, signal, observer)

  return observer
}

function isPurge ({ change }: CatalogCommand): boolean {
  return change.streamPurged != null
}

/** Returns an observer that keeps the permissions of these streams when they are purged. */
function purgedKeeper (ids: readonly StreamId[], state: CatalogState): Replayed & ReplayObserver {
  const rules = partOf(state, access)
  const { byId } = partOf(state, streams)
  const purged = new Map<StreamId, NamedStream>()
  let removed: Removed[] = []

  return {
    state,
    purged,
    before (command) {
      if (isPurge(command)) {
        removed = ids.flatMap(id => removedIn(state, id) ?? [])
      }
    },
    applied (command) {
      if (!isPurge(command)) {
        return
      }
      // This state keeps the permissions, so that later revocations reach them as they reach those of a removed stream.
      for (const one of removed.filter(({ named }) => !byId.has(named.stream))) {
        purged.set(one.named.stream, one.named)
        rules.lists.set(one.named.stream, one.lists)
        one.rules.forEach(([key, rule]) => rules.rules.set(key, rule))
      }
    }
  }
}

function removedIn (state: CatalogState, stream: StreamId): Removed | undefined {
  const named = partOf(state, streams).byId.get(stream)
  const { lists, rules } = partOf(state, access)

  return named?.purgeAt == null
    ? undefined
    : { named, lists: lists.get(stream)!, rules: [...rules].filter(([, { byList }]) => byList === stream) }
}

function entryOf (state: CatalogState, named: NamedStream): FormerEntry {
  const { lists, rules } = partOf(state, access)
  const { writers, readers, admins } = lists.get(named.stream)!
  const own = [...rules.values()].filter(({ byList }) => byList === named.stream)

  return {
    record: { ...recordOf(named), genesis: new Uint8Array(0) },
    writers,
    readers,
    admins,
    grants: own.map(rule => ({
      subject: subjectOf(rule),
      rights: [rule.right],
      pattern: '',
      until: rule.until,
      quota: rule.quota
    }))
  }
}
