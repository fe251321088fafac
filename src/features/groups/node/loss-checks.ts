import { InvalidArgumentError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { groupOfStream, groupStreamName, kindOf, sourceOfGroupStream, wholeNameOf } from '../../../chain/index.js'
import { shareGroupOf } from '../../../chain/share-prefix.js'
import { PartitionGroup } from '../client/partition-group.js'
import { shell } from '../../../base/shell.js'
import type { Settings } from '../../../chain/index.js'
import type { Core } from '../../../node/feature.js'
import type { StreamLoss } from '../../../node/losses.js'

/** the time limit for listing the members on one partition, in ms */
const MEMBERS_TIMEOUT_MS = 4_000
const ASKED_AT_ONCE = 16

/**
 * Checks that a stream may get the durability `interval`. A power failure could then remove blocks that a group has
 * handled. The group would miss the next blocks at those heights, and then pause until an admin moves it.
 *
 * @throws {InvalidArgumentError} if the stream has a group
 */
export async function checkMayLoseBlocks ({ catalog, catalogStream }: Core, settings: Settings): Promise<void> {
  await catalogStream.catchUp()
  const whole = wholeNameOf(settings)
  const prefix = groupStreamName(whole, '')
  if ([...catalog.streams].some(({ name }) => name.startsWith(prefix) && kindOf(name).name === 'group')) {
    throw new InvalidArgumentError(
      `${whole} can't get the durability interval, because a power failure could then stop its groups. Delete them first. To see them, run: ${shell`catenary group list ${whole}`}`
    )
  }
}

/**
 * Checks that a native client doesn't delete a share group that is in use. Its consumers would create the group again
 * without noticing, and skip records. A node only deletes a share group after its gateway has checked the members.
 *
 * @throws {InvalidArgumentError}
 */
export async function checkShareGroupUnused (core: Core, { named, removed, author }: StreamLoss): Promise<void> {
  const { client, clock, members } = core
  const group = groupOfStream(named.name)
  if (kindOf(named.name).name !== 'group' || shareGroupOf(group) == null || members.has(author)) {
    return
  }
  await inParallel(removed, ASKED_AT_ONCE, async ({ name }) => {
    const signal = clock.timeout(MEMBERS_TIMEOUT_MS)
    const source = await client.openPartition(sourceOfGroupStream(name), { signal })
    const leaders = await new PartitionGroup(source, group).members({ signal })
    if (leaders.length > 0) {
      throw new InvalidArgumentError(
        `Group ${group} can't be deleted while Kafka's clients use it. Stop them, and try again a minute later`
      )
    }
  })
}
