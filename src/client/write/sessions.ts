import { ClosedError } from '../../base/errors.js'
import type { AppendSession } from '../../protocols/append/service.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { Clock } from '../../base/clock.js'
import type { NodeHealth } from '../routing/node-health.js'
import type { Router } from '../routing/router.js'
import type { NodeConnector } from '../ports.js'

/** A client's append sessions: one per node, for all streams. */
export class Sessions {
  readonly #connector: NodeConnector
  readonly #router: Router
  readonly #health: NodeHealth
  readonly #clock: Clock
  readonly #sessions = new Map<string, Promise<AppendSession>>()
  /** time of each session's last answer, for any stream */
  readonly #heardMs = new WeakMap<AppendSession, number>()
  /** the sessions whose requests are queued at their node, according to that node's last report of overload */
  readonly #queued = new WeakSet<AppendSession>()
  /** aborts when no more sessions may be opened */
  readonly #closing = new AbortController()

  constructor (connector: NodeConnector, router: Router, health: NodeHealth, clock: Clock) {
    this.#connector = connector
    this.#router = router
    this.#health = health
    this.#clock = clock
  }

  /** true after the client is closed: no more sessions are opened */
  get isClosed (): boolean {
    return this.#closing.signal.aborted
  }

  /** Returns the session to a node; opens one if there is none or it has closed. */
  async get (peer: PeerAddresses): Promise<AppendSession> {
    this.#closing.signal.throwIfAborted()

    const known = this.#sessions.get(peer.peerId)
    if (known != null) {
      const session = await known
      if (!session.closed) {
        return session
      }
      this.#forget(peer.peerId, known)
    }

    return this.#sessions.get(peer.peerId) ?? this.#open(peer)
  }

  /** Records the time at which a session has answered. */
  heard (session: AppendSession, nowMs: number): void {
    this.#heardMs.set(session, nowMs)
  }

  /** Returns the time of a session's last answer, for any stream. */
  heardMs (session: AppendSession): number {
    return this.#heardMs.get(session) ?? -Infinity
  }

  /** Returns true if more requests would only wait at the session's node. */
  isCongested (peerId: string, session: AppendSession): boolean {
    return this.#queued.has(session) && this.#health.isOverloaded(peerId)
  }

  /** Closes a session that doesn't answer, and rejects its pending appends. */
  async drop (peerId: string, session: AppendSession): Promise<void> {
    const known = this.#sessions.get(peerId)
    if (known != null && await known.then(other => other === session, () => false)) {
      this.#forget(peerId, known)
    }
    await session.close()
  }

  /** Closes all open sessions gracefully until the signal aborts; aborts the sessions that are still being opened. */
  async close (signal: AbortSignal): Promise<void> {
    this.#closing.abort(new ClosedError('the client is closed', { retryable: false }))
    const sessions = await Promise.allSettled(this.#sessions.values())
    this.#sessions.clear()
    await Promise.all(
      sessions.map(async result => result.status === 'fulfilled' ? result.value.close(signal) : undefined)
    )
  }

  async #open (peer: PeerAddresses): Promise<AppendSession> {
    const opening = this.#router.ask(
      peer,
      async (peer, signal) => this.#connector.appendSession(peer, signal),
      this.#closing.signal
    )
    this.#sessions.set(peer.peerId, opening)

    try {
      const session = await opening
      session.onOverload = waiting => {
        this.#health.overloaded(peer.peerId)
        this.heard(session, this.#clock.nowMs())
        this.#queued[waiting > 0 ? 'add' : 'delete'](session)
      }
      session.onProgress = () => {
        this.heard(session, this.#clock.nowMs())
      }
      return session
    } catch (err) {
      this.#forget(peer.peerId, opening)
      throw err
    }
  }

  #forget (peerId: string, session: Promise<AppendSession>): void {
    if (this.#sessions.get(peerId) === session) {
      this.#sessions.delete(peerId)
    }
  }
}
