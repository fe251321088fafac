/**
 * Refuses a removal or a reset that would drop dead letters which are still to be copied to another stream. The dead
 * letters of a group without such a stream aren't protected: they are a part of the state that its admin gives up.
 */
import { withTimeout } from '../../../base/deadline.js'
import { BusyError, DeadLettersError, StreamRemovedError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { groupOfStream, kindOf, pipelineOfStream, sourceOfGroupStream } from '../../../chain/index.js'
import { DEAD_LETTER_TOPIC, shareGroupOf } from '../../../chain/share-prefix.js'
import { deadLetterWriterName } from '../client/dead-letter-writer-name.js'
import { logOf, readHistory, stateOf } from './group-log.js'
import type { Clock } from '../../../base/clock.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { CatalogActor, NamedStream } from '../../../cluster/catalog.js'
import type { GroupState } from '../rules/group-state.js'

/** the time limit for reading a group's state, in ms. It is shorter than a client waits for a command */
const READ_TIMEOUT_MS = 4_000
/** the number of groups' partitions that are checked concurrently */
const CHECKED_AT_ONCE = 16

/** The group of one partition, while it has dead letters and no member that could copy them. */
export interface UnattendedGroup {
  readonly name: string
  /** the group's own stream */
  readonly stream: StreamId
  readonly source: StreamId
}

export interface DeadLetterGuardOptions {
  readonly catalog: Pick<CatalogActor, 'allStreams' | 'kafkaGroupConfigs'>
  /** the node's own client */
  readonly client: CoreClient
  readonly clock: Clock
}

export class DeadLetterGuard {
  /** Tries to move the dead letters of a share group to their topic, and never rejects. The gateway sets this. */
  mover: ((group: UnattendedGroup) => Promise<void>) | undefined
  readonly #options: DeadLetterGuardOptions

  constructor (options: DeadLetterGuardOptions) {
    this.#options = options
  }

  /**
   * Resolves once the groups among these streams have no dead letter to copy from the height `from` on.
   *
   * @throws {DeadLettersError} if one has; {@link BusyError} if the state of a group can't be read
   */
  async secure (streams: readonly NamedStream[], from: Height = 0): Promise<void> {
    await inParallel(this.#copying(streams), CHECKED_AT_ONCE, async group => {
      const name = groupOfStream(group.name)
      let state = await this.#read(group)
      if (hasDeadLetters(state, from) && this.mover != null && this.#shareGroupOf(group) != null) {
        await this.mover({ name, stream: group.stream, source: state!.settings.source })
        state = await this.#read(group)
      }
      if (hasDeadLetters(state, from)) {
        throw this.#refusal(group)
      }
    })
  }

  /** Works like `secure` for the current state of a group, but moves nothing. @throws {DeadLettersError} */
  check (group: NamedStream, state: GroupState, from: Height): void {
    if (hasDeadLetters(state, from) && this.#copying([group]).length > 0) {
      throw this.#refusal(group)
    }
  }

  /**
   * Returns the groups that have a stream for their dead letters. A share group names it in a config. The members of a
   * native group create a pipeline to it before they join, so the catalog knows of both.
   */
  #copying (streams: readonly NamedStream[]): NamedStream[] {
    const { catalog } = this.#options
    let pipelines: ReadonlySet<string> | undefined

    return streams.filter(({ name }) => kindOf(name).name === 'group').filter(group => {
      const id = this.#shareGroupOf(group)
      if (id != null) {
        const configs = catalog.kafkaGroupConfigs.get(id)?.entries ?? []
        return configs.some(({ name, value = '' }) => name === DEAD_LETTER_TOPIC && value !== '')
      }
      pipelines ??= this.#pipelineNames()
      return pipelines.has(deadLetterWriterName(sourceOfGroupStream(group.name), groupOfStream(group.name)))
    })
  }

  /** Returns the names of all pipelines, including those whose targets can still be undeleted. */
  #pipelineNames (): Set<string> {
    const all = [...this.#options.catalog.allStreams.byId.values()]

    return new Set(all.filter(({ name }) => kindOf(name).name === 'pipeline').map(({ name }) => pipelineOfStream(name)))
  }

  #shareGroupOf ({ name }: NamedStream): string | undefined {
    return shareGroupOf(groupOfStream(name))
  }

  /** Returns a group's committed state; undefined if the group has none yet, or was just removed. */
  async #read ({ stream, name }: NamedStream): Promise<GroupState | undefined> {
    const { client, clock } = this.#options
    try {
      return await withTimeout(clock, READ_TIMEOUT_MS, undefined, async signal => {
        const own = await client.openPartition(stream, { signal })
        const { end } = await own.tail({ fresh: true, signal })
        return end === 0 ? undefined : stateOf(await readHistory(logOf(own), stream, signal), clock)
      })
    } catch (err) {
      if (err instanceof StreamRemovedError) {
        return undefined
      }
      throw new BusyError(
        `Group ${
          groupOfStream(name)
        } may have dead letters that would be lost, but its state can't be read. Try again later, or pass dropDeadLetters (--drop-dead-letters)`
      )
    }
  }

  /** The error names neither the source nor the target, which a Kafka client may not be allowed to know of. */
  #refusal (group: NamedStream): DeadLettersError {
    const remedy = this.#shareGroupOf(group) == null
      ? 'To copy them, run a member with the option deadLetters. To drop them, use catenary group skip --all'
      : `The nodes' logs show why they can't be moved. Repair that, and try again. To drop them, delete the group's config ${DEAD_LETTER_TOPIC}`

    return new DeadLettersError(groupOfStream(group.name), `${remedy}, or pass dropDeadLetters (--drop-dead-letters)`)
  }
}

/** Returns true if a group has a dead letter at or above a height. */
export function hasDeadLetters (state: GroupState | undefined, from: Height): boolean {
  return [...state?.deadLetters.keys() ?? []].some(height => height >= from)
}
