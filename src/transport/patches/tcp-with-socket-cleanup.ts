/**
 * TCP that closes all its sockets when its host stops. libp2p may leave a socket open that was being opened or closed
 * at that moment, which would keep the process alive. It also closes those on which nothing arrives.
 */
import { tcp } from '@libp2p/tcp'
import { Cancellation } from '../../base/abort.js'
import { systemClock } from '../../base/clock.js'
import { SilenceWatch } from '../silence-watch.js'
import { withPrivateMembers } from './private-members.js'
import type { Socket } from 'node:net'
import type { Libp2pOptions } from 'libp2p'
import type { MultiaddrConnection, Startable, Transport, Upgrader } from '@libp2p/interface'

/** how long a peer may be silent while it is dialled, and during a handshake that it has begun, in ms */
export const DIAL_SILENCE_MS = 3_000
const INBOUND_SILENCE_MS = 5_000
/** how long a connected peer may be silent, in ms: it sends heartbeats, or is pinged every ten seconds */
const CONNECTED_SILENCE_MS = 20_000
/** `SilenceWatch` closes a silent socket much earlier, and Node.js would restart these timers for every message. */
const WITHOUT_SOCKET_TIMERS = { inboundSocketInactivityTimeout: 0, outboundSocketInactivityTimeout: 0 }

export type MakeTransport = NonNullable<Libp2pOptions['transports']>[number]

/** The properties of a TCP connection that aren't in its interface. */
interface SocketConnection {
  readonly socket: Socket
}

export function tcpWithSocketCleanup (): MakeTransport {
  return components => {
    const transport: Transport = tcp(WITHOUT_SOCKET_TIMERS)(components)
    const sockets = new Set<Socket>()
    const silence = new SilenceWatch(systemClock)
    const watched = async <T>(
      connection: MultiaddrConnection,
      limitMs: number,
      upgrade: () => Promise<T>
    ): Promise<T> => {
      const { socket } = withPrivateMembers<SocketConnection>('a TCP connection', connection, { socket: 'object' })
      const unwatch = silence.add({
        bytesRead: () => socket.bytesRead,
        limitMs: () => limitMs,
        onSilence: err => {
          connection.abort(err)
        }
      })
      sockets.add(socket)
      socket.once('close', () => {
        sockets.delete(socket)
        unwatch()
      })
      const upgraded = await upgrade()
      limitMs = CONNECTED_SILENCE_MS

      return upgraded
    }
    const watching = (upgrader: Upgrader, onSocket?: () => void): Upgrader =>
      ({
        upgradeInbound: async (connection, options) => {
          await watched(connection, INBOUND_SILENCE_MS, async () => upgrader.upgradeInbound(connection, options))
        },
        upgradeOutbound: async (connection, options) => {
          onSocket?.()
          return await watched(connection, DIAL_SILENCE_MS, async () => upgrader.upgradeOutbound(connection, options))
        }
      }) as Upgrader
    const dial = transport.dial.bind(transport)
    const createListener = transport.createListener.bind(transport)

    return Object.assign(
      transport,
      {
        dial: async (address, options) => {
          const limit = new Cancellation(options.signal)
          const unwatch = silence.add({
            bytesRead: () => 0,
            limitMs: () => DIAL_SILENCE_MS,
            onSilence: err => {
              limit.abort(err)
            }
          })
          try {
            return await dial(address, {
              ...options,
              signal: limit.signal,
              upgrader: watching(options.upgrader, unwatch)
            })
          } finally {
            unwatch()
            limit.release()
          }
        },
        createListener: options => createListener({ ...options, upgrader: watching(options.upgrader) }),
        start: () => {},
        stop: () => {},
        afterStop: () => {
          sockets.forEach(socket => {
            socket.destroy()
          })
        }
      } satisfies Partial<Transport> & Startable
    )
  }
}
