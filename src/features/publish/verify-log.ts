import { bytesEqual } from '../../chain/index.js'
import { InvalidLogError } from '../../base/errors.js'
import { addEntries, addStored } from './entries.js'
import { formatNoteKey } from './checkpoint.js'
import { openLog } from './prove-in-log.js'
import { TileBuilder } from './tiles.js'
import { heightAfter, indexOf, readRecoveries, spansOf } from './logged-recoveries.js'
import { partsOf } from '../../client/partitions/partitions.js'
import { formatCount } from '../../base/format-count.js'
import type { Height, Recovery } from '../../chain/index.js'
import type { Partition } from '../../client/partition.js'
import type { LogOptions } from './prove-in-log.js'
import type { LoggedRecovery } from './logged-recoveries.js'
import type { StreamHandle } from '../../client/partitions/partitions.js'

export interface VerifiedLog {
  readonly origin: string
  /** the key that signed the log's checkpoint. It is read from the log's own files */
  readonly key: string
  /** number of records in the log */
  readonly size: number
  /** the first height whose record was compared with the log. Earlier records were trimmed */
  readonly from: Height
  /**
   * the number of entries that couldn't be compared with their records, because a recovery has cut those records off
   */
  readonly lost: number
  /**
   * Only set if the log declares entries lost below the cut of the stream's recovery: the lowest such height. The
   * records from there on may have been rewritten. The only honest cause is a restore that has replaced an earlier
   * restore from an older backup.
   */
  readonly unexplainedFrom?: Height
}

/**
 * Verifies that a published log contains the hashes of all records of this stream, up to the log's checkpoint, and
 * nothing else, except for the entries that it counts as lost.
 *
 * @throws {InvalidLogError} if it doesn't
 */
export async function verifyLog (handle: StreamHandle, options: LogOptions): Promise<VerifiedLog> {
  const stream = partsOf(handle, 'verifyLog: the stream').single('A transparency log')
  const { signal } = options
  const { files, key, checkpoint: { size, root, origin } } = await openLog(options)
  const read = async (path: string): Promise<Uint8Array | undefined> => await files.read(path)
  const listed = (await readRecoveries(files)).filter(({ index }) => index < size)
  const recoveries = await stream.recoveries({ signal })
  const logged = withUnpublished(stream, listed, recoveries, size)
  const spans = spansOf(logged).filter(({ index }) => index < size)
    .map(span => ({ ...span, to: Math.min(span.to, span.from + size - span.index) }))
  const from = Math.min(await stream.heightOf('start', { signal }), spans.at(-1)?.to ?? 0)
  const builder = await TileBuilder.resume(read, Math.min(size, indexOf(logged, from)), size)
  const onFull = async (): Promise<void> => {}

  for (const span of spans.filter(({ to }) => to > from)) {
    if (builder.size < span.index) {
      const { lastEntry } = builder
      await addStored(builder, read, { until: span.index, size, onFull })
      builder.lastEntry = lastEntry
    } else if (span.from === from) {
      // The first block isn't compared with the previous entry, whose block a recovery may have cut off.
      builder.lastEntry = undefined
    }
    await addEntries(stream, builder, {
      from: Math.max(from, span.from),
      until: span.to,
      follow: false,
      signal,
      onFull
    })
    if (builder.size < span.index + span.to - span.from) {
      throw new InvalidLogError(
        `it has ${formatCount(size, 'entry', 'entries')}, and stream ${stream.id} has ${builder.size}`
      )
    }
  }
  await addStored(builder, read, { until: size, size, onFull })
  if (!bytesEqual(await builder.root(), root)) {
    throw new InvalidLogError(`its entries are not the records of stream ${stream.id}`)
  }
  const unexplainedFrom = firstUnexplained(logged, recoveries)

  return {
    origin,
    key: formatNoteKey(key),
    size,
    from,
    lost: spans.reduce((lost, span) => lost - (span.to - span.from), size),
    ...unexplainedFrom == null ? {} : { unexplainedFrom }
  }
}

/** Returns the lowest height from which the log's list drops entries that no recovery of the stream has cut off. */
function firstUnexplained (logged: readonly LoggedRecovery[], recoveries: readonly Recovery[]): Height | undefined {
  const unlisted = recoveries.find(({ id }) => logged.every(each => each.id !== id))
  let lowestCut = unlisted?.cut ?? Infinity
  let lowest: Height | undefined
  // An item is explained by its own recovery, or by a later recovery that has replaced it.
  for (const { id, from } of [...logged].reverse()) {
    lowestCut = Math.min(lowestCut, recoveries.find(each => each.id === id)?.cut ?? Infinity)
    if (from < lowestCut) {
      lowest = Math.min(lowest ?? from, from)
    }
  }

  return lowest
}

/**
 * Returns the log's recoveries. If the stream has a newer recovery that cuts off published entries, that recovery is
 * added, because these entries are lost too.
 *
 * @throws {InvalidLogError} if the log's list doesn't match the stream's recoveries. The list has to be checked,
 *   because no signature covers it
 */
function withUnpublished (
  stream: Partition,
  logged: readonly LoggedRecovery[],
  recoveries: readonly Recovery[],
  size: number
): readonly LoggedRecovery[] {
  const isTrue = ({ id, from, end, resumeAt }: LoggedRecovery): boolean =>
    recoveries.some(each => each.id === id && from <= each.cut && each.end === end && each.resumeAt === resumeAt)
  const replaced = logged.slice(1 + logged.findLastIndex(isTrue))
  const next = recoveries.find(({ id }) => logged.every(each => each.id !== id))
  if (next == null && replaced.length > 0) {
    throw new InvalidLogError(
      `it lists recovery ${replaced[0]!.id}, which stream ${stream.id} doesn't have in that form`
    )
  }

  const from = Math.min(next?.cut ?? Infinity, ...replaced.map(each => each.from))

  return next == null || from >= heightAfter(logged, size) ? logged : [...logged, { ...next, index: size, from }]
}
