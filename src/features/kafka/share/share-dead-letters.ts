/**
 * Keeps room for the dead letters of one partition's native group. A native group without room pauses, and would
 * deliver a rejected record again. With a topic for dead letters, they are moved there. Without one, the oldest are
 * dropped.
 */
import PQueue from 'p-queue'
import { Cancellation } from '../../../base/abort.js'
import { BusyError } from '../../../base/errors.js'
import { SingleFlight } from '../../../base/single-flight.js'
import { countOf } from '../../../chain/heights.js'
import { pipelineStreamName, wholeNameOf } from '../../../chain/index.js'
import { DEAD_LETTERS_MAX } from '../../../chain/pb/options.pb.js'
import { deadLetterCalls, DeadLetters } from '../../groups/client/dead-letters.js'
import { SHARE_PREFIX } from '../../../chain/share-prefix.js'
import { partitionOf } from '../topics/topics.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { bytesIn } from './acquired-batches.js'
import { whyUnfitForDeadLetters } from './group-configs.js'
import { firstRecords, splitByRuns } from './record-locks.js'
import { shareSettingsOf } from './share-settings.js'
import { COMMAND_BYTES } from '../admin/config-admin.js'
import { mayUseTopic } from '../topics/topic-access.js'
import { copierName, deadLetterCopiers } from './share-catalog.js'
import type { StreamId } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { Part } from '../../groups/client/leased-blocks.js'
import type { DeadLetter } from '../../groups/protocol/service.js'
import type { GatewayRuntime } from '../runtime.js'

/** the number of the newest dead letters that a full group keeps if it has no topic for them */
export const DEAD_LETTERS_KEPT = DEAD_LETTERS_MAX / 2
/** the maximum number of groups' partitions that have copied dead letters to one topic. Each leaves a small stream */
const COPIERS_MAX = 2_048
/** how often a change of the topic is looked for, and a failure is retried, in ms */
const MAINTAIN_EVERY_MS = 2_000
/** how often copies that wait for a quota check it again, in ms */
const QUOTA_EVERY_MS = 250

/** One partition of a share group. */
export interface SharedPartitionOptions {
  /** the id of the share group */
  readonly group: string
  readonly source: Partition
  /** the native group's own stream */
  readonly stream: StreamId
}

/** The running copy to a topic. */
interface Copying {
  /** differs if the target or the form of the copies does */
  readonly key: string
  readonly letters: DeadLetters
  readonly end: Cancellation
}

export class ShareDeadLetters {
  /** true while the native group is paused because it has no room */
  isFull = false
  readonly #runtime: GatewayRuntime
  readonly #options: SharedPartitionOptions
  readonly #signal: AbortSignal
  readonly #calls: ReturnType<typeof deadLetterCalls>
  /** Everything that uses or changes `#room` runs in this queue. */
  readonly #turns = new PQueue({ concurrency: 1 })
  readonly #configuring = new SingleFlight(async () => await this.#configure())
  /** the number of further dead letters for which the native group is known to have room */
  #room = 0
  #copying: Copying | undefined
  #lastWarning = ''

  /** @param signal - aborts when this node has left the native group */
  constructor (runtime: GatewayRuntime, options: SharedPartitionOptions, signal: AbortSignal) {
    this.#runtime = runtime
    this.#options = options
    this.#signal = signal
    this.#calls = deadLetterCalls(options.source.context, options.stream)
  }

  /** Follows the group's configs, and ends a pause for lack of room, until the signal aborts. Never rejects. */
  async run (): Promise<void> {
    while (!this.#signal.aborted) {
      await this.#orWarn(this.#configuring.run())
      if (this.isFull) {
        await this.#orWarn(this.#turns.add(async () => await this.#makeRoom()))
      }
      await this.#runtime.clock.delay(MAINTAIN_EVERY_MS, this.#signal)
    }
  }

  /**
   * Calls `report` for as many records at a time as the native group has room for.
   *
   * @throws {KafkaError} if no room can be made. The group then pauses, and delivers the remaining records again later
   */
  async add (parts: readonly Part[], report: (parts: readonly Part[]) => Promise<void>): Promise<void> {
    await this.#turns.add(async () => {
      for (let left = parts; left.length > 0;) {
        if (this.#room === 0) {
          await this.#orWarn(this.#makeRoom())
        }
        if (this.#room === 0) {
          await report(left).catch(() => {/* the group refuses this report, and pauses */})
          throw new KafkaError(
            KAFKA.kafkaStorageError,
            `The group has no quota left for dead letters: ${this.#lastWarning}`
          )
        }
        const some = firstRecords(left, this.#room)
        left = splitByRuns(left, some).outside
        this.#room -= countOf(some)
        await report(some)
      }
    })
  }

  /** Resolves once the group's topic has all of the present dead letters. @throws if any of them can't be copied */
  async flush (): Promise<void> {
    if ((await this.#calls.list(this.#signal)).length === 0) {
      return
    }
    await this.#configuring.run()
    await this.#copying?.letters.copyAll(this.#signal)
    const left = await this.#calls.list(this.#signal)
    if (left.length > 0) {
      throw new BusyError(`${left.length} are still waiting`)
    }
  }

  async #makeRoom (): Promise<void> {
    const { list, settle } = this.#calls
    const letters = await list(this.#signal)
    this.#room = DEAD_LETTERS_MAX - letters.length
    if (this.#room > 0) {
      return
    }
    // Another node may just have set a topic, whose dead letters must not be dropped.
    await this.#runtime.catalogStream.recheck().catch(() => {/* the configs that this node knows apply */})
    await this.#configuring.run()
    if (shareSettingsOf(this.#runtime.catalog, this.#options.group).deadLetterTopic === '') {
      const oldest = letters.toSorted((a, b) => a.timestamp - b.timestamp).slice(0, -DEAD_LETTERS_KEPT)
      await settle(oldest.map(({ height }) => height), this.#signal)
      this.#room = oldest.length
    } else if (this.#copying != null) {
      await this.#orWarn(this.#copying.letters.copyAll(this.#signal))
      this.#room = DEAD_LETTERS_MAX - (await list(this.#signal)).length
    }
  }

  /** Starts, replaces or ends the copying, as the configs demand. @throws if the group's topic can't be used */
  async #configure (): Promise<void> {
    const { catalog } = this.#runtime
    const { group, source } = this.#options
    const { deadLetterTopic: topic, copiesRecords } = shareSettingsOf(catalog, group)
    const unfit = topic === '' ? undefined : whyUnfitForDeadLetters(this.#runtime, topic) ?? this.#whyForbidden()
    // The target is always partition 0, so that repeats and erasures find a copy even after the topic has grown.
    const target = unfit == null ? partitionOf(catalog, topic, 0)?.stream : undefined
    const key = `${target} ${copiesRecords}`
    if (this.#copying?.key === key) {
      return
    }
    this.#copying?.end.abort(new Error('The configs of the group have changed'))
    this.#copying = undefined
    if (unfit != null) {
      throw new KafkaError(KAFKA.invalidConfig, `Topic ${topic} can't take dead letters, because ${unfit}`)
    }
    const name = copierName(group, source.id)
    if (target != null && await this.#needsCopier(topic, name)) {
      const letters = await DeadLetters.open({
        sign: false, // A node is no author.
        ...this.#calls,
        name,
        group: SHARE_PREFIX + group,
        source,
        target,
        streams: source.context.streams,
        context: source.context,
        headersOf: letter => this.#headersOf(letter),
        omitsContent: !copiesRecords,
        isHidden: height => height < (catalog.byStream(source.id)?.kafkaStart ?? 0),
        admit: async (copies, signal) => await this.#chargeAuthor(target, copies, signal)
      }, this.#signal)
      this.#copying = { key, letters, end: new Cancellation(this.#signal) }
      void this.#orWarn(letters.keepCopying(this.#copying.end.signal))
    }
  }

  /** Counts copies against the quota for writes of the client that has chosen the topic, once that quota has room. */
  async #chargeAuthor (target: StreamId, copies: readonly Uint8Array[], signal: AbortSignal): Promise<void> {
    const { access: { rates }, catalog, clock } = this.#runtime
    const author = shareSettingsOf(catalog, this.#options.group).deadLetterAuthor
    while (rates.over(author, 'append', target) != null) {
      await clock.delay(QUOTA_EVERY_MS, signal)
      signal.throwIfAborted()
    }
    rates.count(author, 'append', target, { bytes: bytesIn(copies), blocks: copies.length })
  }

  /** The group may have got this source after its configs were set, and permissions may have changed since. */
  #whyForbidden (): string | undefined {
    const { group, source } = this.#options
    const { deadLetterTopic: topic, deadLetterAuthor: author } = shareSettingsOf(this.#runtime.catalog, group)
    const isAllowed = mayUseTopic(this.#runtime, author, 'read', wholeNameOf(source.settings)) &&
      mayUseTopic(this.#runtime, author, 'append', topic)

    return isAllowed
      ? undefined
      : `${author.principal} has chosen it, and may not write to it or may not read ${source.name}. Set the config again with a login that may`
  }

  /**
   * Returns true if the copier exists, or if there are dead letters to copy. A new copier creates a stream, which
   * counts against the quota of the client that has chosen the topic.
   */
  async #needsCopier (topic: string, name: string): Promise<boolean> {
    const { catalog, changeQuota } = this.#runtime
    if (catalog.byName(pipelineStreamName(topic, name)) != null) {
      return true
    }
    if ((await this.#calls.list(this.#signal)).length === 0) {
      return false
    }
    if (deadLetterCopiers(catalog).filter(({ target }) => target.name === topic).length >= COPIERS_MAX) {
      throw new KafkaError(
        KAFKA.invalidConfig,
        `Topic ${topic} has dead letters from ${COPIERS_MAX} partitions of groups, which is the limit. Use another topic`
      )
    }
    changeQuota.count(
      shareSettingsOf(catalog, this.#options.group).deadLetterAuthor.peer,
      undefined,
      topic,
      COMMAND_BYTES
    )

    return true
  }

  /** Returns the headers that Kafka gives to a dead letter. */
  #headersOf ({ height, deliveries, reason }: DeadLetter): Record<string, string | number> {
    const { group, source: { settings } } = this.#options

    return {
      '__dlq.errors.topic': wholeNameOf(settings),
      '__dlq.errors.partition': settings.partition ?? 0,
      '__dlq.errors.offset': height,
      '__dlq.errors.group': group,
      '__dlq.errors.delivery.count': deliveries,
      '__dlq.errors.message': reason
    }
  }

  /** Waits for work, and logs its failure unless the last one was the same. */
  async #orWarn (work: Promise<void>): Promise<void> {
    const { group, source } = this.#options
    await work.catch((err: unknown) => {
      const { message } = err as Error
      if (message !== this.#lastWarning && !this.#signal.aborted) {
        this.#runtime.logger('kafka')
          .warn('could not move the dead letters of share group %s on %s, will retry: %s', group, source.name, message)
      }
      this.#lastWarning = message
    })
  }
}
