/** Coordinates the groups whose state is in one stream, as long as this node is the stream's master. */
import { onAbort } from '../../base/abort.js'
import { KAFKA, KafkaError } from '../errors.js'
import { commitError, emptyGroup, nextTickMs, step } from './classic.js'
import { decodeOffset, encodeOffset, SEPARATOR } from './offset-codec.js'
import { KafkaGroup } from './pb/kafka-group.pb.js'
import type { Clock } from '../../base/clock.js'
import type { StreamId } from '../../chain/index.js'
import type { CommittedPosition } from '../../groups/types.js'
import type { Answer, ClassicGroup, GroupEvent, Member, Sender } from './classic.js'
import type { Change, KeyedLog } from './keyed-log.js'
import type { Offset } from './offset-codec.js'

/** most bytes of all groups in one stream: the next master has to read about twice as much */
const STATE_BYTES_MAX = 15 * 1024 * 1024
/** most groups in one stream, including those that aren't stored yet */
export const GROUPS_MAX = 10_000
/** most bytes of a group's members with their assignments, which must fit into a block */
export const GROUP_BYTES_MAX = 896 * 1024
/** how long a group without members keeps its offsets, in ms */
const OFFSETS_KEPT_MS = 7 * 24 * 60 * 60_000
const CLEAN_EVERY_MS = 60_000

/** An event without the number of its request, which the coordinator assigns. */
export type Request = {
  [Type in GroupEvent['type']]: Omit<GroupEvent & { type: Type }, 'request'>
}['join' | 'sync' | 'heartbeat' | 'leave']

interface Entry {
  readonly state: ClassicGroup
  readonly offsets: Map<StreamId, Offset>
  stopTimer: () => void
}

export class Coordinator {
  readonly #log: KeyedLog
  readonly #clock: Clock
  readonly #isGone: (stream: StreamId) => boolean
  readonly #groups = new Map<string, Entry>()
  /** how to answer the requests that wait, by their numbers */
  readonly #waiting = new Map<number, (answer: Answer) => void>()
  readonly #stopCleaning: () => void
  #requests = 0
  #isStopped = false

  /** @param isGone - returns true for a stream that was removed: its offsets are deleted */
  constructor (log: KeyedLog, clock: Clock, isGone: (stream: StreamId) => boolean) {
    this.#log = log
    this.#clock = clock
    this.#isGone = isGone
    for (const [key, value] of log.entries()) {
      const [name = '', stream] = key.split(SEPARATOR)
      if (stream == null) {
        this.#groups.set(name, { ...this.#entry(name), state: decodeGroup(value, clock.nowMs()) })
      } else {
        this.#entry(name).offsets.set(stream, decodeOffset(value))
      }
    }
    for (const name of this.#groups.keys()) {
      this.#arm(name)
    }
    this.#stopCleaning = clock.every(CLEAN_EVERY_MS, () => {
      this.#clean()
    })
  }

  /** true if its state is outdated, or it was stopped */
  get isOver (): boolean {
    return this.#isStopped || this.#log.failure != null
  }

  get log (): KeyedLog {
    return this.#log
  }

  /** Answers all waiting requests with an error that makes members look for the coordinator again. */
  stop (): void {
    this.#isStopped = true
    this.#stopCleaning()
    this.#groups.forEach(({ stopTimer }) => {
      stopTimer()
    })
    this.#waiting.forEach((answer, request) => {
      answer({ request, errorCode: KAFKA.notCoordinator })
    })
    this.#waiting.clear()
  }

  /** Returns the groups' names and states. */
  list (): ReadonlyMap<string, { readonly state: ClassicGroup }> {
    return this.#groups
  }

  /**
   * Handles a request of a member. Resolves with the fields of its response, possibly after other members' requests.
   */
  async request (group: string, event: Request, signal: AbortSignal): Promise<Answer> {
    if (this.#isStopped) {
      throw new KafkaError(KAFKA.notCoordinator, 'Another node coordinates the group')
    }
    const members = this.#groups.get(group)?.state.members
    if (event.type === 'join') {
      const all = [...members?.values() ?? []]
      const others = all.filter(({ id, instance }) =>
        id !== event.member && (instance == null || instance !== event.instance)
      )
      const added = bytesOf({ ...event, id: event.newId, instance: event.instance ?? undefined })
      checkGroupSize(group, others, all, added)
      this.#checkSpace(group, added)
    } else if (members == null) {
      // the error of an empty group, without keeping one
      return step(emptyGroup(), { ...event, request: 0 }, this.#clock.nowMs()).answers[0]!
    } else if (event.type === 'sync' && event.assignments.length > 0) {
      checkGroupSize(group, [...members.values()], event.assignments)
    }
    const request = ++this.#requests
    const { promise, resolve } = Promise.withResolvers<Answer>()
    this.#waiting.set(request, resolve)
    this.#step(group, { ...event, request })
    const stop = onAbort(signal, () => {
      if (this.#waiting.delete(request)) {
        this.#step(group, { type: 'abandoned', request })
        resolve({ request, errorCode: KAFKA.notCoordinator })
      }
    })
    try {
      return await promise
    } finally {
      stop()
    }
  }

  /** Stores offsets of a group. Returns the error code if the sender isn't a member. */
  async commit (
    group: string,
    sender: Sender,
    offsets: ReadonlyMap<StreamId, Omit<Offset, 'committedMs'>>
  ): Promise<number> {
    const error = commitError(this.#groups.get(group)?.state ?? emptyGroup(), sender, this.#clock.nowMs())
    if (error !== KAFKA.none || offsets.size === 0) {
      return error
    }
    this.#checkSpace(group, 0)
    const entry = this.#entry(group)
    const committedMs = Math.floor(this.#clock.nowMicros() / 1000)
    const changes = Array.from(offsets, ([stream, offset]): Change => {
      entry.offsets.set(stream, { ...offset, committedMs })
      return [
        group + SEPARATOR + stream,
        encodeOffset({ ...offset, committedMs })
      ]
    })
    await this.#write(changes)

    return KAFKA.none
  }

  offsetsOf (group: string): ReadonlyMap<StreamId, Offset> {
    return this.#groups.get(group)?.offsets ?? new Map()
  }

  /** Yields the position of each group in each stream. */
  *positions (): Generator<CommittedPosition, void, undefined> {
    for (const [group, { offsets }] of this.#groups) {
      for (const [stream, { offset }] of offsets) {
        yield { group, stream, height: offset }
      }
    }
  }

  /** Deletes a group with its offsets. Returns the error code if it has members or doesn't exist. */
  async delete (group: string): Promise<number> {
    const entry = this.#groups.get(group)
    if (entry == null || entry.state.members.size > 0) {
      return entry == null ? KAFKA.groupIdNotFound : KAFKA.nonEmptyGroup
    }
    entry.stopTimer()
    this.#groups.delete(group)
    await this.#write([
      [group, undefined],
      ...Array.from(entry.offsets.keys(), (stream): Change => [group + SEPARATOR + stream, undefined])
    ])

    return KAFKA.none
  }

  #entry (group: string): Entry {
    const known = this.#groups.get(group)
    if (known != null) {
      return known
    }
    const entry = { state: emptyGroup(), offsets: new Map(), stopTimer: () => {} }
    this.#groups.set(group, entry)

    return entry
  }

  #checkSpace (group: string, added: number): void {
    if (
      this.#log.liveBytes + added > STATE_BYTES_MAX || (this.#groups.size >= GROUPS_MAX && !this.#groups.has(group))
    ) {
      throw new KafkaError(
        KAFKA.coordinatorNotAvailable,
        'The groups of this coordinator are too many or too large. Delete some of them'
      )
    }
  }

  #step (group: string, event: GroupEvent): void {
    const { state } = this.#entry(group)
    const { answers, isChanged } = step(state, event, this.#clock.nowMs())
    this.#arm(group)
    const send = (): void => {
      for (const answer of answers) {
        this.#waiting.get(answer.request)?.(answer)
        this.#waiting.delete(answer.request)
      }
    }
    if (!isChanged) {
      send()
      return
    }
    this.#write([[group, encodeGroup(state)]]).then(send, () => {
      this.stop()
    })
  }

  async #write (changes: readonly Change[]): Promise<void> {
    try {
      await this.#log.write(changes)
    } catch (err) {
      this.stop()
      throw new KafkaError(KAFKA.notCoordinator, (err as Error).message)
    }
  }

  /** Sets the timer for a group's next deadline. */
  #arm (group: string): void {
    const entry = this.#entry(group)
    entry.stopTimer()
    const atMs = nextTickMs(entry.state)
    entry.stopTimer = atMs === Infinity || this.#isStopped
      ? () => {}
      : this.#clock.after(Math.max(1, atMs - this.#clock.nowMs()), () => {
        this.#step(group, { type: 'tick' })
      })
  }

  /** Deletes offsets that are no longer needed, and groups that have neither members nor offsets. */
  #clean (): void {
    const nowMs = this.#clock.nowMicros() / 1000
    const changes: Change[] = []
    for (const [group, { state, offsets, stopTimer }] of this.#groups) {
      for (const [stream, { committedMs }] of offsets) {
        if (this.#isGone(stream) || (state.phase === 'empty' && committedMs + OFFSETS_KEPT_MS < nowMs)) {
          offsets.delete(stream)
          changes.push([group + SEPARATOR + stream, undefined])
        }
      }
      if (offsets.size === 0 && state.phase === 'empty' && state.invited.size === 0) {
        stopTimer()
        this.#groups.delete(group)
        changes.push([group, undefined])
      }
    }
    if (changes.length > 0) {
      this.#write(changes).catch(() => {/* it is stopped */})
    }
  }
}

/** Returns about how many bytes a member takes when it is stored, without its assignment. */
function bytesOf (
  { id, instance = '', client, host, protocols }: Pick<Member, 'id' | 'instance' | 'client' | 'host' | 'protocols'>
): number {
  return protocols.reduce(
    (sum, { name, metadata }) => sum + Buffer.byteLength(name) + metadata.length,
    Buffer.byteLength(id + instance + client + host)
  )
}

function checkGroupSize (
  group: string,
  members: readonly Member[],
  assignments: ReadonlyArray<Pick<Member, 'assignment'>>,
  added = 0
): void {
  const membersBytes = members.reduce((sum, member) => sum + bytesOf(member), added)
  if (assignments.reduce((sum, { assignment }) => sum + assignment.length, membersBytes) > GROUP_BYTES_MAX) {
    throw new KafkaError(KAFKA.groupMaxSizeReached, `Group ${group} is too large`)
  }
}

function encodeGroup ({ generation, type, protocol, leader, members }: ClassicGroup): Uint8Array {
  return KafkaGroup.encode({
    generation,
    type,
    protocol,
    leader,
    members: Array.from(members.values(), member => ({ ...member, protocols: [...member.protocols] }))
  })
}

/**
 * After a change of the coordinator, no member has to join again, and each has its whole session to send a heartbeat.
 */
function decodeGroup (bytes: Uint8Array, nowMs: number): ClassicGroup {
  const { members, ...group } = KafkaGroup.decode(bytes)

  return {
    ...emptyGroup(),
    ...group,
    phase: members.length === 0 ? 'empty' : 'stable',
    members: new Map(members.map(member => [member.id, { ...member, joinVersion: 0, heardMs: nowMs }]))
  }
}
