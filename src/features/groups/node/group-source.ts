/** A group's source stream, as its coordinator's node reads it. */
import { failedBlocksOf } from './dead-letter-blocks.js'
import { hashBelow, UNKNOWN_HASH } from '../client/source-position.js'
import {
  BlockKind,
  decodeDescriptor,
  decodeSeal,
  hashOfKey,
  idToHash,
  keyOfRecord,
  keysOf,
  partitionCountOf,
  recoveryThatLost,
  toHex
} from '../../../chain/index.js'
import { InvalidArgumentError, LostRecordsError, TrimmedError } from '../../../base/errors.js'
import { runsOf } from '../../../chain/heights.js'
import { fenceOf } from '../../../client/partitions/partitions.js'
import { SourceCutError } from './source-feed.js'
import { heightAfter, localFrames } from '../../../node/services/local-frames.js'
import type { FoundBlocks, GroupSource, SourcePart } from './source-feed.js'
import type { Frame, Height, StreamId } from '../../../chain/index.js'
import type { SurvivorBatch } from '../../../client/read/survivor-batch.js'
import type { CatalogActor } from '../../../cluster/catalog.js'
import type { GroupOrder, SourceBlocks, SourcePosition } from '../rules/types.js'
import type { FramesPart, LocalReaders } from '../../../node/services/local-frames.js'
import type { Counter, Meter } from '../../../base/meter.js'
import type { Logger } from '../../../base/log.js'
import type { Run } from '../../../chain/heights.js'
import type { Partition } from '../../../client/partition.js'

/**
 * While more of the source is available, frames of up to this many bytes in total are passed to the group's rules as
 * one event. That saves time, because the rules take as long for an event with one frame as for an event with many.
 */
const GATHERED_BYTES = 2 * 1024 * 1024
/**
 * A search for deferred blocks, which the group has to read again, stops once it has found this many blocks, or has
 * read `SEARCHED_BYTES`. The group can then commit the blocks that were found so far.
 */
const FOUND_BLOCKS = 4_096
const SEARCHED_BYTES = 64 * 1024 * 1024

export interface GroupSourceOptions extends LocalReaders {
  readonly catalog: Pick<CatalogActor, 'firstErasedIn'>
  readonly meter: Meter
  readonly logger: (name: string) => Logger
}

export function groupSource (id: StreamId, node: GroupSourceOptions): GroupSource {
  return {
    failedBlocks: async (heights, signal) => {
      const blocks = await failedBlocksOf(await node.client.openPartition(id, { signal }), heights, signal)
      // The blocks may come from a node that doesn't know of an erasure yet, so erased blocks are also removed here.
      return new Map([...blocks].filter(([from]) => node.catalog.firstErasedIn(id, { from, to: from + 1 }) == null))
    },
    search: async (range, keys, signal) => await searchSource(id, node, range, keys, signal),
    follow: (from, order, signal) => followSource(id, node, from, order, signal)
  }
}

/** Implements `GroupSource.search`. */
async function searchSource (
  id: StreamId,
  node: GroupSourceOptions,
  range: Run,
  keys: ReadonlySet<number>,
  signal: AbortSignal
): Promise<FoundBlocks> {
  const stream = await node.client.openPartition(id, { signal })
  const found: Array<{ readonly height: Height, readonly key: number }> = []
  const recoveries = await stream.recoveries({ signal })
  /**
   * A recovery leaves a gap in the heights. This moves a height in such a gap to the gap's end, because a read might
   * otherwise wait for a block that doesn't exist yet.
   */
  const skipped = (height: Height): Height =>
    recoveries.reduce((at, each) => recoveryThatLost([each], at)?.resumeAt ?? at, height)
  let at = skipped(range.from)
  let bytes = 0
  try {
    if (at < range.to) {
      for await (const { frames, survivors } of localFrames(node, id, { from: at, signal })) {
        for (const frame of (survivors?.frames ?? frames).filter(({ end }) => end > at)) {
          if (frame.kind === BlockKind.data) {
            keysOf(frame).forEach((key, index) => {
              if (keys.has(key) && frame.height + index >= at) {
                found.push({ height: frame.height + index, key })
              }
            })
          }
          bytes += frame.length
          at = skipped(frame.end)
        }
        at = Math.max(at, survivors?.to ?? 0)
        if (at >= range.to || found.length >= FOUND_BLOCKS || bytes >= SEARCHED_BYTES) {
          break
        }
      }
    }
  } catch (err) {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
    at = Math.max(at, err.height) // The blocks below this height were trimmed.
  }

  return { runs: runsOf(found.map(({ height }) => height)), keys: Int32Array.from(found, ({ key }) => key), to: at }
}

/** Implements `GroupSource.follow`. */
async function* followSource (
  id: StreamId,
  node: GroupSourceOptions,
  from: SourcePosition,
  order: GroupOrder,
  signal: AbortSignal
): AsyncGenerator<SourcePart, void, undefined> {
  const stream = await node.client.openPartition(id, { signal })
  let at = from
  await checkNotCut(stream, at.height, signal)
  let blocks: SourceBlocks[] = []
  let bytes = 0
  /**
   * A compaction may drop tombstones before the group has read them. The coordinator then logs an error and counts it
   * in a metric. Dropped tombstones below this height aren't reported, because they don't concern the group, or were
   * reported already.
   */
  let accountedTo: Height | undefined
  /** the height after the last frame of this read */
  let readEnd: Height | undefined
  try {
    for await (const part of localFrames(node, id, { from: at.height, signal })) {
      const { frames, commitEnd, survivors } = part
      if (survivors != null) {
        const { start, deletesEnd } = decodeDescriptor(survivors.descriptorBytes!).compacted!
        accountedTo ??= from.horizon ?? (from.height <= start ? survivors.horizon : 0)
        if (deletesEnd > Math.max(accountedTo, at.height)) {
          accountedTo = deletesEnd
          reportMissedDeletes(node, stream, at.height)
        }
        blocks = blocks.concat(survivorRuns(survivors, { ...at, horizon: accountedTo }, order))
        bytes += survivors.survivors.reduce((sum, { bytes }) => sum + bytes.length, 0)
        at = { height: survivors.to, hash: blocks.at(-1)!.hash }
      }
      accountedTo ??= 0
      for (const frame of frames.filter(({ end }) => end > at.height)) {
        if (at.height < frame.height) {
          await checkNotCut(stream, at.height, signal)
          // The read has skipped some heights. They can only be the end of a trimmed segment, which has a seal and no
          // data.
          blocks.push({ from: at.height, to: frame.height, isData: false, hash: toHex(frame.prevHash) })
          at = { height: frame.height, hash: toHex(frame.prevHash) }
        } else if (at.hash !== UNKNOWN_HASH && hashBelow(frame, at.height) !== at.hash) {
          await checkNotCut(stream, at.height, signal)
          throw new InvalidArgumentError(`the source has changed: another record is below height ${at.height}`)
        }
        let fence = order === 'any' ? undefined : fenceAt(frame, part)
        if (order !== 'any' && frame.height !== readEnd) {
          fence ??= await skippedFence(stream, frame, part, signal)
        }
        if (fence != null && at.height === frame.height) {
          // The fence marks where the stream got more partitions, and the group has to wait there. The blocks before it
          // are yielded separately. The group's position then stays before the fence, so that the next coordinator
          // would wait here too.
          yield { blocks, hasMore: false, fence }
          blocks = []
        }
        blocks.push(blocksOf(frame, at.height, order))
        bytes += frame.length
        at = { height: blocks.at(-1)!.to, hash: blocks.at(-1)!.hash }
        readEnd = at.height
      }
      if (at.height < commitEnd && bytes < GATHERED_BYTES) {
        continue
      }
      // The blocks are yielded now, because the next ones may take long to arrive.
      yield { blocks, hasMore: at.height < commitEnd }
      blocks = []
      bytes = 0
    }
  } catch (err) {
    if (err instanceof LostRecordsError) {
      await checkNotCut(stream, at.height, signal)
    }
    if (err instanceof TrimmedError) {
      // The heights in the gap of a recovery never had blocks, so they must not count as lost. If the trimmed range
      // includes such a gap, the trim is therefore reported only up to the height at which the gap begins (the
      // recovery's cut).
      const gap = (await stream.recoveries({ signal })).find(({ cut, resumeAt }) =>
        at.height < cut && resumeAt <= err.height
      )
      throw gap == null ? err : new TrimmedError(id, gap.cut, gap.segment)
    }
    throw err
  }
  if (blocks.length > 0) {
    yield { blocks, hasMore: false }
  }
}

/** @throws {SourceCutError} if a height is in the range that a recovery has cut off or skipped */
async function checkNotCut (stream: Partition, height: Height, signal: AbortSignal): Promise<void> {
  const recovery = recoveryThatLost(await stream.recoveries({ signal }), height)
  if (recovery != null) {
    throw new SourceCutError(recovery)
  }
}

function reportMissedDeletes ({ meter, logger }: GroupSourceOptions, { name }: Partition, height: Height): void {
  missedDeletes(meter).add()
  logger('groups').error(
    'a group of %s may have missed deletes: tombstones after its position, %d, were dropped',
    name,
    height
  )
}

/** Returns the number of partitions that the stream had when a segment began, according to its descriptor. */
export function partitionsIn ({ descriptorBytes }: Pick<FramesPart, 'descriptorBytes'>): number {
  return descriptorBytes == null ? 1 : partitionCountOf(decodeDescriptor(descriptorBytes).settings)
}

/**
 * Returns the new number of partitions if a frame is a fence, and otherwise undefined. A fence is a seal that raises
 * the number of partitions. The first frame of a partition counts as a fence too, because the partition may have been
 * added later.
 */
function fenceAt (frame: Frame, part: FramesPart): number | undefined {
  if (frame.kind !== BlockKind.seal && frame.height > 0) {
    return undefined
  }
  const partitions = partitionsIn(part)
  const successor = frame.kind === BlockKind.seal ? decodeSeal(frame.data().next().value!).successor : undefined
  const after = successor == null ? partitions : partitionCountOf(successor.settings)

  return after > (frame.height === 0 ? 1 : partitions) ? after : undefined
}

/**
 * A trim or a recovery moves a group to the start of a segment, so the group may never read a fence before it. Returns
 * the number of partitions if such a move to this frame may have skipped a fence, and otherwise undefined.
 */
async function skippedFence (
  stream: Partition,
  { height }: Frame,
  part: FramesPart,
  signal: AbortSignal
): Promise<number | undefined> {
  const partitions = partitionsIn(part)
  if (partitions === 1 || height !== decodeDescriptor(part.descriptorBytes!).baseHeight) {
    return undefined
  }
  const recoveries = await stream.recoveries({ signal })
  const movedFrom = recoveries.reduceRight((at, { cut, resumeAt }) => at === resumeAt ? cut : at, height)
  const { firstKept } = await stream.provenDescriptor(signal)
  if (movedFrom <= (firstKept?.height ?? 0)) {
    return partitions
  }
  // The seal of a recovery is a fence if the stream has got more partitions since the cut.
  const fence = movedFrom < height ? await fenceOf(stream, partitions, signal) : undefined

  return fence != null && fence > movedFrom ? partitions : undefined
}

/** Returns the counter of groups that have missed tombstones. */
export function missedDeletes (meter: Meter): Counter {
  return meter.counter(
    'catenary_group_missed_deletes_total',
    'Times that a compaction has dropped tombstones that a group coordinated here may not have received'
  )
}

/**
 * Converts a batch of survivors (the records that a compaction has kept) into ranges of data blocks, and ranges without
 * data for the gaps between them.
 */
function survivorRuns (batch: SurvivorBatch, from: SourcePosition, order: GroupOrder): SourceBlocks[] {
  const { survivors, to: end, horizon, descriptorBytes } = batch
  const hashAt = (to: Height): string =>
    to === horizon ? toHex(idToHash(decodeDescriptor(descriptorBytes!).firstKept!.id)) : UNKNOWN_HASH
  const keys = order !== 'key' ? undefined : Int32Array.from(survivors, ({ data }) => {
    const key = keyOfRecord(data)
    return key == null ? 0 : hashOfKey(key)
  })
  const blocks: SourceBlocks[] = []
  let at = from.height
  let index = 0
  for (const run of [...runsOf(survivors.map(({ height }) => height)), { from: end, to: end }]) {
    if (at < run.from) {
      blocks.push({ from: at, to: run.from, isData: false, hash: hashAt(run.from) })
    }
    if (run.from < run.to) {
      const first = index
      index += run.to - run.from
      blocks.push({ ...run, isData: true, keys: keys?.subarray(first, index), hash: UNKNOWN_HASH })
    }
    at = run.to
  }

  return blocks.map(some => ({ ...some, horizon: from.horizon }))
}

function blocksOf (frame: Frame, from: Height, order: GroupOrder): SourceBlocks {
  const isData = frame.kind === BlockKind.data

  return {
    from,
    to: heightAfter(frame),
    isData,
    keys: isData && order === 'key' ? keysOf(frame).subarray(from - frame.height) : undefined,
    hash: toHex(frame.lastHash)
  }
}
