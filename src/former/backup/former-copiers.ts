/**
 * Finds the pipelines, writers of dead letters and groups that have copied records under 0.4.0. Its catalog doesn't
 * list them, so an erasure after the migration would otherwise be done while their copies remain.
 */
import { InvalidArgumentError } from '../../base/errors.js'
import {
  BlockKind,
  decodeGenesis,
  fromBase64,
  groupOfStream,
  kindOf,
  parentOf,
  pipelineOfStream,
  pipelineProducerId,
  pipelineProducerName,
  streamIdOf,
  toHex
} from '../../chain/index.js'
import { foundCatalog, partOf } from '../../cluster/state/catalog-state.js'
import { namedPartitionsOf } from '../../cluster/state/partitions.js'
import { streams } from '../../cluster/state/streams.js'
import { framesOfStream } from '../../features/backup/sources/backed-up-frames.js'
import { replayCatalog } from '../../features/backup/sources/catalog-replay.js'
import { decodePipelineCheckpoint } from '../../features/pipelines/client/checkpoint.js'
import { producerNameInSeries } from '../../features/pipelines/client/derived.js'
import { DEAD_LETTERS_RUN } from '../../features/pipelines/client/own-stream.js'
import { targetsIn } from '../chain/former-group-block.js'
import type { Frame, StreamId } from '../../chain/index.js'
import type { CopierAdded } from '../../chain/pb/catalog.pb.js'
import type { Streams } from '../../cluster/state/streams.js'
import type { BackupFolder } from '../../features/backup/folder/backup-folder.js'
import type { BackedUpStream } from '../../features/backup/folder/manifest.js'

export interface FormerCopiers {
  readonly copiers: readonly CopierAdded[]
  /** the names of the streams with results of a pipeline whose source is purged, or can no longer be found */
  readonly untraced: readonly string[]
}

/** A stream that the catalog has named at some time. */
interface EverNamed {
  readonly name: string
  /** the source of a group's stream, or the target of a pipeline's stream */
  readonly parent: StreamId | undefined
}

interface Backup {
  readonly folder: BackupFolder
  /** each stream as the newest run with that stream has it */
  readonly newest: ReadonlyMap<StreamId, BackedUpStream>
  readonly everNamed: ReadonlyMap<StreamId, EverNamed>
  /** the streams at the end of the catalog */
  readonly present: Streams
  readonly signal: AbortSignal
}

/** @throws {InvalidBackupError} naming a damaged file */
export async function findFormerCopiers (folder: BackupFolder, signal: AbortSignal): Promise<FormerCopiers> {
  const backup = await readBackup(folder, signal)
  const { everNamed, present: { byId } } = backup
  const found: CopierAdded[] = []
  const untraced = new Set<StreamId>()
  for (const [own, { name, parent }] of everNamed) {
    if (parent == null || !byId.has(parent)) {
      continue
    }
    if (kindOf(name).name === 'group') {
      const targets = await targetsOfGroup(own, backup)
      found.push(...targets.map((target): CopierAdded => (
        { source: parent, target, name: groupOfStream(name), kind: 'transactions' }
      )))
    } else if (kindOf(name).name === 'pipeline') {
      const pipeline = { target: parent, name: pipelineOfStream(name) }
      const copiers = await fromCheckpoints(own, pipeline, backup) ?? await fromResults(pipeline, backup)
      found.push(...copiers ?? [])
      // A source that the catalog has never named belongs to another cluster.
      if (copiers?.some(({ source }) => everNamed.has(source) && !byId.has(source)) ?? true) {
        untraced.add(parent)
      }
    }
  }

  return {
    copiers: found.filter(({ source, target }) => byId.has(source) && byId.has(target)),
    untraced: [...untraced].map(stream => everNamed.get(stream)!.name).sort()
  }
}

async function readBackup (folder: BackupFolder, signal: AbortSignal): Promise<Backup> {
  const manifests = await folder.manifests()
  const { catalog } = manifests.at(-1)!
  const state = foundCatalog(fromBase64(catalog.genesis))
  const present = partOf(state, streams)
  const everNamed = new Map<StreamId, EverNamed>()
  await replayCatalog(folder, catalog, state, signal, {
    applied ({ change: { streamsNamed, streamReturned } }) {
      const geneses = streamReturned == null ? streamsNamed?.geneses ?? [] : [streamReturned.genesis]
      for (const genesis of geneses) {
        const { name } = decodeGenesis(genesis).descriptor.settings
        everNamed.set(streamIdOf(genesis), { name, parent: present.byName.get(parentOf(name) ?? '')?.stream })
      }
    }
  })
  const newest = new Map(manifests.flatMap(run => run.streams.map(stream => [stream.id, stream] as const)))

  return { folder, newest, everNamed, present, signal }
}

async function targetsOfGroup (own: StreamId, backup: Backup): Promise<StreamId[]> {
  const targets = new Set<StreamId>()
  for await (const frame of dataFramesOf(own, backup)) {
    frame.data().flatMap(targetsIn).forEach(target => targets.add(target))
  }

  return [...targets]
}

type Pipeline = Pick<CopierAdded, 'target' | 'name'>

/** Returns undefined if the backup has no checkpoint of the pipeline, which is usual if it was deleted. */
async function fromCheckpoints (own: StreamId, pipeline: Pipeline, backup: Backup): Promise<CopierAdded[] | undefined> {
  const bySource = new Map<StreamId, CopierAdded>()
  for await (const frame of dataFramesOf(own, backup)) {
    for (const { source, run } of frame.data().flatMap(checkpointsIn)) {
      bySource.set(source, { ...pipeline, source, kind: run === DEAD_LETTERS_RUN ? 'deadLetters' : 'pipeline' })
    }
  }

  return bySource.size === 0 ? undefined : [...bySource.values()]
}

/** Any client that may append to a pipeline's stream can have written other data there. */
function checkpointsIn (data: Uint8Array): Array<ReturnType<typeof decodePipelineCheckpoint>> {
  try {
    return [decodePipelineCheckpoint(data)]
  } catch (err) {
    if (err instanceof InvalidArgumentError) {
      return []
    }
    throw err
  }
}

/**
 * Finds a pipeline's sources by the producers of its results, whose ids are hashes of its name and its source. Returns
 * undefined if it finds none, although the target may have had results that the backup doesn't show.
 */
async function fromResults (pipeline: Pipeline, backup: Backup): Promise<CopierAdded[] | undefined> {
  const { everNamed, newest, present } = backup
  const candidates = new Map<string, CopierAdded>()
  for (const source of everNamed.keys()) {
    const first = pipelineProducerName(pipeline.name, source)
    candidates.set(toHex(pipelineProducerId(first)), { ...pipeline, source, kind: 'pipeline' })
    // Only a writer of dead letters has a second producer.
    const second = producerNameInSeries(first, 1)
    candidates.set(toHex(pipelineProducerId(second)), { ...pipeline, source, kind: 'deadLetters' })
  }
  const target = present.byId.get(pipeline.target)!
  const partitions = target.genesis.partitionOf == null ? namedPartitionsOf(present, target) : [target.stream]
  const found = new Set<CopierAdded>()
  for (const partition of partitions) {
    for await (const { producer } of dataFramesOf(partition, backup)) {
      const copier = candidates.get(toHex(producer))
      if (copier != null) {
        found.add(copier)
      }
    }
  }

  return found.size > 0 || partitions.every(stream => isWhole(newest.get(stream))) ? [...found] : undefined
}

/** Returns true if a backed-up stream has all records that it has ever had. */
function isWhole (stream: BackedUpStream | undefined): boolean {
  return stream?.from === 0 && stream.holes == null && stream.recoveries == null
}

async function* dataFramesOf (
  id: StreamId,
  { folder, newest, signal }: Backup
): AsyncGenerator<Frame, void, undefined> {
  const stream = newest.get(id)
  if (stream == null) {
    return
  }
  for await (const frame of framesOfStream(folder, stream)) {
    signal.throwIfAborted()
    if (frame.kind === BlockKind.data) {
      yield frame
    }
  }
}
