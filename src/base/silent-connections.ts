/** Keeps connections that send nothing useful from locking others out of a listener. */
import { addressGroupOf } from './address-group.js'
import { FairBoundedSet } from './fair-bounded-set.js'
import type { Clock } from './clock.js'

/** The part of a TCP socket that is used. */
export interface GuardedSocket {
  readonly remoteAddress?: string | undefined
  readonly bytesRead: number
  destroy(): unknown
  once(event: 'close', listener: () => void): unknown
}

export interface SilentConnectionsOptions {
  /** maximum number of connections */
  readonly most: number
  /** how long a connection may send nothing at all, in ms */
  readonly firstByteMs: number
  /** how long a connection may stay, in ms */
  readonly timeoutMs: number
  readonly clock: Pick<Clock, 'after' | 'defer'>
}

/**
 * The connections of a listener that haven't completed a request or a handshake. A new one is never rejected. If there
 * are too many, the oldest one of the address with the most is closed, so a flood only displaces its own connections.
 */
export class SilentConnections {
  readonly #options: SilentConnectionsOptions
  readonly #sockets: FairBoundedSet<GuardedSocket>
  /** ends the timers of each connection that was ever added */
  readonly #disarm = new WeakMap<GuardedSocket, () => void>()

  constructor (options: SilentConnectionsOptions) {
    this.#options = options
    this.#sockets = new FairBoundedSet(options.most, 'newest')
  }

  /** Adds a connection. If it was added before, it becomes the newest one, and its time starts again. */
  add (socket: GuardedSocket): void {
    const { clock, firstByteMs, timeoutMs } = this.#options
    if (!this.#disarm.has(socket)) {
      socket.once('close', () => this.delete(socket))
    }
    this.delete(socket)
    const timers = [
      clock.after(timeoutMs, () => socket.destroy()),
      clock.after(firstByteMs, () => {
        // after the next poll: if this process has stalled, the bytes may be waiting to be read
        clock.defer(() => socket.bytesRead === 0 && socket.destroy())
      })
    ]
    this.#disarm.set(socket, () => {
      timers.forEach(disarm => {
        disarm()
      })
    })
    this.#sockets.add(socket, addressGroupOf(socket.remoteAddress))?.destroy()
  }

  /** Leaves a connection alone from now on. Returns false if it wasn't among the silent ones. */
  delete (socket: GuardedSocket): boolean {
    const isSilent = this.#sockets.groupOf(socket) != null
    this.#disarm.get(socket)?.()
    this.#sockets.delete(socket)

    return isSilent
  }
}
