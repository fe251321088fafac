/** Finds the copies that pipelines and dead-letter streams have made of blocks that are to be erased. */
import { CatenaryError, NotAllowedError, StreamNotFoundError } from '../../../base/errors.js'
import { derivedFrom } from '../client/derived.js'
import { isIn, joined, runsOf } from '../../../chain/heights.js'
import { formatCount } from '../../../cli/sizes.js'
import { openPartitionById } from '../../../cli/open-stream.js'
import type { Height, HeightRange, StreamId } from '../../../chain/index.js'
import type { Client, Stream } from '../../../api/surface.js'
import type { NamedBlocks } from '../../../client/admin/key-erasure.js'
import type { CopyingPipeline } from '../protocol/copies.pb.js'

/** Blocks of one stream to erase: with tokens, because others may take their heights after a power failure. */
export interface FoundBlocks {
  readonly stream: Stream
  readonly blocks: NamedBlocks
  /** set if blocks below this height were trimmed, and weren't searched */
  readonly unsearchedBelow?: Height | undefined
  /** blocks that were erased before, whose copies are wanted as well */
  readonly erased?: readonly HeightRange[]
}

export interface FoundCopies {
  readonly copies: readonly FoundBlocks[]
  /** one sentence for each place that couldn't be searched */
  readonly unsearched: readonly string[]
}

/** Returns the blocks that were made of the given ones, directly or through other streams. */
export async function findCopies (
  client: Client,
  found: readonly FoundBlocks[],
  signal: AbortSignal
): Promise<FoundCopies> {
  const { pipelines, unread } = await pipelinesOf(found, signal)
  const unsearched = new Set(unread === 0 ? [] : [`${formatCount(unread, 'pipeline')} can't be read at the moment`])
  for (const sentence of await withLostSources(client, pipelines, signal)) {
    unsearched.add(sentence)
  }
  const copies: FoundBlocks[] = []
  const sources = found.map(({ stream, blocks, erased = [] }) => ({
    source: stream.id,
    ranges: joined([...runsOf(blocks.map(({ height }) => height)), ...erased].sort((a, b) => a.from - b.from))
  }))
  // grows while it is read
  for (const { source, ranges } of sources) {
    for (const { name, target, targetName } of pipelines.filter(one => one.source === source && ranges.length > 0)) {
      try {
        const stream = await openPartitionById(client, target, signal)
        const known = sources.filter(other => other.source === target)
        const made = (await derivedFrom({ source, ranges, pipelines: [name], withErased: true }, stream, signal))
          .filter(({ height }) => !known.some(other => isIn(other.ranges, height)))
        copies.push({ stream, blocks: made.filter(({ isErased }) => !isErased) })
        sources.push({ source: target, ranges: runsOf(made.map(({ height }) => height)) })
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

  return { copies, unsearched: [...unsearched] }
}

/** Names the targets that have results of lost blocks: these may be the same person's, and nothing leads to them. */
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
      // the search itself reports a stream that can't be read
      if (!(err instanceof CatenaryError)) {
        throw err
      }
    }
  }

  return sentences
}

/** Returns the names of the streams that may have copies of these. */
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

/** Names a stream and those that copy it, whose copies can only be found through it. */
function namesAfter (stream: StreamId, name: string, pipelines: readonly CopyingPipeline[]): string {
  const reached = new Map([[stream, name]])
  for (const [source] of reached) {
    pipelines.filter(one => one.source === source).forEach(({ target, targetName }) => reached.set(target, targetName))
  }

  return [...reached.values()].join(', ')
}
