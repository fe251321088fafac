import { isInternalStreamName } from '../chain/index.js'
import { systemClock } from '../base/clock.js'
import { abortSignal, callback, Options, whole } from '../base/options.js'
import { clusterAsOperator } from './as-operator.js'
import { access } from '../cluster/state/access.js'
import { partOf } from '../cluster/state/catalog-state.js'
import { erasures } from '../cluster/state/erasures.js'
import { without } from '../groups/heights.js'
import { BackupFolder } from './backup-folder.js'
import {
  isGone,
  namedStreams,
  permissionsIn,
  readCatalog,
  readGroups,
  readKafkaGroups,
  readPipelines,
  wasRemoved
} from './cluster-state.js'
import { copyStream, cutStream } from './copy-stream.js'
import { eraseInFiles } from './erase-files.js'
import { inParallel } from './in-parallel.js'
import { BACKUP_VERSION } from './manifest.js'
import { Pace } from './pace.js'
import type { OptionTable } from '../base/options.js'
import type { StreamId } from '../chain/index.js'
import type { Client } from '../client/index.js'
import type { BackedUpStream, Manifest } from './manifest.js'
import type { StreamCut } from './copy-stream.js'

/** small requests, which mostly wait for signatures */
const CUTS_AT_ONCE = 32
const COPIES_AT_ONCE = 4
const RATE_DEFAULT = 16 * 1024 * 1024
const KEPT_DEFAULT = 30

export interface BackupProgress {
  /** number of streams that are completely copied, and of all */
  readonly streams: number
  readonly of: number
  /** bytes read from the cluster */
  readonly bytes: number
}

export interface BackupOptions {
  /** most bytes to read per second, so that a backup doesn't slow down other clients @default 16 MiB */
  readonly bytesPerSecond?: number | undefined
  /** number of runs that can be restored; older ones are deleted @default 30 */
  readonly keep?: number | undefined
  readonly onProgress?: ((progress: BackupProgress) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

const BACKUP_OPTIONS = new Options(
  'backup',
  {
    bytesPerSecond: whole(1).or(RATE_DEFAULT),
    keep: whole(1).or(KEPT_DEFAULT),
    onProgress: callback<(progress: BackupProgress) => void>(),
    signal: abortSignal
  } satisfies OptionTable<BackupOptions>
)

export interface BackupReport {
  /** number of the run, by which `restore` finds it */
  readonly run: number
  /** everything that was acknowledged before this time is included */
  readonly moment: Date
  readonly streams: number
  readonly groups: number
  /** bytes read from the cluster: only what changed since the last run */
  readonly bytes: number
  /** names of streams that were removed during the backup, and are missing in it */
  readonly removed: readonly string[]
}

/**
 * Backs up all streams, groups and permissions of a running cluster to a directory. The first run copies everything,
 * later runs only what has changed. An interrupted backup continues where it stopped.
 *
 * @throws {NotAllowedError} unless the client's key has the right `operate`
 * @throws {InvalidArgumentError} if the directory contains anything else, or another process writes to it
 * @throws {StorageError} {@link InvalidBackupError} naming the file and what to do
 */
export async function backup (client: Client, directory: string, options: BackupOptions = {}): Promise<BackupReport> {
  const { bytesPerSecond, keep, onProgress, signal = new AbortController().signal } = BACKUP_OPTIONS.of(options)
  const cluster = await clusterAsOperator(client, 'back up', signal)
  const folder = await BackupFolder.claim(directory, cluster)
  const unlock = await folder.lock()
  try {
    const last = (await folder.runs()).at(-1)
    const before = last == null ? undefined : await folder.manifest(last)
    const known = new Map(before?.streams.map(stream => [stream.id, stream]))
    const moment = new Date(systemClock.nowMicros() / 1000)

    // groups before streams, so that the streams contain all blocks that groups have processed
    const state = await readCatalog(client, folder, signal)
    const named = namedStreams(state)
    const groups = await readGroups(client, named, signal)
    const kafkaGroups = await readKafkaGroups(client, named, signal)
    const pipelines = await readPipelines(client, named, signal)

    const removed: string[] = []
    /** Leaves out a stream that is removed during the backup. */
    const unlessRemoved = async <T>(name: string, id: StreamId, work: () => Promise<T>): Promise<T[]> => {
      try {
        return [await work()]
      } catch (err) {
        if (!isGone(err) || !await wasRemoved(client, state, id, signal)) {
          throw err
        }
        removed.push(name)
        return []
      }
    }
    const cuts = (await inParallel(
      named.filter(({ name }) => !isInternalStreamName(name)),
      CUTS_AT_ONCE,
      async ({ name, stream }) =>
        await unlessRemoved(
          name,
          stream,
          async () => await cutStream(await client.openStream(stream, { signal }), known.get(stream), signal)
        )
    )).flat()

    let [copied, bytes] = [0, 0]
    const report = (): void => {
      onProgress?.({ streams: copied, of: cuts.length, bytes })
    }
    const context = {
      folder,
      pace: new Pace(bytesPerSecond),
      signal,
      onRead: (read: number) => {
        bytes += read
        report()
      }
    }
    const copy = async (cut: StreamCut): Promise<BackedUpStream> => {
      const stream = await copyStream(cut, known.get(cut.stream.id), context)
      // the nodes hide such data, but files of earlier runs may contain it
      const due = partOf(state, erasures).due.get(stream.id) ?? []
      const done = (known.get(stream.id)?.erased ?? []).map(([from, to]) => ({ from, to }))
      await eraseInFiles(folder, stream.id, without(due, done), 'report')
      copied++
      report()
      const { name, writers, readers, admins } = partOf(state, access).lists.get(stream.id)!
      return {
        name,
        ...stream,
        settings: { ...stream.settings, writers, readers, admins },
        erased: due.map(({ from, to }) => [from, to] as const)
      }
    }
    const streams = (await inParallel(
      cuts,
      COPIES_AT_ONCE,
      async cut => await unlessRemoved(cut.stream.name, cut.stream.id, async () => await copy(cut))
    )).flat()

    const ids = new Set<StreamId>(streams.map(({ id }) => id))
    const manifest: Manifest = {
      version: BACKUP_VERSION,
      run: (last ?? 0) + 1,
      cluster,
      moment: moment.toISOString(),
      finished: new Date(systemClock.nowMicros() / 1000).toISOString(),
      streams,
      groups: groups.filter(({ stream }) => ids.has(stream)),
      kafkaGroups,
      pipelines,
      ...permissionsIn(state)
    }
    await folder.writeManifest(manifest)
    await folder.prune(keep)

    return {
      run: manifest.run,
      moment,
      streams: streams.length,
      groups: manifest.groups.length + kafkaGroups.length,
      bytes,
      removed
    }
  } finally {
    await unlock()
  }
}
