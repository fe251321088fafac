/** A new group without the option `from` begins at the start, but only where that is also the end. */
import { InvalidArgumentError, StreamNotFoundError, StreamRemovedError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { groupStreamName, wholeNameOf } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { CallLimits } from '../../../client/routing/router.js'

const PARTITIONS_AT_ONCE = 8

/**
 * Records that are written during this call don't count, so a program may start a consumer and then write.
 *
 * @throws {InvalidArgumentError} if the group doesn't exist, and one of the partitions already has a record
 */
export async function checkStartIsClear (
  partitions: readonly Partition[],
  group: string,
  limits: CallLimits
): Promise<void> {
  const { context: { metadata, router, options: { clock } }, settings } = partitions[0]!
  const { signal } = limits
  const now = clock.nowMicros()
  // A partition that was added later only gets its part of an existing group with its first member.
  const request = { key: { name: groupStreamName(wholeNameOf(settings), group) }, limit: 1 }
  const hasRecord = async (partition: Partition): Promise<boolean> => {
    for await (const { timestamp } of partition.stream({ limit: 1, fresh: true, signal })) {
      return timestamp <= now
    }
    return false
  }
  const exists = await router.call(
    { anyNodeTo: `make group ${group}` },
    async (peer, signal) => await isFound(metadata.ask(peer, request, signal)),
    limits
  )
  if (exists || !(await inParallel(partitions, PARTITIONS_AT_ONCE, hasRecord)).includes(true)) {
    return
  }
  // Another member may have created the group meanwhile, or the first node may have been behind.
  if (!await router.repeat(signal, async signal => await isFound(metadata.lookup(request, signal)))) {
    throw new InvalidArgumentError(
      `Group ${group} wasn't created, because ${
        wholeNameOf(settings)
      } already has records. Say where the group begins, with the option from or with --from: start handles these records, and end skips them`
    )
  }
}

async function isFound (lookup: Promise<unknown>): Promise<boolean> {
  try {
    await lookup
    return true
  } catch (err) {
    if (err instanceof StreamNotFoundError || err instanceof StreamRemovedError) {
      return false
    }
    throw err
  }
}
