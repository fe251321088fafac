/** Finds the copies that pipelines and dead-letter streams have made of blocks that are to be erased. */
import {
  CatenaryError,
  CompactedError,
  ErasedError,
  KeyConflictError,
  NotAllowedError,
  StreamLockedError,
  StreamNotFoundError,
  TrimmedError
} from '../../../base/errors.js'
import { wholeNameOf } from '../../../chain/index.js'
import { derivedFrom } from '../../../features/pipelines/client/derived.js'
import { isInAscending, joined, runsOf } from '../../../chain/heights.js'
import { formatCount } from '../../syntax/sizes.js'
import { openPartitionById } from '../../options/open-stream.js'
import { writeTombstone } from '../../../client/admin/key-erasure.js'
import { matches, RecordTerms } from '../../../chain/records/selector.js'
import type { Selector } from '../../../chain/records/selector.js'
import type { Height, HeightRange, StreamId } from '../../../chain/index.js'
import type { Client, Stream } from '../../../api/surface.js'
import type { NamedBlocks } from '../../../client/admin/key-erasure.js'
import type { CopyingPipeline } from '../../../features/pipelines/protocol/copies.pb.js'

/**
 * The blocks to erase in one stream. They are identified by tokens, because after a power failure other blocks may be
 * written at the same heights.
 */
export interface FoundBlocks {
  readonly stream: Stream
  readonly blocks: NamedBlocks
  /** set if blocks below this height were trimmed, and weren't searched */
  readonly unsearchedBelow?: Height | undefined
  /** the heights of blocks that were erased earlier. Their copies are searched for as well */
  readonly erased?: readonly HeightRange[]
}

export interface FoundCopies {
  readonly copies: readonly FoundBlocks[]
  /** one sentence for each place that couldn't be searched */
  readonly unsearched: readonly string[]
  /** the partitions that have or had the blocks or their copies */
  readonly affected: readonly Stream[]
}

/**
 * Returns the blocks that were derived from the given blocks, directly or through other streams.
 *
 * @param selector - the key or the headers by which the given blocks were selected, if any
 */
export async function findCopies (
  client: Client,
  found: readonly FoundBlocks[],
  signal: AbortSignal,
  selector?: Selector
): Promise<FoundCopies> {
  const { pipelines, unread } = await pipelinesOf(found, signal)
  const unsearched = new Set(unread === 0 ? [] : [`${formatCount(unread, 'pipeline')} can't be read at the moment`])
  for (const sentence of await withLostSources(client, pipelines, signal)) {
    unsearched.add(sentence)
  }
  const copies: FoundBlocks[] = []
  const sources = found.map(({ stream, blocks, erased = [] }) => ({
    stream,
    source: stream.id,
    ranges: joined([...runsOf(blocks.map(({ height }) => height)), ...erased].sort((a, b) => a.from - b.from))
  }))
  // The loop appends the copies that it finds to `sources`, so that their own copies are searched too.
  for (const { stream: from, source, ranges } of sources) {
    const readers = pipelines.filter(one => one.source === source)
    // A trim or a compaction may have removed source records that match. Their copies can then only be found by the
    // selector.
    const goneBelow = selector == null || readers.length === 0
      ? 0
      : (await from.parts.first.provenDescriptor(signal)).firstKept?.height ?? 0
    if (ranges.length === 0 && goneBelow === 0) {
      continue
    }
    for (const { name, target, targetName } of readers) {
      try {
        const stream = await openPartitionById(client, target, signal)
        const known = sources.filter(other => other.source === target)
        const isAlsoWanted = (data: Uint8Array, sourceHeight: Height): boolean =>
          sourceHeight < goneBelow && stream.settings.content === 'records' && data.length > 0 &&
          matches(selector!, new RecordTerms(data))
        const all = await derivedFrom(
          { source, ranges, pipelines: [name], withErased: true, isAlsoWanted },
          stream,
          signal
        )
        const made = all.filter(({ height, sourceHeight }) =>
          isInAscending(ranges, sourceHeight) && !known.some(other => isInAscending(other.ranges, height))
        )
        if (all.some(({ sourceHeight }) => !isInAscending(ranges, sourceHeight))) {
          const whole = wholeNameOf(stream.settings)
          const part = selector!.flat().some(({ header }) => header != null) ? 'header' : 'key'
          const command = part === 'key'
            ? `catenary stream erase ${whole} --record-key KEY --derived`
            : `catenary stream erase ${whole} --header NAME=VALUE --derived`
          unsearched.add(
            `${whole} has records with this ${part} that were made of blocks that ${
              wholeNameOf(from.settings)
            } no longer has. If the ${part} means the same there: ${command}`
          )
        }
        if (made.length === 0) {
          continue
        }
        copies.push({ stream, blocks: made.filter(({ isErased }) => !isErased) })
        sources.push({ stream, source: target, ranges: runsOf(made.map(({ height }) => height)) })
      } catch (err) {
        if (!(err instanceof CatenaryError)) {
          throw err
        }
        const isHidden = err instanceof StreamNotFoundError || err instanceof NotAllowedError
        const reason = isHidden ? "this key needs the permissions 'read' and 'erase' there" : err.message
        unsearched.add(`${namesAfter(target, targetName, pipelines)} can't be searched: ${reason}`)
      }
    }
  }

  const affected = sources.filter(({ ranges }) => ranges.length > 0).map(({ stream }) => stream)

  return { copies, unsearched: [...unsearched], affected }
}

/**
 * For each of these blocks that is the latest record of its key in a table, deletes that key, so that the table's views
 * drop its value. Returns the number of deleted keys.
 */
export async function deleteCopiedKeys ({ stream, blocks }: FoundBlocks, signal: AbortSignal): Promise<number> {
  const { first: partition } = stream.parts
  let deleted = 0
  for (const { height, token } of blocks) {
    try {
      const { key, value } = (await partition.fetch(token!, { signal })).record()
      if (key != null && value != null) {
        await writeTombstone(partition, key, { ifHeight: height, signal })
        deleted++
      }
    } catch (err) {
      // These errors are ignored, because there is nothing to delete: the key has a later record, the block is already
      // gone, or the stream is locked, so that no view of its table is still running.
      if (
        ![KeyConflictError, ErasedError, CompactedError, TrimmedError, StreamLockedError].some(kind =>
          err instanceof kind
        )
      ) {
        throw err
      }
    }
  }

  return deleted
}

/**
 * Returns a sentence for each pipeline whose target has results of source blocks that a recovery has cut off. These
 * results may concern the person whose data is being erased, but that can't be checked, because the source blocks are
 * gone.
 */
async function withLostSources (
  client: Client,
  pipelines: readonly CopyingPipeline[],
  signal: AbortSignal
): Promise<string[]> {
  const sentences: string[] = []
  for (const { name, source, target, targetName } of pipelines) {
    try {
      const recoveries = await (await openPartitionById(client, source, signal)).recoveries({ signal })
      const ranges = recoveries.map(({ cut, resumeAt }) => ({ from: cut, to: resumeAt }))
      const made = ranges.length === 0
        ? []
        : await derivedFrom(
          { source, ranges, pipelines: [name] },
          await openPartitionById(client, target, signal),
          signal
        )
      if (made.length > 0) {
        sentences.push(
          `${namesAfter(target, targetName, pipelines)} can't be fully searched: a recovery has cut off the source of ${
            formatCount(made.length, 'block')
          } in ${targetName}, from height ${made[0]!.height} on`
        )
      }
    } catch (err) {
      // A stream that can't be read is skipped here, because `findCopies` reports it.
      if (!(err instanceof CatenaryError)) {
        throw err
      }
    }
  }

  return sentences
}

/** Returns the names of the streams that may have copies of these blocks. */
export async function streamsWithCopies (found: readonly FoundBlocks[], signal: AbortSignal): Promise<string[]> {
  return [...new Set((await pipelinesOf(found, signal)).pipelines.map(({ targetName }) => targetName))].sort()
}

async function pipelinesOf (
  found: readonly FoundBlocks[],
  signal: AbortSignal
): Promise<{ readonly pipelines: readonly CopyingPipeline[], readonly unread: number }> {
  const pipelines = new Map<string, CopyingPipeline>()
  let unread = 0
  for (const { stream } of found) {
    const copies = await stream.copies({ signal })
    copies.pipelines.forEach(pipeline => pipelines.set(`${pipeline.target} ${pipeline.name}`, pipeline))
    unread = Math.max(unread, copies.unread)
  }

  return { pipelines: [...pipelines.values()], unread }
}

/**
 * Returns the names of a stream and of all streams that copy it, directly or indirectly. If the stream can't be
 * searched, none of the others can, because the copies in them can only be found through that stream.
 */
function namesAfter (stream: StreamId, name: string, pipelines: readonly CopyingPipeline[]): string {
  const reached = new Map([[stream, name]])
  for (const [source] of reached) {
    pipelines.filter(one => one.source === source).forEach(({ target, targetName }) => reached.set(target, targetName))
  }

  return [...reached.values()].join(', ')
}
