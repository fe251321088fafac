import { unlessAborted } from '../../src/base/abort.js'
import { groupStreamName } from '../../src/chain/index.js'
import { changedCalls } from './changed-connector.js'
import type { Run } from '../../src/chain/heights.js'
import type { SettledLease } from '../../src/features/groups/rules/types.js'
import type { GroupReport } from '../../src/features/groups/protocol/service.js'
import type { Setup } from './support.js'
import type { CallsByName } from './changed-connector.js'

/**
 * Gives the stream a group whose coordinator leases all blocks to its only member, and again those that come back.
 *
 * @param onSettled - called with what the member reports; returns what other members have by then
 */
export function groupOf (
  { connector, cluster, stream, log }: Setup,
  onSettled: (settled: SettledLease) => readonly Run[] = () => []
): void {
  const { stream: own } = cluster.create({
    settings: { ...log.settings, erasable: undefined, name: groupStreamName(stream.name, 'billing') },
    nonce: 'ab'.repeat(16)
  }, connector.peerId)
  const report = {
    stream: own,
    source: stream.id,
    order: 'any',
    sessionTimeoutMs: 30_000,
    maxDeliveries: 0
  } as GroupReport
  let free: readonly Run[] = [{ from: 0, to: log.end }]
  let news = Promise.withResolvers<void>()
  const coordinator: Partial<CallsByName> = {
    createGroup: async () => report,
    groupCredit: async () => {},
    settleLeases: async (_peer, { leases }) => {
      free = [...free, ...leases.flatMap(({ how, runs }) => how === 'returned' ? runs : [])]
      news.resolve()
      return leases.flatMap(onSettled)
    },
    async *subscribe (_peer, _request, signal) {
      for (let lease = 1;; lease++) {
        while (free.length === 0) {
          news = Promise.withResolvers()
          await unlessAborted(news.promise, signal)
        }
        const runs = [...free].sort((a, b) => a.from - b.from)
        free = []
        yield { type: 'leased', lease, fence: lease, deliveries: 1, runs }
      }
    }
  }
  Object.assign(connector, changedCalls(coordinator, connector))
}
