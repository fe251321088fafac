/** Computes which member of a group of the consumer protocol should own each partition. */

/** A topic's id, a colon, and the number of one of its partitions. */
export type Partition = string

export interface Topic {
  readonly id: string
  readonly partitions: number
}

export interface Subscriber {
  readonly id: string
  readonly instance?: string | undefined
  /**
   * The topics that the member subscribes to. Members with the same subscription should share one array, because the
   * work grows with the number of different arrays.
   */
  readonly topics: readonly Topic[]
  /** the partitions that the member owns */
  readonly assigned: Iterable<Partition>
  /** the partitions that the previous assignment gave the member, which it may not own yet */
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
  const lists = [...Map.groupBy(subscribers.keys(), index => subscribers[index]!.topics)]
  const listsOfTopic = new Map<string, { readonly topic: Topic, readonly lists: number[] }>()
  lists.forEach(([topics], list) => {
    for (const topic of topics) {
      const entry = listsOfTopic.get(topic.id) ?? { topic, lists: [] }
      listsOfTopic.set(topic.id, entry)
      entry.lists.push(list)
    }
  })

  return Array.from(Map.groupBy(listsOfTopic.values(), entry => entry.lists.join()).values(), entries => ({
    members: entries[0]!.lists.flatMap(list => lists[list]![1]),
    topics: entries.map(({ topic }) => topic)
  }))
}

/**
 * Gives each subscriber a consecutive range of each topic's partitions. In topics with the same subscribers and the
 * same number of partitions, a member thus gets the same partition numbers, which lets it join their records.
 */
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
 * Spreads the partitions evenly, and moves as few as possible. Partitions first stay with their owners, and each free
 * partition goes to the subscriber with the fewest. Partitions then move for as long as an owner has at least two more
 * than another subscriber.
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

  // When `Shares.balance` takes partitions from a member, it starts with those that the member was given last. So a
  // member is first given the partitions that it already owns, which makes them the last to move.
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
    // A move in one pool can make a move in another pool possible, so this repeats until nothing moves.
  }

  const result = subscribers.map((): Partition[] => [])
  for (const [member, partitions] of pools.flatMap(shares => [...shares.held])) {
    partitions.forEach(partition => result[member]!.push(partition))
  }

  return result
}

/** Divides the partitions of one pool (topics with the same subscribers) among those subscribers. */
class Shares {
  /** the partitions of each member, in the order in which the member got them */
  readonly held = new Map<number, Partition[]>()
  readonly #members: readonly number[]
  readonly #isMember: ReadonlySet<number>
  /** the number of partitions of each member in all pools */
  readonly #counts: number[]
  /** the members that had the fewest partitions when `poorest` last compared all members */
  #poorest: number[] = []
  /** how many partitions each member in `#poorest` had */
  #fewest = 0

  constructor (members: readonly number[], counts: number[]) {
    this.#members = members
    this.#isMember = new Set(members)
    this.#counts = counts
  }

  /** Gives a partition to a member. Returns false if the member doesn't subscribe to the pool. */
  give (member: number, partition: Partition): boolean {
    if (!this.#isMember.has(member)) {
      return false
    }
    this.held.set(member, this.held.get(member) ?? []).get(member)!.push(partition)
    this.#counts[member]!++

    return true
  }

  /**
   * Returns a subscriber with the fewest partitions. The result is only right if no member's number of partitions has
   * fallen below `#fewest` since the last call.
   */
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

  /**
   * Moves partitions from the members with the most partitions to those with the fewest. Returns true if it has moved
   * any.
   */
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
