import { hashToId } from '../chain/index.js'
import { InvalidArgumentError } from '../base/errors.js'
import { hashAt } from '../client/read/hash-at.js'
import { joined, without } from '../chain/heights.js'
import { blocksWithin, tokenOf } from './backed-up-frames.js'
import { BackupFolder } from './backup-folder.js'
import { isGone } from './catalog-replay.js'
import type { Height } from '../chain/index.js'
import type { Client, Stream } from '../client/index.js'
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
  const { cluster, streams } = await folder.manifest()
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
      lost.push({ stream, blocks: await lostIn(stream, backedUp, folder, signal) })
    }
  }

  return lost.filter(({ blocks }) => blocks.length > 0)
}

async function lostIn (
  stream: Stream,
  backedUp: BackedUpStream,
  folder: BackupFolder,
  signal: AbortSignal
): Promise<LostErasures['blocks']> {
  const due = (await stream.erasures.list({ signal })).filter(erasure => erasure.due != null)
  const known = joined(due.flatMap(({ ranges }) => ranges).sort((a, b) => a.from - b.from))
  const missing = without(joined(backedUp.erased.map(([from, to]) => ({ from, to }))), known)
  const blocks: Array<LostErasures['blocks'][number]> = []
  for await (const { segment, cursor } of blocksWithin(folder, backedUp, missing)) {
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

  return blocks.slice(0, count)
}
