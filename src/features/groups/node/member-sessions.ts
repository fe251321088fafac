/** The members that are subscribed to a group, and the messages to them. */
import { onAbort } from '../../../base/abort.js'
import { BusyError } from '../../../base/errors.js'
import type { Clock } from '../../../base/clock.js'
import type { Run } from '../../../chain/heights.js'
import type { GroupAnswer, GroupEvent } from '../rules/types.js'
import type { SubscriptionEvent, SubscriberMessage, SettleRequest } from '../protocol/service.js'
import type { Listen } from '../../../protocols/wire/streaming-rpc.js'

/** how long a disconnected member keeps its blocks, in ms. It has to subscribe again within this time */
const REJOIN_MS = 500
/**
 * The maximum number of runs (ranges of heights) in the messages that a member hasn't read yet. The same limit applies
 * to the member's own messages that the group hasn't processed yet.
 */
const TOLD_RUNS_MAX = 200_000

/** A message to a member. */
export type MemberMessage =
  | Exclude<GroupAnswer, { type: 'settled' }>
  | Extract<SubscriptionEvent, { type: 'settled' | 'whole' }>

/** A subscribed member. */
interface Subscriber {
  readonly peer: string
  readonly send: (message: MemberMessage) => void
  /** true after the member's connection was lost. It gets no messages until it subscribes again */
  isCut: boolean
}

/** The group's coordinator. */
export interface SessionsOwner {
  /** aborts with the reason why the coordinator has ended */
  readonly signal: AbortSignal
  /** Sends a member all leases that it holds now, once everything that was written so far is committed. */
  sendLeases(session: string, send: (message: MemberMessage) => void): void
  settle(request: Pick<SettleRequest, 'session' | 'credit' | 'leases'>): Promise<Run[]>
  /** Applies an event, unless the coordinator has ended. */
  happen(event: GroupEvent): void
}

export class MemberSessions {
  readonly #clock: Clock
  readonly #owner: SessionsOwner
  readonly #members = new Map<string, Subscriber>()

  constructor (clock: Clock, owner: SessionsOwner) {
    this.#clock = clock
    this.#owner = owner
  }

  /** Returns the peer id of a member; undefined if it hasn't subscribed here. */
  peerOf (session: string): string | undefined {
    return this.#members.get(session)?.peer
  }

  isConnected (session: string): boolean {
    return this.#members.get(session)?.isCut === false
  }

  remove (session: string): void {
    this.#members.delete(session)
  }

  /**
   * Returns a function that sends an answer to the subscription that the member has now. If the member subscribes again
   * before the function is called, the new subscription doesn't get the answer, because it begins with all leases
   * anyway.
   */
  answering (answer: Exclude<GroupAnswer, { type: 'settled' }>): () => void {
    const listener = this.#members.get(answer.session)

    return () => {
      listener?.send(answer)
    }
  }

  /**
   * Sends a member its leases until the signal aborts. If the member doesn't subscribe again soon after that, its
   * blocks are redelivered to others.
   *
   * @param onSaid - receives the function that handles the member's messages
   */
  async *subscribe (
    { session, blocks, peer }: { readonly session: string, readonly blocks: number, readonly peer: string },
    signal: AbortSignal,
    onSaid?: Listen<SubscriberMessage>
  ): AsyncGenerator<MemberMessage, void, undefined> {
    const { signal: ending } = this.#owner
    ending.throwIfAborted()
    const messages: MemberMessage[] = []
    let waiting = 0
    let isDeaf = false
    let wake = Promise.withResolvers<void>()
    const leave = (): void => {
      if (this.#members.get(session)?.send === send) {
        this.#members.delete(session)
        this.#owner.happen({ type: 'gone', session, hasLeft: false })
      }
    }
    const send = (one: MemberMessage): void => {
      if (isDeaf) {
        return
      }
      messages.push(one)
      waiting += 1 + ('runs' in one ? one.runs.length : 0)
      if (waiting > TOLD_RUNS_MAX) {
        isDeaf = true
        messages.length = 0
        leave()
      }
      wake.resolve()
    }
    const stop = [signal, ending].map(each => onAbort(each, () => wake.resolve()))

    this.#owner.sendLeases(session, send)
    const listener: Subscriber = { peer, send, isCut: false }
    this.#members.set(session, listener)
    this.#owner.happen({ type: 'credit', session, blocks, isFirst: true })
    onSaid?.(this.#listenerFor(session, send))

    try {
      while (!signal.aborted) {
        waiting = 0
        yield* messages.splice(0)
        ending.throwIfAborted()
        if (isDeaf) {
          throw new BusyError(`session ${session} does not read its events`)
        }
        if (messages.length === 0) {
          await wake.promise
          wake = Promise.withResolvers()
        }
      }
    } finally {
      stop.forEach(end => {
        end()
      })
      if (this.#members.get(session)?.send === send) {
        // The member may only have lost its connection. So it keeps its blocks for a moment, but gets no new ones.
        listener.isCut = true
        this.#owner.happen({ type: 'credit', session, blocks: 0 })
        this.#clock.delay(REJOIN_MS, ending).then(leave, () => {})
      }
    }
  }

  /**
   * Returns the function that handles a member's messages. That function throws if too many of the member's messages
   * are still unanswered.
   */
  #listenerFor (session: string, send: (message: MemberMessage) => void): (message: SubscriberMessage) => void {
    let unheard = 0
    return ({ id, ...said }) => {
      const size = said.leases.reduce((sum, { runs }) => sum + runs.length, 1)
      unheard += size
      if (unheard > TOLD_RUNS_MAX) {
        throw new BusyError(`session ${session} sends more results than the group can process`)
      }
      this.#owner.settle({ session, ...said }).then(runs => {
        unheard -= size
        send({ type: 'settled', id, runs })
      }, () => {/* the coordinator has ended, and the subscription throws the reason */})
    }
  }
}
