/** Reads what a backup contains besides the streams: permissions, groups and pipelines. */
import { logOf, readHistory, stateOf } from '../actors/groups/group-log.js'
import { ClosedError } from '../base/errors.js'
import { systemClock } from '../base/clock.js'
import { isGroupStreamName, sourceOfGroupStream, targetOfPipelineStream, toBase64 } from '../chain/index.js'
import { access } from '../cluster/state/access.js'
import { foundCatalog, partOf } from '../cluster/state/catalog-state.js'
import { encodeGroupBlock } from '../groups/codec.js'
import { snapshotOf } from '../groups/snapshot.js'
import { readOffsets } from '../kafka/groups/offsets.js'
import { applyNew, isGone } from './catalog-replay.js'
import type { GrantedRight } from '../access/rules.js'
import type { StreamId } from '../chain/index.js'
import type { Client } from '../client/index.js'
import type { CatalogState } from '../cluster/state/catalog-state.js'
import type { NamedStream } from '../cluster/state/streams.js'
import type { BackedUpGroup, BackedUpKafkaGroup, BackedUpPermission, BackedUpPipeline, Manifest } from './manifest.js'

/** The permissions that a cluster has or had. */
export interface KnownPermissions {
  /** {@link permissionKey} of each grant, even if it was revoked since */
  readonly granted: ReadonlySet<string>
  /** present members of each group of keys, sorted; none if it was deleted */
  readonly keyGroups: ReadonlyMap<string, readonly string[]>
}

export function permissionKey (
  { subject, right, streams }: Pick<BackedUpPermission, 'subject' | 'right' | 'streams'>
): string {
  return `${subject} ${right} ${streams}`
}

/** Reads all permissions that were ever granted in a cluster. */
export async function readPermissions (
  client: Client,
  cluster: StreamId,
  signal: AbortSignal
): Promise<KnownPermissions> {
  const catalog = await client.openStream(cluster, { signal })
  const state = foundCatalog(catalog.genesis!)
  const granted = new Set(
    Array.from(
      partOf(state, access).rules.values(),
      ({ subject, right, pattern }) => permissionKey({ subject, right, streams: pattern })
    )
  )
  const names = new Set<string>()
  await applyNew(catalog, state, signal, ({ change: { granted: grant, keyGroup } }) => {
    for (const right of grant?.rights ?? []) {
      granted.add(permissionKey({ subject: grant!.subject, right: right as GrantedRight, streams: grant!.pattern }))
    }
    if (keyGroup != null) {
      names.add(keyGroup.name)
    }
  })
  const { groups } = partOf(state, access)

  return { granted, keyGroups: new Map(Array.from(names, name => [name, groups.get(name) ?? []])) }
}

/**
 * Returns the permissions, without those of the cluster's founding for everyone: they belong to this cluster, and
 * another one may be less open.
 */
export function permissionsIn (state: CatalogState): Pick<Manifest, 'permissions' | 'keyGroups'> {
  const { rules, groups } = partOf(state, access)

  return {
    permissions: [...rules.values()].filter(({ subject, height }) => subject !== '*' || height > 0).map((
      { subject, right, pattern, until, quota }
    ) => ({
      subject,
      right,
      streams: pattern,
      ...until == null ? {} : { until },
      ...quota == null ? {} : { quota }
    })),
    keyGroups: Object.fromEntries(groups)
  }
}

/** Returns the groups of Catenary's clients, with their whole state. */
export async function readGroups (
  client: Client,
  named: readonly NamedStream[],
  signal: AbortSignal
): Promise<BackedUpGroup[]> {
  const groups: BackedUpGroup[] = []
  for (const { stream, name } of named) {
    const source = sourceOfGroupStream(name)
    if (!isGroupStreamName(name) || source === '') {
      continue
    }
    await unlessGone(async () => {
      const log = logOf(await client.openStream(stream, { signal }))
      const state = stateOf(await readHistory(log, stream, signal), systemClock)
      const snapshot = snapshotOf(state)
      groups.push({
        name: name.slice(source.length + '/groups/'.length),
        stream: snapshot.settings.source,
        order: snapshot.settings.order,
        position: state.floor,
        state: toBase64(encodeGroupBlock({ commands: [{ type: 'snapshot', snapshot }], snapshotAt: 0 }))
      })
    })
  }

  return groups
}

/** Returns the positions of the groups of Kafka clients. */
export async function readKafkaGroups (
  client: Client,
  named: readonly NamedStream[],
  signal: AbortSignal
): Promise<BackedUpKafkaGroup[]> {
  const groups: BackedUpKafkaGroup[] = []
  for (const { stream, name } of named) {
    if (isGroupStreamName(name) && sourceOfGroupStream(name) === '') {
      for (const [group, offsets] of await readOffsets(await client.openStream(stream, { signal }), signal)) {
        groups.push({
          name: group,
          offsets: Array.from(offsets, ([stream, { offset, metadata }]) => ({
            stream,
            offset,
            ...metadata == null ? {} : { metadata }
          }))
        })
      }
    }
  }

  return groups
}

/** Returns how far each pipeline has processed its source. */
export async function readPipelines (
  client: Client,
  named: readonly NamedStream[],
  signal: AbortSignal
): Promise<BackedUpPipeline[]> {
  const pipelines: BackedUpPipeline[] = []
  for (const { name } of named) {
    const into = isGroupStreamName(name) ? undefined : targetOfPipelineStream(name)
    if (into != null) {
      await unlessGone(async () => {
        const target = await client.openStream(into, { signal })
        const pipeline = name.slice(into.length + '/pipelines/'.length)
        const { source, upTo } = await target.pipeline(pipeline).info({ signal })
        if (upTo > 0) { // copies of dead letters have no position
          pipelines.push({ name: pipeline, source, target: target.id, upTo })
        }
      })
    }
  }

  return pipelines
}

/** Leaves out what was removed since the catalog was read, or isn't completely created yet. */
async function unlessGone (work: () => Promise<void>): Promise<void> {
  await work().catch((err: unknown) => {
    if (!isGone(err) && !(err instanceof ClosedError)) {
      throw err
    }
  })
}
