/** How a member of a group of the consumer protocol is stored, and how its partitions are listed. */
import { isAssignorName, partitionId, splitPartitionId } from './assignors.js'
import { SEPARATOR } from './offset-codec.js'
import { KafkaConsumer } from './pb/kafka-group.pb.js'
import type { Partition } from './assignors.js'
import type { ConsumerMember } from './consumer.js'
import type { KafkaRuns } from './pb/kafka-group.pb.js'

/** the middle part of the key under which a member is stored, between the group's name and the member's id */
export const MEMBER = 'member'

export function memberKey (group: string, member: string): string {
  return [group, MEMBER, member].join(SEPARATOR)
}

/** Groups partitions by topic. Within each topic, the partition numbers are sorted in ascending order. */
export function byTopic (partitions: Iterable<Partition>): Array<{ topicId: string, partitions: number[] }> {
  return Array.from(
    Map.groupBy(Array.from(partitions, splitPartitionId), ([topicId]) => topicId),
    ([topicId, split]) => ({ topicId, partitions: split.map(([, index]) => index).sort((a, b) => a - b) })
  )
}

export function encodeMember (member: ConsumerMember): Uint8Array {
  const { subscription, assignor = '', assigned, revoking } = member

  return KafkaConsumer.encode({
    ...member,
    ...subscription,
    assignor,
    assigned: runsOf(assigned),
    revoking: runsOf(revoking)
  })
}

export function decodeMember (bytes: Uint8Array): ConsumerMember {
  const { peer, topics, pattern, assignor, assigned, revoking, ...member } = KafkaConsumer.decode(bytes)

  return {
    ...member,
    subscription: { peer, topics, pattern },
    assignor: isAssignorName(assignor) ? assignor : undefined,
    assigned: partitionsIn(assigned),
    revoking: partitionsIn(revoking)
  }
}

function runsOf (epochs: ReadonlyMap<Partition, number>): KafkaRuns[] {
  return byTopic(epochs.keys()).map(({ topicId, partitions }) => {
    const runs: Array<{ from: number, to: number, epoch: number }> = []
    for (const index of partitions) {
      const last = runs.at(-1)
      const epoch = epochs.get(partitionId(topicId, index))!
      if (last?.to === index && last.epoch === epoch) {
        last.to++
      } else {
        runs.push({ from: index, to: index + 1, epoch })
      }
    }
    return { topicId, runs }
  })
}

function partitionsIn (topics: readonly KafkaRuns[]): Map<Partition, number> {
  const epochs = new Map<Partition, number>()
  for (const { topicId, runs } of topics) {
    for (const { from, to, epoch } of runs) {
      for (let index = from; index < to; index++) {
        epochs.set(partitionId(topicId, index), epoch)
      }
    }
  }

  return epochs
}
