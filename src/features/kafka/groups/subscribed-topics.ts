/** Finds the topics of the subscriptions in groups of the consumer protocol. */
import { nextTurn } from '../../../base/clock.js'
import { partitionName } from '../../../chain/index.js'
import { allTopics, partitionOf, topicId, topicOf } from '../topics/topics.js'
import { partitionId, splitPartitionId } from './assignors.js'
import { compile } from '../wire/regular-expression.js'
import type { StreamId } from '../../../chain/index.js'
import type { NamedStream } from '../../../cluster/catalog.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Partition, Topic } from './assignors.js'
import type { Surroundings } from './consumer.js'

/** how long the matching of names may run before other work gets a turn, in ms */
const SLICE_MS = 5

type Runtime = Pick<GatewayRuntime, 'access' | 'catalog' | 'clock'>

/** The topics in the catalog at one moment. Each topic is represented by its partition 0. */
interface Snapshot {
  readonly byName: ReadonlyMap<string, NamedStream>
  readonly byId: ReadonlyMap<string, NamedStream>
}

/** The names in a snapshot that a regular expression matches. */
export interface Matches {
  readonly snapshot: Snapshot
  readonly names: readonly string[]
}

export class SubscribedTopics {
  readonly #runtime: Runtime
  #snapshot: (Snapshot & { readonly end: number, readonly unchanged: AbortSignal }) | undefined

  constructor (runtime: Runtime) {
    this.#runtime = runtime
  }

  /** the current topics. This is a new object after each change of the catalog or of a permission */
  get snapshot (): Snapshot {
    const { catalog, access: { unchanged } } = this.#runtime
    if (this.#snapshot?.end !== catalog.end || this.#snapshot.unchanged !== unchanged) {
      const topics = allTopics(catalog)
      this.#snapshot = {
        end: catalog.end,
        unchanged,
        byName: new Map(topics.map(first => [first.name, first])),
        byId: new Map(topics.map(first => [topicId([first]), first]))
      }
    }

    return this.#snapshot
  }

  /**
   * Returns the topic names that a regular expression matches from start to end. The expression has the syntax of RE2,
   * which matches in linear time.
   *
   * @param before - an earlier result for the same expression. The names that were tested for it aren't tested again
   * @throws {KafkaError} if the expression is invalid or too large
   */
  async match (pattern: string, before: Matches | undefined): Promise<Matches> {
    const { clock } = this.#runtime
    const { snapshot } = this
    const names = before?.names.filter(name => snapshot.byName.has(name)) ?? []
    let expression = before == null ? compile(pattern) : undefined
    let sliceMs = clock.nowMs()
    for (const name of snapshot.byName.keys()) {
      if (before?.snapshot.byName.has(name) !== true) {
        expression ??= compile(pattern)
        if (expression.testExact(name)) {
          names.push(name)
        }
      }
      if (clock.nowMs() - sliceMs >= SLICE_MS) {
        await nextTurn(clock)
        sliceMs = clock.nowMs()
      }
    }

    return { snapshot, names }
  }

  /**
   * Returns the function that finds a member's topics during one heartbeat. Members with equal subscriptions get the
   * same array from it.
   */
  resolver (matches: ReadonlyMap<string, Matches>): Surroundings['topicsOf'] {
    const { access, catalog } = this.#runtime
    const resolved = new Map<string, readonly Topic[]>()

    return ({ subscription: { peer, topics, pattern }, isLoggedIn, host }) => {
      // As in Kafka, a member's host begins with a slash. The host only matters if an ACL names one.
      const caller = { peer, host: catalog.rules.acls.hasHosts ? host.slice(1) : '' }
      const mayRead = ({ stream }: NamedStream): boolean =>
        access.may(caller, 'find', { stream }) && access.may(caller, 'read', { stream })
      const key = [isLoggedIn ? `${peer} ${caller.host}` : '', topics.join(), pattern].join('\n')
      if (!resolved.has(key)) {
        const { byName } = this.snapshot
        const found = [...new Set([...topics, ...matches.get(pattern)?.names ?? []])].sort()
          .flatMap(name => byName.get(name) ?? [])
          .filter(first => !isLoggedIn || mayRead(first))
          .map(first => ({ id: topicId([first]), partitions: catalog.partitionCount(first.stream) }))
        resolved.set(key, found.filter(({ partitions }) => partitions > 0))
      }
      return resolved.get(key)!
    }
  }

  /**
   * Returns a stream's topic id and partition number, as a `Partition`. If the stream belongs to no topic, returns an
   * empty string, which no member owns.
   */
  partitionOf (stream: StreamId): Partition {
    const { catalog } = this.#runtime
    const found = topicOf(catalog, stream)

    return found == null ? '' : partitionId(topicId([partitionOf(catalog, found.topic, 0)!]), found.partition)
  }

  /** Returns the stream of a partition; undefined if its topic no longer exists. */
  streamOf (partition: Partition): StreamId | undefined {
    const [id, index] = splitPartitionId(partition)
    const first = this.snapshot.byId.get(id)

    return first && this.#runtime.catalog.byName(partitionName(first.name, index))?.stream
  }
}
