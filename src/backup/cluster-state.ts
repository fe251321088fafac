/** Reads what a backup contains besides the streams: permissions, groups and pipelines. */
import { logOf, readHistory, stateOf } from '../actors/groups/group-log.js'
import {
  ClosedError,
  InvalidDescriptorError,
  StreamNotFoundError,
  StreamRemovedError,
  StreamUnavailableError
} from '../base/errors.js'
import { systemClock } from '../base/clock.js'
import { isGroupStreamName, sourceOfGroupStream, targetOfPipelineStream, toBase64 } from '../chain/index.js'
import { commandOf } from '../cluster/catalog-store.js'
import { access } from '../cluster/state/access.js'
import { applyBlock, decodeState, encodeState, foundCatalog, partOf } from '../cluster/state/catalog-state.js'
import { erasures } from '../cluster/state/erasures.js'
import { streams } from '../cluster/state/streams.js'
import { encodeGroupBlock } from '../groups/codec.js'
import { without } from '../chain/heights.js'
import { snapshotOf } from '../groups/snapshot.js'
import { readOffsets } from '../kafka/groups/offsets.js'
import { verifySignature } from '../transport/signatures.js'
import { eraseInFiles } from './erase-files.js'
import { lostBlocks } from './lost-blocks.js'
import type { GrantedRight } from '../access/rules.js'
import type { CatalogCommand, StreamId } from '../chain/index.js'
import type { Client, Stream } from '../client/index.js'
import type { CatalogState } from '../cluster/state/catalog-state.js'
import type { NamedStream } from '../cluster/state/streams.js'
import type { BackupFolder } from './backup-folder.js'
import type { BackedUpGroup, BackedUpKafkaGroup, BackedUpPermission, BackedUpPipeline, Manifest } from './manifest.js'

/**
 * Returns the catalog's present state. Reads only the commands after the last run, and saves the result for the next
 * one. Before that, destroys erased data in the files of streams that no longer exist, which earlier runs still use.
 *
 * @throws {NotAllowedError} naming the right `observe`
 * @throws {InvalidBackupError} if the catalog is shorter than at the last run
 */
export async function readCatalog (client: Client, folder: BackupFolder, signal: AbortSignal): Promise<CatalogState> {
  const catalog = await client.openStream(folder.cluster, { signal })
  const saved = await folder.catalog()
  const state = (saved == null ? undefined : savedState(saved, folder.cluster)) ?? foundCatalog(catalog.genesis!)
  const end = Math.max(await catalog.witnessedEnd(signal), (await catalog.tail({ signal })).end)
  if (end < state.end) {
    throw lostBlocks('the catalog', `it ends at height ${end}, and the backup at ${state.end}`)
  }
  // kept separately from the state, which forgets the erasures of a stream when it is purged
  const due = new Map(partOf(state, erasures).due)
  const done = new Map(withoutStream(due, state))
  await applyNew(catalog, state, signal, ({ change }) => {
    if (change.erasureRequested != null || change.erasuresDue != null) {
      partOf(state, erasures).due.forEach((runs, stream) => due.set(stream, runs))
    }
  })
  for (const [stream, runs] of withoutStream(due, state)) {
    await eraseInFiles(folder, stream, without(runs, done.get(stream) ?? []), 'delete')
  }
  await folder.writeCatalog(encodeState(state))

  return state
}

/** Returns the entries whose stream doesn't exist in a state. */
function withoutStream<T> (byStream: ReadonlyMap<StreamId, T>, state: CatalogState): Array<[StreamId, T]> {
  const present = new Set(namedStreams(state).map(({ stream }) => stream))

  return [...byStream].filter(([stream]) => !present.has(stream))
}

/**
 * Returns true if the catalog has removed a stream since this state. A node's error alone doesn't show that: a
 * malicious one could keep a stream out of the backup while the stream's own nodes are away.
 */
export async function wasRemoved (
  client: Client,
  since: CatalogState,
  stream: StreamId,
  signal: AbortSignal
): Promise<boolean> {
  const state = decodeState(encodeState(since))
  let isRemoved = false
  await applyNew(await client.openStream(state.cluster, { signal }), state, signal, () => {
    const named = partOf(state, streams).byId.get(stream)
    isRemoved ||= named == null || named.purgeAt != null
  })

  return isRemoved
}

/**
 * Applies the catalog's blocks after a state to it, and calls `onApplied` with each valid command.
 *
 * @throws {StreamUnavailableError} if a node ends the read before an end that a majority reports
 */
async function applyNew (
  catalog: Stream,
  state: CatalogState,
  signal: AbortSignal,
  onApplied?: (command: CatalogCommand) => void
): Promise<void> {
  const witnessed = await catalog.witnessedEnd(signal)
  let end = state.end
  for await (const batch of catalog.frames({ from: end, fresh: true, signal })) {
    for (const { height, timestamp, data } of batch.blocks()) {
      const read = await commandOf(data, state, verifySignature)
      const command = read instanceof InvalidDescriptorError ? undefined : read
      if (applyBlock(state, { height, timestamp, command }) == null && command != null) {
        onApplied?.(command)
      }
    }
    end = batch.to
  }
  if (end < witnessed) {
    throw new StreamUnavailableError(
      catalog.id,
      [],
      [`a node ended the catalog at height ${end}, but most of its shards have ${witnessed} blocks`]
    )
  }
}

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

/** Returns undefined for a state that can't be read: then the catalog is read from its beginning. */
function savedState (bytes: Uint8Array, cluster: StreamId): CatalogState | undefined {
  try {
    const state = decodeState(bytes)
    return state.cluster === cluster ? state : undefined
  } catch {
    return undefined
  }
}

/** Returns the streams that exist, without the catalog. */
export function namedStreams (state: CatalogState): NamedStream[] {
  return [...partOf(state, streams).byName.values()].filter(({ stream }) => stream !== state.cluster)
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

/** Returns true for the errors of a stream that was removed meanwhile. */
export function isGone (err: unknown): boolean {
  return err instanceof StreamRemovedError || err instanceof StreamNotFoundError
}
