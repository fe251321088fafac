/**
 * The catalog's state forgets a stream's configs and permissions when the stream is purged. The catalog's blocks still
 * have them, including the changes after the backup.
 */
import { subjectOf } from '../../../access/users.js'
import { access } from '../../../cluster/state/access.js'
import { foundCatalog, partOf } from '../../../cluster/state/catalog-state.js'
import { recordOf, streams } from '../../../cluster/state/streams.js'
import { applyNew } from '../sources/catalog-replay.js'
import type { Rule, StreamLists } from '../../../access/rules.js'
import type { CatalogCommand, StreamId } from '../../../chain/index.js'
import type { FormerEntry } from '../../../chain/pb/catalog.pb.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { NamedStream } from '../../../cluster/state/streams.js'
import type { Step } from './plan.js'
import type { Restoring } from './types.js'

interface Removed {
  readonly named: NamedStream
  readonly lists: StreamLists
  readonly rules: ReadonlyArray<readonly [key: string, rule: Rule]>
}

/** Returns what the catalog had for each of these purged streams, without the permissions that were revoked since. */
export async function formerEntries (
  { client, runs, signal }: Restoring,
  steps: readonly Step[]
): Promise<Map<StreamId, FormerEntry>> {
  const catalog = await client.openPartition(runs.folder.cluster, { signal })
  const state = foundCatalog(catalog.genesis!)
  const rules = partOf(state, access)
  const { byId } = partOf(state, streams)
  const last = new Map<StreamId, Removed>()
  const isPurge = ({ change }: CatalogCommand): boolean => change.streamPurged != null
  let removed: Removed[] = []

  await applyNew(catalog, state, signal, {
    before (command) {
      if (isPurge(command)) {
        removed = steps.flatMap(({ planned }) => removedIn(state, planned.stream) ?? [])
      }
    },
    applied (command) {
      if (!isPurge(command)) {
        return
      }
      // This state keeps the permissions, so that later revocations reach them as they reach those of a removed stream.
      for (const one of removed.filter(({ named }) => !byId.has(named.stream))) {
        last.set(one.named.stream, one)
        rules.lists.set(one.named.stream, one.lists)
        one.rules.forEach(([key, rule]) => rules.rules.set(key, rule))
      }
    }
  })

  // Like a write, a lock is lost if it came after the backup. A lock that had begun by then is completed.
  const locked = new Set(steps.filter(({ plan }) => plan.cut.isLocked).map(({ planned }) => planned.partOf))

  return new Map([...last].map(([stream, { named: { isLockOrdered, ...named } }]) => [
    stream,
    entryOf(state, locked.has(named.name) ? { ...named, isLockOrdered } : named)
  ]))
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
