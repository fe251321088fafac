import { InvalidArgumentError, StreamNotFoundError } from '../base/errors.js'
import { systemClock } from '../base/clock.js'
import { abortSignal, callback, listOf, Options, text, whole } from '../base/options.js'
import {
  BlockKind,
  bytesEqual,
  decodeGenesis,
  isPeerId,
  pipelineProducerId,
  pipelineProducerName,
  STREAM_NAME_BYTES_MAX,
  isInternalStreamName
} from '../chain/index.js'
import { clusterWithRights } from './check-rights.js'
import { blocksWithin, framesOfSegment, segmentsOf } from './backed-up-frames.js'
import { BackupFolder } from './backup-folder.js'
import { isGone } from './catalog-replay.js'
import { permissionKey, readPermissions } from './cluster-state.js'
import { copiesIn, HeightMap } from './height-map.js'
import { inParallel } from '../base/in-parallel.js'
import { Pace } from './pace.js'
import { restoreGroup, restoreKafkaGroups } from './restore-groups.js'
import type { OptionTable } from '../base/options.js'
import type { Height, StreamId } from '../chain/index.js'
import type { Client, Stream } from '../client/index.js'
import type { BackedUpStream, Manifest } from './manifest.js'
import type { RestoredStream } from './restore-groups.js'

const STREAMS_AT_ONCE = 4

export interface RestoreOptions {
  /** number of the run @default the newest one */
  readonly run?: number | undefined
  /** names of the streams to restore with their groups @default all, and all permissions */
  readonly streams?: readonly string[] | undefined
  /** text before the names of all restored streams, to restore them alongside existing ones @default none */
  readonly prefix?: string | undefined
  /** most bytes to write per second @default unlimited */
  readonly bytesPerSecond?: number | undefined
  readonly onProgress?: ((progress: RestoreProgress) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

export interface RestoreProgress {
  /** number of streams that are completely restored, and of all */
  readonly streams: number
  readonly of: number
  /** bytes of the backup that were read and written */
  readonly bytes: number
}

const RESTORE_OPTIONS = new Options(
  'restore',
  {
    run: whole(1),
    streams: listOf(text(STREAM_NAME_BYTES_MAX)),
    prefix: text(STREAM_NAME_BYTES_MAX),
    bytesPerSecond: whole(1),
    onProgress: callback<(progress: RestoreProgress) => void>(),
    signal: abortSignal
  } satisfies OptionTable<RestoreOptions>
)

export interface RestoreReport {
  readonly run: number
  readonly moment: Date
  readonly streams: number
  readonly groups: number
  /** number of restored permissions; 0 if only some streams were restored, or under other names */
  readonly permissions: number
  /** names of the streams that this run lacks, because they were unavailable; none if some streams were chosen */
  readonly missing: readonly string[]
  /**
   * pipelines between restored streams, which have to be started at `from` again: at the start they would write every
   * result a second time
   */
  readonly pipelines: ReadonlyArray<
    { readonly name: string, readonly source: string, readonly target: string, readonly from: Height }
  >
}

/**
 * Restores a backup into a cluster of any size: streams with their settings, groups at their positions, and
 * permissions. The blocks get new heights, times and tokens. An interrupted restore of the same run continues where it
 * stopped. Permissions that were granted in the cluster before stay as they are, even if they were revoked since.
 *
 * @throws {InvalidArgumentError} if a stream with the same name exists, before anything is written: also one that was
 *   restored from another run, or to which others have written since
 * @throws {InvalidBackupError} naming a damaged file; {@link NotAllowedError} unless the client's key has the right
 *   `operate`
 */
export async function restore (
  client: Client,
  directory: string,
  options: RestoreOptions = {}
): Promise<RestoreReport> {
  const { run, streams: names, prefix = '', bytesPerSecond, onProgress, signal = new AbortController().signal } =
    RESTORE_OPTIONS.of(options)
  const folder = await BackupFolder.open(directory)
  const manifest = await folder.manifest(run)
  const cluster = await clusterWithRights(client, ['operate'], 'restore a backup to', signal)
  const chosen = choose(manifest, names)
  const copier = copierOf(manifest)
  const targets = await findTargets(client, chosen, { prefix, copier }, signal)

  const pace = new Pace(bytesPerSecond)
  let [done, bytes] = [0, 0]
  const onRead = async (read: number): Promise<void> => {
    bytes += read
    onProgress?.({ streams: done, of: chosen.length, bytes })
    await pace.passed(read, signal)
  }
  const restored = new Map(
    await inParallel(chosen, STREAMS_AT_ONCE, async stream => {
      const target = await restoreStream(stream, targets.get(stream.id))
      done++
      onProgress?.({ streams: done, of: chosen.length, bytes })
      const { end } = await target.tail({ signal })
      const restored: RestoredStream = {
        stream: target,
        heights: new HeightMap(copiesIn(target, signal), end),
        originals: ranges => blocksWithin(folder, stream, ranges)
      }
      return [stream.id, restored] as const
    })
  )

  const groups = manifest.groups.filter(({ stream }) => restored.has(stream))
  for (const group of groups) {
    await restoreGroup(client, group, restored.get(group.stream)!, signal)
  }
  const kafkaGroups = manifest.kafkaGroups.filter(({ offsets }) => offsets.some(({ stream }) => restored.has(stream)))
  await restoreKafkaGroups(client, kafkaGroups, restored, signal)
  const permissions = names == null && prefix === '' ? await restorePermissions(client, cluster, manifest, signal) : 0
  // last, so that others write only to complete streams
  for (const stream of chosen) {
    await finish(client, stream, { target: restored.get(stream.id)!.stream, copier }, signal)
  }

  return {
    run: manifest.run,
    moment: new Date(manifest.moment),
    streams: chosen.length,
    groups: groups.length + kafkaGroups.length,
    permissions,
    missing: names == null ? manifest.missing ?? [] : [],
    pipelines: await pipelinesOf(manifest, restored)
  }

  async function restoreStream (stream: BackedUpStream, existing: Stream | undefined): Promise<Stream> {
    const { content = 'bytes', erasable = false, retention, ...settings } = stream.settings
    const target = existing ??
      await client.createStream(
        prefix + stream.name,
        {
          ...settings,
          content,
          erasable,
          ...retention == null ? {} : { retention },
          writers: [],
          readers: [],
          admins: []
        },
        { signal }
      )
    const { locked: isComplete } = await target.info({ signal })
    if (isComplete) {
      return target
    }
    const writer = await target.copyWriter(copier, stream.id, { signal })
    try {
      if (writer.next === 0 && (await target.tail({ signal })).token != null) {
        throw new InvalidArgumentError(
          `${target.name} was restored before, and so many clients have written to it since that it isn't known how far. Remove it, or restore under another name with a prefix`
        )
      }
      const files = await folder.segments(stream.id)
      for (const segment of await segmentsOf(folder, stream)) {
        if (segment.end <= writer.next) {
          continue
        }
        for await (const frame of framesOfSegment(files, segment, stream)) {
          if (frame.kind === BlockKind.data && frame.end > writer.next) {
            for (const cursor = frame.cursor(); cursor.next();) {
              const { height } = cursor
              if (
                height >= writer.next && !cursor.isErased &&
                !stream.erased.some(([from, to]) => from <= height && height < to)
              ) {
                await writer.write(cursor.data, height, signal)
              }
            }
            await onRead(frame.length)
          }
        }
      }
      await writer.flush(signal)
    } finally {
      writer.close()
    }

    return target
  }
}

/** Returns the name of the producer of restored blocks, as if it were a pipeline's. Each run has its own. */
function copierOf ({ moment }: Manifest): string {
  return `restore-${Date.parse(moment).toString(36)}`
}

function choose ({ streams, run }: Manifest, names: readonly string[] | undefined): readonly BackedUpStream[] {
  const missing = names?.find(name => !streams.some(stream => stream.name === name))
  if (missing != null) {
    throw new InvalidArgumentError(`run ${run} of the backup has no stream ${missing}`)
  }

  return streams.filter(({ name }) => names?.includes(name) ?? !isInternalStreamName(name))
}

/**
 * Returns the streams that an interrupted restore of the same run has created. @throws {InvalidArgumentError} if other
 * streams have the names, or others have written to these
 */
async function findTargets (
  client: Client,
  streams: readonly BackedUpStream[],
  { prefix, copier }: { readonly prefix: string, readonly copier: string },
  signal: AbortSignal
): Promise<ReadonlyMap<StreamId, Stream>> {
  const targets = new Map<StreamId, Stream>()
  const taken: string[] = []
  await inParallel(streams, STREAMS_AT_ONCE, async ({ id, name }) => {
    const found = await client.openStream(prefix + name, { signal }).catch((err: unknown) => {
      if (err instanceof StreamNotFoundError) {
        return undefined
      }
      throw err
    })
    if (found == null) {
      return
    }
    const state = found.id === id
      ? 'foreign'
      : await stateOf(found, pipelineProducerId(pipelineProducerName(copier, id)), signal)
    if (state === 'restored') {
      targets.set(id, found)
    } else {
      taken.push(state === 'used' ? `${found.name} (restored before, and written to by others since)` : found.name)
    }
  })
  if (taken.length > 0) {
    throw new InvalidArgumentError(
      `${taken.slice(0, 5).join(', ')}${taken.length > 5 ? ` and ${taken.length - 5} others` : ''} exist${
        taken.length === 1 ? 's' : ''
      } already, and nothing was restored. Remove the existing streams, or restore under other names with a prefix`
    )
  }

  return targets
}

/**
 * Returns `restored` if the stream only has copies by this producer, or is as empty as a restore creates it; `used` if
 * others have written to it after the copies.
 */
async function stateOf (
  target: Stream,
  copier: Uint8Array,
  signal: AbortSignal
): Promise<'restored' | 'used' | 'foreign'> {
  const isCopyAt = async (from: Height): Promise<boolean | undefined> => {
    // frames, because blocks whose data was erased count, too
    for await (const { frames } of target.frames({ from, fresh: true, signal })) {
      const frame = frames.find(({ kind, end }) => kind === BlockKind.data && end > from)
      if (frame != null) {
        return bytesEqual(frame.producer, copier)
      }
    }
    return undefined
  }
  const { segments } = await target.info({ signal })
  const first = segments[0]!.baseHeight
  const isCopy = await isCopyAt(first)
  if (isCopy == null) {
    // other streams have an admin at first: the key that creates them
    const isCreatedByRestore = target.genesis != null &&
      decodeGenesis(target.genesis).descriptor.settings.admins.length === 0
    return first === 0 && isCreatedByRestore ? 'restored' : 'foreign'
  }
  if (!isCopy) {
    return 'foreign'
  }
  const { height } = await target.tail({ signal })

  return height == null || await isCopyAt(height) !== false ? 'restored' : 'used'
}

/** Sets the stream's own permissions unless it has some already, and locks it if it was locked. */
async function finish (
  client: Client,
  { id, settings, isLocked }: BackedUpStream,
  { target, copier }: { readonly target: Stream, readonly copier: string },
  signal: AbortSignal
): Promise<void> {
  const { writers, readers, admins } = settings
  const now = target.settings
  if (
    [...now.writers, ...now.readers, ...now.admins].length === 0 && [...writers, ...readers, ...admins].length > 0
  ) {
    await target.alter({ writers, readers, admins }, { signal })
  }
  if (isLocked) {
    await target.lock({ signal })
  }
  // if the original is in the same cluster, its erasures apply to the copies, too
  if (!await exists(client, id, signal)) {
    await target.pipeline(copier).delete({ signal }).catch((err: unknown) => {
      if (!isGone(err)) {
        throw err
      }
    })
  }
}

async function exists (client: Client, stream: StreamId, signal: AbortSignal): Promise<boolean> {
  return await client.openStream(stream, { signal }).then(() => true, (err: unknown) => {
    if (isGone(err)) {
      return false
    }
    throw err
  })
}

/**
 * Restores groups of keys and grants that this cluster never had. Returns the number of grants. A group of keys with
 * other members than in the backup gets no grants.
 */
async function restorePermissions (
  client: Client,
  cluster: StreamId,
  { permissions, keyGroups }: Manifest,
  signal: AbortSignal
): Promise<number> {
  const known = await readPermissions(client, cluster, signal)
  const others = new Set<string>()
  for (const [name, peers] of Object.entries(keyGroups)) {
    if (!known.keyGroups.has(name)) {
      await client.access.group({ name, peers: peers.filter(isPeerId), signal })
    } else if (known.keyGroups.get(name)!.join() !== peers.join()) {
      others.add(name)
    }
  }
  const missing = permissions.filter(permission =>
    (permission.until == null || permission.until > systemClock.nowMicros()) && !others.has(permission.subject) &&
    !known.granted.has(permissionKey(permission))
  )
  for (const { subject, right, streams, until, quota } of missing) {
    await client.access.grant({ subject, rights: [right], streams, until, quota, signal })
  }

  return missing.length
}

async function pipelinesOf (
  { pipelines }: Manifest,
  restored: ReadonlyMap<StreamId, RestoredStream>
): Promise<RestoreReport['pipelines']> {
  const found = []
  for (const { name, source: from, target: into, upTo } of pipelines) {
    const [source, target] = [restored.get(from), restored.get(into)]
    if (source != null && target != null) {
      found.push({
        name,
        source: source.stream.name,
        target: target.stream.name,
        from: await source.heights.translate(upTo)
      })
    }
  }

  return found
}
