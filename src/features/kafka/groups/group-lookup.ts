/** Finds the coordinator for a request about a group, after checking that the client may use the group. */
import { withDeadline } from '../../../base/deadline.js'
import { DeadLettersError, NotMasterError } from '../../../base/errors.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { knowsGrants } from '../topics/topic-access.js'
import { GROUP_STREAMS, openStreamOfGroup, streamNameOfGroup } from '../group-streams.js'
import type { StreamId } from '../../../chain/index.js'
import type { NamedStream } from '../../../cluster/catalog.js'
import type { RequestOf } from '../wire/apis.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'
import type { IdsRuntime } from '../transactions/transactional-ids.js'
import type { Sender } from './classic.js'
import type { Coordinators } from '../../../cluster/coordinators.js'
import type { Coordinator } from './coordinator.js'

export const LOAD_TIMEOUT_MS = 30_000
/** how long a request waits for its coordinator to load the state, in ms */
const LOAD_PATIENCE_MS = 2_000
/**
 * The maximum number of characters of a group's name, of an instance id, and of the `protocol_type` that a member
 * sends. A longer `client.id` is truncated to this length.
 */
export const NAME_LENGTH_MAX = 255
/** how often a request checks whether this node has become the coordinator, in ms */
const STARTING_EVERY_MS = 20

export type GroupsRuntime =
  & IdsRuntime
  & Pick<GatewayRuntime, 'catalog' | 'catalogStream' | 'client' | 'clock' | 'logger' | 'self' | 'shards'>

type GroupRight = 'join' | 'monitor' | 'removeGroup'

export class GroupLookup {
  readonly #runtime: GroupsRuntime
  readonly #coordinators: Coordinators<Coordinator>

  constructor (runtime: GroupsRuntime, coordinators: Coordinators<Coordinator>) {
    this.#runtime = runtime
    this.#coordinators = coordinators
  }

  may (group: string, session: Session, right: GroupRight | 'listGroup'): boolean {
    return this.#runtime.access.may(session, right, { name: group })
  }

  /** @throws {KafkaError} if the name is invalid, or the client may not use the group */
  async check (group: string, session: Session, right: GroupRight = 'join'): Promise<void> {
    if (group.length > NAME_LENGTH_MAX || group.includes('\0')) {
      throw new KafkaError(KAFKA.invalidGroupId, 'The name of the group is invalid')
    }
    if (!this.may(group, session, right) && !await knowsGrants(this.#runtime, session, right, { name: group })) {
      throw new KafkaError(KAFKA.coordinatorNotAvailable, "This node can't read the catalog")
    }
    if (!this.may(group, session, right)) {
      const { message } = this.#runtime.access.refusal(session, right, { name: group })
      throw new KafkaError(KAFKA.groupAuthorizationFailed, message)
    }
  }

  /**
   * Returns the stream with a group's state, and creates the stream if necessary. A client that may only monitor the
   * group creates nothing, and gets undefined if there is no stream.
   */
  async allowedStream (group: string, session: Session): Promise<StreamId | undefined> {
    return await this.#isMissingForMonitor(group, session)
      ? undefined
      : this.#streamOf(group)?.stream ?? (await openStreamOfGroup(this.#runtime.client, group)).id
  }

  /**
   * Works like `coordinator`, for requests that only report. Returns undefined if the group has no stream yet and the
   * client may only monitor it. Any node then reports the group as empty.
   */
  async monitored (group: string, session: Session): Promise<Coordinator | undefined> {
    return await this.#isMissingForMonitor(group, session)
      ? undefined
      : await this.coordinator(group, session, 'monitor')
  }

  /** Returns true if a group has no stream yet, and the client may only monitor it. @throws {KafkaError} as `check` */
  async #isMissingForMonitor (group: string, session: Session): Promise<boolean> {
    const mayChange = (): boolean => this.may(group, session, 'join') || this.may(group, session, 'removeGroup')
    const isMissing = (): boolean => this.#streamOf(group) == null && !mayChange()
    await this.check(group, session, 'monitor')
    if (isMissing()) {
      await this.#runtime.catalogStream.catchUp().catch(() => {
        throw new KafkaError(KAFKA.coordinatorNotAvailable, "This node can't read the catalog")
      })
    }

    return isMissing()
  }

  /**
   * Returns the coordinator of a group.
   *
   * @throws {KafkaError} if another node coordinates the group, or its state isn't loaded yet
   */
  async coordinator (group: string, session: Session, right: GroupRight = 'join'): Promise<Coordinator> {
    await this.check(group, session, right)
    const { clock } = this.#runtime
    // Another node may have sent the client here before this node has learned that it is the coordinator.
    const untilMs = clock.nowMs() + LOAD_PATIENCE_MS
    while (this.#mayBeStarting(group) && clock.nowMs() < untilMs && !session.signal.aborted) {
      await clock.delay(STARTING_EVERY_MS, session.signal)
    }
    const named = this.#streamOf(group)
    if (named == null) {
      throw new KafkaError(KAFKA.notCoordinator, 'The group has no coordinator yet')
    }
    const late = (): Error => new KafkaError(KAFKA.coordinatorLoadInProgress, 'The coordinator is loading its groups')

    return await withDeadline(clock, LOAD_PATIENCE_MS, { late }, async () => await this.load(named))
  }

  /**
   * Runs `ask` with a group's coordinator. Before a refusal or an error is returned, this confirms that the node is
   * still the coordinator: a replaced coordinator doesn't know newer groups and members, and would refuse them wrongly.
   */
  async ask<T> (
    group: string,
    session: Session,
    ask: (coordinator: Coordinator) => T | Promise<T>,
    isRefusal: (answer: T) => boolean = () => false,
    right: GroupRight = 'join'
  ): Promise<T> {
    const coordinator = await this.coordinator(group, session, right)
    let isRefused = true
    try {
      const answer = await ask(coordinator)
      isRefused = isRefusal(answer)
      return answer
    } finally {
      if (isRefused) {
        await this.confirm(group, coordinator)
      }
    }
  }

  /** Returns true if this node's catalog knows nothing of a stream, not even that it was purged. */
  isUnknown (stream: StreamId): boolean {
    return this.#runtime.catalog.byStream(stream) == null && this.#runtime.catalog.whyGone(stream) == null
  }

  /** Returns true if this node may be about to become the group's coordinator. */
  #mayBeStarting (group: string): boolean {
    const { self, shards } = this.#runtime
    const named = this.#streamOf(group)
    const owner = named == null ? undefined : shards.tail(named.stream)
    if (named == null || owner != null) {
      return owner == null || (owner.role === 'master' && !owner.isServed)
    }
    const { descriptor, createdAt } = named.genesis
    const isNew = this.#runtime.clock.nowMicros() - createdAt < LOAD_TIMEOUT_MS * 1000

    return isNew && descriptor.shards[descriptor.master]?.peerId === self
  }

  async load ({ stream }: NamedStream): Promise<Coordinator> {
    return await this.#coordinators.get(stream)
  }

  /**
   * Resolves once the coordinator's state is committed, and it is certain that no other node had taken over before the
   * call.
   */
  async confirm (group: string, coordinator: Coordinator | undefined): Promise<void> {
    if (coordinator != null) {
      await this.#coordinators.confirm(this.#streamOf(group)!.stream, coordinator.log)
    }
  }

  codeOf (err: unknown): number {
    if (err instanceof KafkaError) {
      return err.code
    }
    if (err instanceof DeadLettersError) {
      return KAFKA.policyViolation
    }
    if (!(err instanceof NotMasterError)) {
      this.#runtime.logger('kafka').error('could not process a request for a group: %e', err)
    }

    return KAFKA.notCoordinator
  }

  /** Returns those streams for the state of groups that have been created so far. */
  streams (): NamedStream[] {
    return GROUP_STREAMS.map(name => this.#runtime.catalog.byName(name)).filter(named => named != null)
  }

  #streamOf (group: string): NamedStream | undefined {
    return this.#runtime.catalog.byName(streamNameOfGroup(group))
  }
}

export function isError (code: number): boolean {
  return code !== KAFKA.none
}

export function senderOf (
  request: Pick<RequestOf<'Heartbeat'>, 'generationId' | 'memberId' | 'groupInstanceId'>
): Sender {
  return { generation: request.generationId, member: request.memberId, instance: request.groupInstanceId }
}
