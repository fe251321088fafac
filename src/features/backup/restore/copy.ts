/** Restores streams as copies under other names, with new ids, times and tokens. */
import { InvalidArgumentError, StreamNotFoundError } from '../../../base/errors.js'
import {
  BlockKind,
  bytesEqual,
  decodeGenesis,
  fromBase64,
  idWindowMsOf,
  kindOf,
  partitionCountOf,
  partitionName,
  pipelineProducerId,
  pipelineProducerName,
  wholeNameOf
} from '../../../chain/index.js'
import { isInAscending, joined } from '../../../chain/heights.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { streams } from '../../../cluster/state/streams.js'
import { groupBy } from '../../../base/group-by.js'
import { framesOfSegment, segmentsOf } from '../sources/backed-up-frames.js'
import { backedUpCatalog } from '../sources/backup-source.js'
import { currentCatalog, isGone } from '../sources/catalog-replay.js'
import { inParallel } from '../../../base/in-parallel.js'
import { generationIn, survivorsOf } from '../sources/backed-up-survivors.js'
import { PipelineHandle } from '../../pipelines/client/pipeline-handle.js'
import { openPipelineStream, producerOf, recordOrigin } from '../../pipelines/client/own-stream.js'
import { copiedRecord } from '../../../client/write/copied-record.js'
import { SequenceWriter } from '../../../client/write/sequence-writer.js'
import { Partitions } from '../../../client/partitions/partitions.js'
import { latestLists, requestedErasures } from './former-entries.js'
import type { StreamLists } from '../../../access/rules.js'
import type { Height, HeightRange, StreamId, Timestamp } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { Partition } from '../../../client/partition.js'
import type { NamedStream } from '../../../cluster/state/streams.js'
import type { BackedUpStream, Manifest } from '../folder/manifest.js'
import type { Found, Runs } from './runs.js'
import type { RestoreReport, Restoring } from './types.js'
import type { CoreStream } from '../../../client/core-stream.js'

const STREAMS_AT_ONCE = 4
const IN_FLIGHT_BYTES = 8 * 1024 * 1024

/**
 * Restores the chosen streams as copies. If an earlier call for the same run of the backup was interrupted, this call
 * continues where that one stopped.
 *
 * @param cluster - the client's cluster
 * @throws {InvalidArgumentError} before anything is written, if a stream with the name of a copy exists. That includes
 *   a copy from another run, and a copy to which other clients have written since
 */
export async function copyStreams (
  restoring: Restoring,
  prefix: string,
  cluster: StreamId
): Promise<Pick<RestoreReport, 'streams' | 'skipped' | 'moment'>> {
  const { client, runs, options, signal, onDone } = restoring
  const { streams: all, missing = [] } = runs.chosen
  const internal = options.streams?.find(name => kindOf(name).backup !== 'copy')
  if (internal != null) {
    throw new InvalidArgumentError(`${internal} is the state of a group or a pipeline, which can't be copied`)
  }
  const isCopied = (name: string): boolean => kindOf(name).backup === 'copy'
  const names = options.streams ?? all.filter(({ name, settings }) => isCopied(name) && settings.partition == null)
    .map(({ name }) => name)
  const wholes = await inParallel(
    [...new Set(names)],
    1,
    async name => await partitionsOf(runs, await runs.named(name))
  )
  const chosen = wholes.flat()
  const targets = await findTargets(client, chosen, prefix, signal)
  const state = cluster === runs.folder.cluster
    ? await currentCatalog(client, cluster, signal)
    : await backedUpCatalog(runs.folder, signal)
  const originals = await entriesInRuns(restoring, chosen)
  const ids = chosen.map(({ backedUp }) => backedUp.id)
  // The lists in a run may name keys whose permissions were revoked since.
  const lists = await latestLists(ids, restoring, cluster, state)
  const requested = await requestedErasures(ids, restoring, cluster, state)

  let done = 0
  const copies = (await inParallel(wholes, STREAMS_AT_ONCE, async partitions => {
    // The copy gets more partitions at the same points in its history as the original did, so that readers find each
    // key's records in order.
    const counts = [...new Set(partitions.map(({ backedUp }) => firstCountOf(backedUp)))]
    const whole = await targetOf(client, partitions[0]!, {
      prefix,
      partitions: counts[0]!,
      exists: targets.has(partitions[0]!.backedUp.id)
    }, signal)
    await client.recoverer.configureCopy(whole.id, originals.get(partitions[0]!.backedUp.id) ?? {}, signal)
    for (const count of counts.filter(count => count >= whole.parts.count)) {
      // `grow` is called even if the copy already has `count` partitions, because an interrupted restore may have added
      // the partitions without sealing the open segments of the older partitions.
      if (counts.length > 1 && count > counts[0]!) {
        await grow(whole, count, partitions, signal)
      }
      await inParallel(whole.parts.all, STREAMS_AT_ONCE, async target => {
        const found = partitions[target.settings.partition ?? 0]!
        const { kafkaStart } = originals.get(found.backedUp.id) ?? {}
        const erased = erasedOf(found.backedUp, requested.get(found.backedUp.id)!, kafkaStart)
        await copyBlocks(restoring, found, { target, count }, erased)
        if (count === counts.at(-1)) {
          onDone(++done, chosen.length)
        }
      })
    }
    return partitions.map((found, index) => ({ ...found, target: whole.parts.at(index) }))
  })).flat()
  // Permissions are set last, so that other clients can only write to complete streams.
  for (const { manifest, backedUp, target } of copies) {
    await finish(client, backedUp, { target, copier: copierOf(manifest), lists: lists.get(backedUp.id) }, signal)
  }

  return {
    moment: await runs.moment(chosen),
    streams: copies.map(({ target: { name, id, settings }, backedUp: { holes = [], settings: original } }) => ({
      name,
      stream: id,
      partOf: wholeNameOf(settings),
      recovery: undefined,
      ...original.requireSignatures === true ? { hasLostSignatures: true } : {},
      missing: holes.map(([from, to]) => ({ from, to }))
    })),
    skipped: (options.streams == null ? missing.filter(isCopied) : []).map(name => ({
      name,
      reason: `it was unavailable during run ${runs.chosen.run}. To copy it from an earlier run, pass --stream ${name}`
    }))
  }
}

/** Returns what the catalog had for each stream in the run from which that stream is copied. */
async function entriesInRuns ({ runs, signal }: Restoring, all: readonly Found[]): Promise<Map<StreamId, NamedStream>> {
  const entries = new Map<StreamId, NamedStream>()
  for (const [manifest, found] of groupBy(all, ({ manifest }) => manifest)) {
    const { byId } = partOf(await backedUpCatalog(runs.folder, signal, manifest), streams)
    for (const named of found.flatMap(({ backedUp }) => byId.get(backedUp.id) ?? [])) {
      entries.set(named.stream, named)
    }
  }

  return entries
}

/**
 * Returns the heights of a stream's erased blocks, which a copy leaves out. They include the blocks of erasures that
 * aren't due yet, because these erasures would never reach the copy.
 *
 * @param kafkaStart - the height below which Kafka's clients have deleted the records, which are left out too
 */
function erasedOf ({ erased }: BackedUpStream, requested: readonly HeightRange[], kafkaStart = 0): HeightRange[] {
  const deleted = kafkaStart === 0 ? [] : [{ from: 0, to: kafkaStart }]

  return joined(
    [...deleted, ...requested, ...erased.map(([from, to]) => ({ from, to }))].sort((a, b) => a.from - b.from)
  )
}

/**
 * Returns all partitions of a stream.
 *
 * @throws {InvalidArgumentError} if `first` isn't partition 0, or if a partition is in no run
 */
async function partitionsOf (runs: Runs, first: Found): Promise<Found[]> {
  const { name, settings } = first.backedUp
  if (settings.partition != null) {
    throw new InvalidArgumentError(`${name} is a partition: copy ${wholeNameOf({ name, ...settings })} instead`)
  }
  const isOwn = ({ genesis }: BackedUpStream): boolean =>
    decodeGenesis(fromBase64(genesis)).partitionOf === first.backedUp.id
  // The partitions that the run contains are counted too. If partitions were being added during the run, the settings
  // of partition 0 may not show the new number of partitions yet.
  const count = Math.max(
    partitionCountOf(settings),
    1 + first.manifest.streams.filter(({ settings }) => settings.partition != null).filter(isOwn).length
  )
  const partitions = [first]
  while (partitions.length < count) {
    const next = partitionName(name, partitions.length)
    const found = await runs.named(next)
    if (!isOwn(found.backedUp)) {
      throw new InvalidArgumentError(`No run of the backup has the partition ${next}, and nothing was restored`)
    }
    partitions.push(found)
  }

  return partitions
}

/** Returns the number of partitions that the stream had when this partition was created. */
function firstCountOf ({ genesis }: BackedUpStream): number {
  return partitionCountOf(decodeGenesis(fromBase64(genesis)).descriptor.settings)
}

/**
 * Adds partitions to a stream that is being restored under another name. `copyBlocks` records its progress in
 * checkpoints, as a pipeline does, and a stream with such checkpoints can't get more partitions. So the checkpoints are
 * deleted here, and `copyBlocks` writes them again.
 */
async function grow (
  whole: CoreStream,
  count: number,
  originals: readonly Found[],
  signal: AbortSignal
): Promise<void> {
  if (whole.parts.count < count) {
    for (const [index, target] of whole.parts.all.entries()) {
      await deleteCheckpoint(target, copierOf(originals[index]!.manifest), signal)
    }
  }
  await whole.alter({ partitions: count }, { signal })
}

async function deleteCheckpoint (target: Partition, copier: string, signal: AbortSignal): Promise<void> {
  await new PipelineHandle(new Partitions(target.context, [target]), copier).delete({ signal }).catch(
    (err: unknown) => {
      if (!isGone(err)) {
        throw err
      }
    }
  )
}

/** Opens or creates the stream that becomes the copy. @param exists - true if an interrupted restore has created it */
async function targetOf (
  client: CoreClient,
  { backedUp }: Found,
  { prefix, partitions, exists }: { readonly prefix: string, readonly partitions: number, readonly exists: boolean },
  signal: AbortSignal
): Promise<CoreStream> {
  const { name, settings: { content = 'bytes', erasable = false, retention, compact: _, ...others } } = backedUp
  // Stored settings have a 0 for each limit that isn't set, which `createStream` refuses.
  const limits = Object.entries(retention ?? {}).filter(([, limit]) => limit > 0)
  const settings = {
    placedKeys: false,
    ...others,
    retention: Object.fromEntries(limits),
    content,
    erasable,
    // Signatures are only valid for the original's id. New ones would make this client the author of every record.
    requireSignatures: false,
    partitions,
    writers: [],
    readers: [],
    admins: []
  }

  return exists
    ? await client.openStream(prefix + name, { signal })
    : await client.createStream(prefix + name, settings, { signal })
}

/** Copies the blocks that the original got while it had at most `count` partitions. */
async function copyBlocks (
  { runs: { folder }, signal, onRead }: Restoring,
  { manifest, backedUp }: Found,
  { target, count }: { readonly target: Partition, readonly count: number },
  erased: readonly HeightRange[]
): Promise<void> {
  const { locked: isComplete } = await target.info({ last: 1, signal })
  if (isComplete) {
    return
  }
  // The blocks are written like those of a pipeline, so that erasures of the original find them.
  const { streams: opener, connector: { signer } } = target.context
  const name = copierOf(manifest)
  await recordOrigin(
    await openPipelineStream({ target, name, streams: opener }, signal),
    backedUp.id,
    target.id,
    signer,
    signal
  )
  const writer = await SequenceWriter.open(target, producerOf(name, backedUp.id), signal)
  const next = writer.last
  // A copy gets a new time. So it only keeps an id that is still in use, or else that id would be in use again.
  const windowStart = target.context.options.clock.nowMicros() - 1000 * idWindowMsOf(target.settings)
  const copyOf = (data: Uint8Array, timestamp: Timestamp): Uint8Array => {
    const keepsId = timestamp >= windowStart
    return target.settings.content === 'records' ? copiedRecord(data, { keepsId, keepsCount: keepsId }) : data
  }
  try {
    if (next === 0 && (await target.tail({ signal })).token != null) {
      throw new InvalidArgumentError(
        `${target.name} was restored before, and so many clients have written to it since that it isn't known how far. Remove it, or choose another prefix`
      )
    }
    const generation = await generationIn(folder, manifest, backedUp)
    if (generation != null) {
      for await (const survivors of survivorsOf(folder, generation)) {
        for (const { height, timestamp, data, bytes, codec } of survivors) {
          if (height >= next && !isInAscending(erased, height)) {
            writer.switchCodec(codec)
            writer.write(copyOf(data, timestamp), height + 1)
            await writer.drained(IN_FLIGHT_BYTES, signal)
            await onRead(bytes.length)
          }
        }
      }
    }
    const from = Math.max(next, generation?.horizon ?? 0)
    const files = await folder.files(backedUp.id)
    for (
      const segment of (await segmentsOf(folder, backedUp)).filter(({ end, isLost, descriptor }) =>
        !isLost && end > from && partitionCountOf(descriptor.settings) <= count
      )
    ) {
      for await (const frame of framesOfSegment(folder, files, segment, backedUp)) {
        if (frame.kind === BlockKind.data && frame.end > next) {
          writer.switchCodec(frame.codec)
          for (const cursor = frame.cursor(); cursor.next();) {
            if (cursor.height >= next && !cursor.isErased && !isInAscending(erased, cursor.height)) {
              writer.write(copyOf(cursor.data, frame.timestamp), cursor.height + 1)
            }
          }
          await writer.drained(IN_FLIGHT_BYTES, signal)
          await onRead(frame.length)
        }
      }
    }
    await writer.drained(0, signal)
  } finally {
    writer.close()
  }
}

/** Returns the pipeline name under which restored blocks are written. Each run has a name of its own. */
function copierOf ({ moment }: Manifest): string {
  return `restore-${Date.parse(moment).toString(36)}`
}

/**
 * Returns the ids of the streams whose copies an interrupted restore of the same run has created.
 *
 * @throws {InvalidArgumentError} if other streams have the names of the copies, or other clients have written to the
 *   copies
 */
async function findTargets (
  client: CoreClient,
  streams: readonly Found[],
  prefix: string,
  signal: AbortSignal
): Promise<ReadonlySet<StreamId>> {
  const targets = new Set<StreamId>()
  const taken: string[] = []
  await inParallel(streams, STREAMS_AT_ONCE, async ({ manifest, backedUp: { id, name } }) => {
    const found = await client.openPartition(prefix + name, { signal }).catch((err: unknown) => {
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
      : await stateOf(found, pipelineProducerId(pipelineProducerName(copierOf(manifest), id)), signal)
    if (state === 'restored') {
      targets.add(id)
    } else {
      taken.push(state === 'used' ? `${found.name} (restored before, and written to by others since)` : found.name)
    }
  })
  if (taken.length > 0) {
    throw new InvalidArgumentError(
      `${taken.slice(0, 5).join(', ')}${taken.length > 5 ? ` and ${taken.length - 5} others` : ''} exist${
        taken.length === 1 ? 's' : ''
      } already, and nothing was restored. Remove the existing streams, or choose another prefix`
    )
  }

  return targets
}

/**
 * Classifies an existing stream that has the name of a copy. It is `restored` if it only has blocks of the producer
 * `copier`, under which this restore writes, or is empty and was created by a restore. It is `used` if other clients
 * have written to it after that producer. Otherwise it is `foreign`.
 */
async function stateOf (
  target: Partition,
  copier: Uint8Array,
  signal: AbortSignal
): Promise<'restored' | 'used' | 'foreign'> {
  const isCopyAt = async (from: Height): Promise<boolean | undefined> => {
    // This reads frames instead of blocks, because a read of blocks would skip those whose data was erased, and their
    // producer matters too.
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
    // Only a restore creates a stream without admins. Any other stream starts with its creator's key as an admin.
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

/**
 * Finishes a copy. The copy gets the original's compaction setting. It gets the original's latest permissions too,
 * unless the copy already has permissions. If the original was locked, the copy is locked.
 */
async function finish (
  client: CoreClient,
  { id, settings, isLocked }: BackedUpStream,
  { target, copier, lists }: { readonly target: Partition, readonly copier: string, readonly lists?: StreamLists },
  signal: AbortSignal
): Promise<void> {
  const { compact } = settings
  const { writers, readers, admins } = lists ?? settings
  const now = target.settings
  // Compaction is only turned on after the copying, because a compacted stream rejects records without keys. The
  // original may have such records from before its compaction was turned on.
  if (compact != null && now.compact == null && !isLocked) {
    await target.alter({ compact }, { signal })
  }
  if (
    [...now.writers, ...now.readers, ...now.admins].length === 0 && [...writers, ...readers, ...admins].length > 0
  ) {
    await target.alter({ writers, readers, admins }, { signal })
  }
  if (isLocked) {
    await target.lock({ signal })
  }
  // The copy's pipeline checkpoint names the original as its source. The checkpoint is kept if the original is in the
  // same cluster, so that the original's erasures also reach the copy.
  if (!await exists(client, id, signal)) {
    await deleteCheckpoint(target, copier, signal)
  }
}

async function exists (client: CoreClient, stream: StreamId, signal: AbortSignal): Promise<boolean> {
  return await client.openPartition(stream, { signal }).then(() => true, (err: unknown) => {
    if (isGone(err)) {
      return false
    }
    throw err
  })
}
