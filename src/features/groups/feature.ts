import { served, servedStream } from '../../node/served.js'
import { GroupMonitor } from './node/group-monitor.js'
import { NodeGroupService } from './node/group-service.js'
import { missedDeletes } from './node/group-source.js'
import { checkMayLoseBlocks, checkShareGroupUnused } from './node/loss-checks.js'
import { GROUP, SUBSCRIBE } from './protocol/calls.js'
import type { Feature, NodeFeature } from '../../node/feature.js'
import type { UnattendedGroup } from './node/dead-letter-guard.js'
import type { CommittedPosition } from './rules/types.js'

export interface GroupsFeature extends NodeFeature {
  readonly group: NodeGroupService
  /** Other features add functions here that return the positions of their own groups, for the metrics of lag. */
  readonly positions: Set<() => Iterable<CommittedPosition>>
  /** Other features add functions here that are regularly told of each group with dead letters and without members. */
  readonly onUnattended: Set<(group: UnattendedGroup) => void>
}

export const groups: Feature<GroupsFeature> = {
  name: 'groups',
  create (core) {
    const group = new NodeGroupService(core)
    const positions: GroupsFeature['positions'] = new Set()
    const onUnattended: GroupsFeature['onUnattended'] = new Set()
    missedDeletes(core.meter) // The counter is created now, so that an alert sees its first increase from 0.

    return {
      group,
      positions,
      onUnattended,
      services: [
        { name: 'groups', stop: () => group.stop() },
        new GroupMonitor({ ...core, services: { ...core.services, group }, positions, onUnattended })
      ],
      protocols: [served(GROUP, group), servedStream(SUBSCRIBE, (...asked) => group.subscribe(...asked))],
      // Groups hold no copies that an erasure would have to remove. The reason of a dead letter may quote its block,
      // but erasing the block destroys the key with which the reason is encrypted.
      copies: 'none',
      losses: {
        // A group counts the records that it has missed, and a dead letter is copied even if its record is gone.
        records: 'unaffected',
        durability: async ({ descriptor }) => await checkMayLoseBlocks(core, descriptor.settings),
        async stream (loss) {
          await checkShareGroupUnused(core, loss)
          if (!loss.dropDeadLetters) {
            await group.deadLetters.secure(loss.removed)
          }
        }
      }
    }
  }
}
