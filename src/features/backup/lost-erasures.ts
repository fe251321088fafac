import { hashToId } from '../../chain/index.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { hashAt } from '../../client/read/hash-at.js'
import { ANY_HORIZON } from '../../client/read/stream-reads.js'
import { joined, without } from '../../chain/heights.js'
import { blocksWithin, tokenOf } from './backed-up-frames.js'
import { BackupFolder } from './backup-folder.js'
import { isGone } from './catalog-replay.js'
import type { Height, HeightRange } from '../../chain/index.js'
import type { Client, Stream } from '../../api/surface.js'
import type { BackedUpStream } from './manifest.js'

export interface LostErasures {
  readonly stream: Stream
  /** ascending */
  readonly blocks: ReadonlyArray<{ readonly height: Height, readonly token: string }>
}

/**
 * Returns the blocks whose erasure a backup contains, but not the cluster, because all of its nodes were restored from
 * older copies of their disks. Blocks that were written since under the same heights aren't included.
 *
 * @param name - of a single stream @default all streams
 * @throws {InvalidBackupError} {@link InvalidArgumentError} if the backup is of another cluster
 */
export async function lostErasures (
  client: Client,
  directory: string,
  name: string | undefined,
  signal: AbortSignal
): Promise<LostErasures[]> {
  const folder = await BackupFolder.open(directory)
  const { cluster, streams, moment } = await folder.manifest()
  const { cluster: own } = await client.cluster.catalog({ signal })
  if (own !== cluster) {
    throw new InvalidArgumentError(
      `the backup is of cluster ${cluster}, not of ${own}: restore has applied its erasures already`
    )
  }
  const listed = name == null ? [] : await client.listStreams({ signal })
  const whole = listed.find(stream => stream.name === name || stream.stream === name)?.stream
  const partitions = listed.flatMap(({ stream, partitionOf }) => whole != null && partitionOf === whole ? stream : [])
  const lost: LostErasures[] = []
  for (const backedUp of streams) {
    const isChosen = name == null || [backedUp.name, backedUp.id].includes(name) || partitions.includes(backedUp.id)
    if (!isChosen || backedUp.erased.length === 0) {
      continue
    }
    const stream = await client.openStream(backedUp.id, { signal }).catch((err: unknown) => {
      if (isGone(err)) {
        return undefined
      }
      throw err
    })
    if (stream != null) {
      lost.push({ stream, blocks: await lostIn(stream, backedUp, { folder, moment }, signal) })
    }
  }

  return lost.filter(({ blocks }) => blocks.length > 0)
}

async function lostIn (
  stream: Stream,
  backedUp: BackedUpStream,
  { folder, moment }: { readonly folder: BackupFolder, readonly moment: string },
  signal: AbortSignal
): Promise<LostErasures['blocks']> {
  const due = (await stream.erasures.list({ signal })).filter(erasure => erasure.due != null)
  const known = joined(due.flatMap(({ ranges }) => ranges).sort((a, b) => a.from - b.from))
  const missing = without(joined(backedUp.erased.map(([from, to]) => ({ from, to }))), known)
  const horizon = Math.max(backedUp.from, (await stream.compaction({ signal }))?.horizon ?? 0)
  const above = without(missing, [{ from: 0, to: horizon }])
  const blocks: Array<LostErasures['blocks'][number]> = []
  for await (const { segment, cursor } of blocksWithin(folder, backedUp, above)) {
    blocks.push({ height: cursor.height, token: tokenOf(segment, cursor) })
  }

  // a hash identifies all blocks before it: find the last block that the cluster still has
  let count = 0
  for (let high = blocks.length; count < high;) {
    const middle = (count + high) >> 1
    const { height, token } = blocks[middle]!
    const hash = await hashAt(stream, height, signal)
    if (hash != null && token.endsWith(`.${hashToId(hash)}`)) {
      count = middle + 1
    } else {
      high = middle
    }
  }

  return [...await writtenBefore(moment, stream, without(missing, above), signal), ...blocks.slice(0, count)]
}

/**
 * Returns the blocks in some ranges that are older than a backup's run. Their time has to identify them, because a trim
 * or a compaction has removed their chain from the backup or the cluster.
 */
async function writtenBefore (
  moment: string,
  stream: Stream,
  ranges: readonly HeightRange[],
  signal: AbortSignal
): Promise<LostErasures['blocks']> {
  const blocks: Array<LostErasures['blocks'][number]> = []
  const start = ranges.length === 0 ? 0 : await stream.heightOf('start', { signal })
  for (const { from, to: until } of without(ranges, [{ from: 0, to: start }])) {
    for await (const { height, token, timestamp } of stream.stream({ from, until, horizon: ANY_HORIZON, signal })) {
      if (timestamp < 1000 * Date.parse(moment)) {
        blocks.push({ height, token })
      }
    }
  }

  return blocks
}
