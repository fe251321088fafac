/**
 * Some rules of the catalog have changed since 0.4.0, so a command that 0.4.0 has applied can be void today. A restore
 * must not lose a stream, a permission or an erasure that way. So it compares its replay with the state that 0.4.0 has
 * saved in the backup.
 */
import { InvalidBackupError } from '../../base/errors.js'
import { listFew } from '../../base/list-few.js'
import { ALL_HEIGHTS, without } from '../../chain/heights.js'
import { decodeGenesis, hashToId, streamIdOf, toHex } from '../../chain/index.js'
import { AccessPart, CatalogSnapshot, RecoveriesPart, StreamsPart } from '../../chain/pb/catalog.pb.js'
import { decodeRuns } from '../../chain/run-codec.js'
import { encodeState, partOf } from '../../cluster/state/catalog-state.js'
import { erasures, isPending } from '../../cluster/state/erasures.js'
import { replayCatalog } from '../../features/backup/sources/catalog-replay.js'
import { FormerErasuresPart } from '../chain/former.pb.js'
import { isFoundedByFormer } from '../cluster/former-catalog.js'
import type { StreamId } from '../../chain/index.js'
import type { CatalogState } from '../../cluster/state/catalog-state.js'
import type { BackupFolder } from '../../features/backup/folder/backup-folder.js'
import type { Manifest } from '../../features/backup/folder/manifest.js'

/** the parts of a snapshot whose bytes haven't changed, and what they contain */
const UNCHANGED_PARTS = {
  users: 'the passwords and quotas of users',
  recoveryKeys: 'the recovery keys',
  'key-names': 'the names of keys',
  'kafka-defaults': 'the defaults of topics',
  'kafka-groups': "the configs of Kafka's groups"
}

/**
 * Replays the catalog of a run of 0.4.0 into `state`, which must be at the catalog's genesis.
 *
 * @throws {InvalidBackupError} naming what the replay lacks, or if an earlier version has created the cluster
 */
export async function replayFormerCatalog (
  folder: BackupFolder,
  { run, catalog }: Manifest,
  state: CatalogState,
  signal: AbortSignal
): Promise<void> {
  if (!isFoundedByFormer(state.genesis)) {
    throw new InvalidBackupError(
      `${folder.path} can't be restored, because a version before 0.4.0 has created its cluster. Its records can still be read with catenary read STREAM --archive BACKUP`
    )
  }
  const differences: string[] = []
  const saved = await savedSnapshot(folder)
  // The newest run has saved the state. An older run's catalog is the beginning of the one that a restore checks.
  if (saved != null && catalog.end < saved.end && saved.end <= (await folder.manifest()).catalog.end) {
    return await replayCatalog(folder, catalog, state, signal)
  }
  if (saved != null && saved.end <= catalog.end) {
    await replayCatalog(folder, catalog, state, signal, { until: saved.end })
    differences.push(...differencesOf(saved, state))
  }
  // No saved state tells whether 0.4.0 has applied these commands.
  await replayCatalog(folder, catalog, state, signal, {
    voided (height, reason, command) {
      if (command?.former?.backupCompleted == null) {
        differences.push(`the command at height ${height} of the catalog (${reason.message})`)
      }
    }
  })
  if (differences.length > 0) {
    throw new InvalidBackupError(
      `Run ${run} can't be restored whole, because this version can't reproduce ${
        listFew(differences)
      }. Keep the nodes of 0.4.0 and this backup. If you no longer need what is named, remove it with 0.4.0, and back up again`
    )
  }
}

/** Returns undefined if the backup has no usable state, for example because its last run was interrupted. */
async function savedSnapshot (folder: BackupFolder): Promise<CatalogSnapshot | undefined> {
  const bytes = await folder.catalog()
  try {
    const snapshot = bytes && CatalogSnapshot.decode(bytes)
    return snapshot != null && streamIdOf(snapshot.genesis) === folder.cluster ? snapshot : undefined
  } catch {
    return undefined
  }
}

/** Describes each thing that differs between a state of 0.4.0 and the replay up to the same height. */
export function differencesOf (saved: CatalogSnapshot, replayed: CatalogState): string[] {
  const before = factsOf(saved)
  const after = factsOf(CatalogSnapshot.decode(encodeState(replayed)))
  const differing = [...new Set([...before.keys(), ...after.keys()])]
    .filter(what => before.get(what) !== after.get(what))

  return [...differing, ...differingErasures(saved, replayed)]
}

/** Returns the value of everything that a migration has to keep, other than erasures, by its description. */
function factsOf (snapshot: CatalogSnapshot): Map<string, string> {
  const facts = new Map<string, string>()
  const add = (what: string, ...values: unknown[]): void => {
    facts.set(what, (facts.get(what) ?? '') + JSON.stringify(values))
  }
  const { rules, acls = [], groups, lists } = AccessPart.decode(partIn(snapshot, 'access'))
  const ownLists = new Map<StreamId, unknown>(lists.map(({ streamId, ...own }) => [hashToId(streamId), own]))
  const { streams } = StreamsPart.decode(partIn(snapshot, 'streams'))
  for (const { genesis, purgeAt, kafkaConfigs, kafkaStart, isLockOrdered } of streams) {
    const stream = streamIdOf(genesis)
    const { name } = decodeGenesis(genesis).descriptor.settings
    add(`the stream ${name} (${stream})`, purgeAt, kafkaConfigs, kafkaStart, isLockOrdered, ownLists.get(stream))
  }
  for (const { all } of RecoveriesPart.decode(partIn(snapshot, 'recoveries')).streams) {
    all.forEach(({ id }) => add(`the recovery ${id}`))
  }
  for (const { subject, user, right, pattern, until, quota, byList } of rules) {
    add(`the grant of ${right} on ${pattern} to ${user ?? subject}`, until, quota, toHex(byList))
  }
  for (const acl of acls.flatMap(added => added.acls)) {
    add(`an ACL of ${acl.user} on ${acl.pattern}`, acl)
  }
  for (const { name, peers } of groups) {
    add(`the key group ${name}`, peers)
  }
  for (const [name, what] of Object.entries(UNCHANGED_PARTS)) {
    add(what, toHex(partIn(snapshot, name)))
  }

  return facts
}

function differingErasures (saved: CatalogSnapshot, replayed: CatalogState): string[] {
  const { erasures: requests, merged } = FormerErasuresPart.decode(partIn(saved, 'erasures'))
  const { all, heights } = partOf(replayed, erasures)
  const erased = new Map<StreamId, ReturnType<typeof heights.runsIn>>()
  const isErased = (stream: StreamId, runs: Uint8Array): boolean => {
    erased.set(stream, erased.get(stream) ?? heights.runsIn(stream, ALL_HEIGHTS))
    return without(decodeRuns(runs), erased.get(stream)!).length === 0
  }
  const differing = requests.filter(({ height, streamId, runs, due, canceled }) => {
    const request = all.get(height)
    if (due != null) {
      return !isErased(hashToId(streamId), runs)
    }
    if (canceled != null) {
      return request != null && request.canceled == null
    }
    return request == null || !isPending(request)
  })

  return [
    ...differing.map(({ height }) => `the erasure ${height}`),
    ...merged.filter(({ stream, runs }) => !isErased(stream, runs)).map(({ stream }) => `older erasures of ${stream}`)
  ]
}

function partIn ({ parts }: CatalogSnapshot, name: string): Uint8Array {
  return parts.find(part => part.name === name)?.state ?? new Uint8Array(0)
}
