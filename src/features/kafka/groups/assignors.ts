/** Computes which member of a group of the consumer protocol should own each partition. */
import { groupBy } from '../../../base/group-by.js'

/** A topic's id, a colon, and the number of one of its partitions. */
export type Partition = string

export interface Topic {
  readonly id: string
  readonly partitions: number
}

export interface Subscriber {
  readonly id: string
  readonly instance?: string | undefined
  /** members with the same subscription should share this list: the work grows with the number of different ones */
  readonly topics: readonly Topic[]
  /** the partitions that it owns */
  readonly assigned: Iterable<Partition>
  /** the partitions that it was to own so far */
  readonly target: Iterable<Partition>
}

/** Returns the partitions of each subscriber, in the order of the subscribers. */
type Assignor = (subscribers: readonly Subscriber[]) => Partition[][]

export const ASSIGNORS = { uniform, range } satisfies Record<string, Assignor>
export type AssignorName = keyof typeof ASSIGNORS

export function isAssignorName (name: string): name is AssignorName {
  return Object.hasOwn(ASSIGNORS, name)
}

export function partitionId (topicId: string, index: number): Partition {
  return `${topicId}:${index}`
}

export function splitPartitionId (partition: Partition): readonly [topicId: string, index: number] {
  const at = partition.indexOf(':')

  return [partition.slice(0, at), Number(partition.slice(at + 1))]
}

/** Topics that have the same subscribers, so that their partitions are interchangeable. */
interface Pool {
  /** the indexes of the subscribers */
  readonly members: readonly number[]
  readonly topics: Topic[]
}

function poolsOf (subscribers: readonly Subscriber[]): Pool[] {
  const lists = [...groupBy(subscribers.keys(), index => subscribers[index]!.topics)]
  const listsOfTopic = new Map<string, { readonly topic: Topic, readonly lists: number[] }>()
  lists.forEach(([topics], list) => {
    for (const topic of topics) {
      const entry = listsOfTopic.get(topic.id) ?? { topic, lists: [] }
      listsOfTopic.set(topic.id, entry)
      entry.lists.push(list)
    }
  })

  return Array.from(groupBy(listsOfTopic.values(), entry => entry.lists.join()).values(), entries => ({
    members: entries[0]!.lists.flatMap(list => lists[list]![1]),
    topics: entries.map(({ topic }) => topic)
  }))
}

/** Gives each topic's partitions in consecutive runs to its subscribers, so topics of equal size line up for joins. */
function range (subscribers: readonly Subscriber[]): Partition[][] {
  const result = subscribers.map((): Partition[] => [])
  const names = subscribers.map(({ instance, id }) => instance ?? id)
  const byName = (a: number, b: number): number => {
    if (names[a] === names[b]) {
      return a - b
    }
    return names[a]! < names[b]! ? -1 : 1
  }
  for (const { members, topics } of poolsOf(subscribers)) {
    const sorted = members.toSorted(byName)
    for (const { id, partitions } of topics) {
      for (let rank = 0, next = 0; next < partitions; rank++) {
        const end = next + Math.floor(partitions / sorted.length) + Number(rank < partitions % sorted.length)
        while (next < end) {
          result[sorted[rank]!]!.push(partitionId(id, next++))
        }
      }
    }
  }

  return result
}

/**
 * Leaves partitions with their owners, gives each free one to the subscriber with the fewest, and then moves one while
 * its owner has at least two more than another subscriber.
 */
function uniform (subscribers: readonly Subscriber[]): Partition[][] {
  const counts = subscribers.map(() => 0)
  const free = new Map<Partition, Shares>()
  const pools = poolsOf(subscribers).map(({ members, topics }) => {
    const shares = new Shares(members, counts)
    for (const { id, partitions } of topics) {
      for (let index = 0; index < partitions; index++) {
        free.set(partitionId(id, index), shares)
      }
    }
    return shares
  })

  // a member gives up the partitions that it got last, so those that it doesn't own yet come last
  for (const kept of ['assigned', 'target'] as const) {
    subscribers.forEach((subscriber, member) => {
      for (const partition of subscriber[kept]) {
        if (free.get(partition)?.give(member, partition) === true) {
          free.delete(partition)
        }
      }
    })
  }
  for (const [partition, shares] of free) {
    shares.give(shares.poorest(), partition)
  }
  while (pools.filter(shares => shares.balance()).length > 0) {
    // a move in one pool can allow one in another
  }

  const result = subscribers.map((): Partition[] => [])
  for (const [member, partitions] of pools.flatMap(shares => [...shares.held])) {
    partitions.forEach(partition => result[member]!.push(partition))
  }

  return result
}

/** The division of one pool among its subscribers. */
class Shares {
  /** by member, in the order in which it got them */
  readonly held = new Map<number, Partition[]>()
  readonly #members: readonly number[]
  readonly #isMember: ReadonlySet<number>
  /** the number of partitions of each member in all pools */
  readonly #counts: number[]
  /** the members that had the fewest when that was last determined, and how many they had */
  #poorest: number[] = []
  #fewest = 0

  constructor (members: readonly number[], counts: number[]) {
    this.#members = members
    this.#isMember = new Set(members)
    this.#counts = counts
  }

  /** Returns false if the member doesn't subscribe to the pool. */
  give (member: number, partition: Partition): boolean {
    if (!this.#isMember.has(member)) {
      return false
    }
    this.held.set(member, this.held.get(member) ?? []).get(member)!.push(partition)
    this.#counts[member]!++

    return true
  }

  /** Returns a subscriber with the fewest partitions, provided that none has fallen below them since the last call. */
  poorest (): number {
    while (this.#poorest.length > 0 && this.#counts[this.#poorest.at(-1)!] !== this.#fewest) {
      this.#poorest.pop()
    }
    if (this.#poorest.length === 0) {
      this.#fewest = Math.min(...this.#members.map(member => this.#counts[member]!))
      this.#poorest = this.#members.filter(member => this.#counts[member] === this.#fewest).reverse()
    }

    return this.#poorest.at(-1)!
  }

  /** Moves partitions from the members with the most. Returns true if it has moved any. */
  balance (): boolean {
    const counts = this.#counts
    const owners = [...this.held]
    this.#poorest = []
    let hasMoved = false
    for (let most = Math.max(...owners.map(([owner]) => counts[owner]!)); most >= counts[this.poorest()]! + 2; most--) {
      for (const [owner, partitions] of owners) {
        if (counts[owner] === most && partitions.length > 0 && most >= counts[this.poorest()]! + 2) {
          this.give(this.poorest(), partitions.pop()!)
          counts[owner]--
          hasMoved = true
        }
      }
    }

    return hasMoved
  }
}
