/**
 * TCP that closes all its sockets when its host stops. libp2p may leave a socket open that was being opened or closed
 * at that moment, which would keep the process alive.
 */
import { tcp } from '@libp2p/tcp'
import { withPrivateMembers } from './private-members.js'
import type { Socket } from 'node:net'
import type { Libp2pOptions } from 'libp2p'
import type { MultiaddrConnection, Startable, Transport, Upgrader } from '@libp2p/interface'

export type MakeTransport = NonNullable<Libp2pOptions['transports']>[number]

/** The properties of a TCP connection that aren't in its interface. */
interface SocketConnection {
  readonly socket: Socket
}

export function tcpWithSocketCleanup (): MakeTransport {
  return components => {
    const transport: Transport = tcp()(components)
    const sockets = new Set<Socket>()
    const noted = <T extends MultiaddrConnection>(connection: T): T => {
      const { socket } = withPrivateMembers<SocketConnection>('a TCP connection', connection, { socket: 'object' })
      sockets.add(socket)
      socket.once('close', () => {
        sockets.delete(socket)
      })

      return connection
    }
    const noting = (upgrader: Upgrader): Pick<Upgrader, 'upgradeInbound' | 'upgradeOutbound'> => ({
      upgradeInbound: async (connection, options) => {
        await upgrader.upgradeInbound(noted(connection), options)
      },
      upgradeOutbound: async (connection, options) => await upgrader.upgradeOutbound(noted(connection), options)
    })
    const dial = transport.dial.bind(transport)
    const createListener = transport.createListener.bind(transport)

    return Object.assign(
      transport,
      {
        dial: async (address, options) =>
          await dial(address, { ...options, upgrader: noting(options.upgrader) as Upgrader }),
        createListener: options => createListener({ ...options, upgrader: noting(options.upgrader) as Upgrader }),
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
