/**
 * Makes sure that a backup's directory only gets runs of one history of the cluster. After a restore, several clusters
 * may each continue the same catalog differently: the old nodes, a second restore, or a drill (a test of the restore).
 */
import { InvalidArgumentError } from '../../../base/errors.js'
import { firstSegment, namedBySeal } from '../../../chain/index.js'
import { hasLastBlock } from './stream-cut.js'
import { lostBlocks } from './lost-blocks.js'
import type { DescribedSegment, Recovery } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { BackedUpStream } from '../folder/manifest.js'

/**
 * Checks that a running cluster continues the history in the backup.
 *
 * @param before - the catalog in the newest run
 * @throws {InvalidBackupError} unless the catalog contains the last block of that run
 * @throws {InvalidArgumentError} if the cluster was restored with a new recovery key since that run
 */
export async function checkHistory (
  catalog: Partition,
  before: BackedUpStream | undefined,
  signal: AbortSignal
): Promise<void> {
  if (before == null) {
    return
  }
  const end = Math.max(await catalog.witnessedEnd(signal), (await catalog.tail({ signal })).end)
  await checkRecoveries(await catalog.recoveries({ signal }), before, async number => {
    const [seal] = number === 0 ? [] : await catalog.seals(number - 1, number, signal)
    return seal == null ? firstSegment(catalog.genesis!) : namedBySeal(catalog.id, seal.frameBytes)!
  })
  if (end < before.end || !await hasLastBlock(catalog, before, signal)) {
    throw otherHistory(before)
  }
}

/**
 * Checks that the recoveries of the catalog since the newest run continue the history in the backup.
 *
 * @param segmentAt - returns the catalog's segment with the given number
 * @throws as `checkHistory`
 */
export async function checkRecoveries (
  recoveries: readonly Recovery[],
  before: BackedUpStream,
  segmentAt: (number: number) => Promise<DescribedSegment>
): Promise<void> {
  const known = new Set(before.recoveries?.map(({ id }) => id))
  for (const { number, key, cut } of recoveries.filter(({ id }) => !known.has(id))) {
    if ((await segmentAt(number)).descriptor.recoveryKeys?.includes(key) !== true) {
      throw new InvalidArgumentError(
        `This cluster was restored with the new key ${key}, so it must not continue the backup of the original one. Choose another directory`
      )
    }
    if (cut < before.end) {
      throw otherHistory(before)
    }
  }
}

function otherHistory (before: BackedUpStream): Error {
  return lostBlocks(
    'the catalog',
    `it lacks the backup's record at height ${
      before.end - 1
    }. Either its nodes have returned from older disks, or another cluster was restored from this backup and has continued it`,
    before
  )
}
