/**
 * Restricts libp2p's own services for the cluster's nodes, DHT and gossip, to members: what other peers send there
 * would be stored and forwarded. The services register their handlers with a registrar that only admits members.
 */
import { ClosedError, NotAdmittedError } from '../base/errors.js'
import type { Connection, PeerId, StreamHandler, StreamHandlerOptions, Topology } from '@libp2p/interface'
import type { ConnectionManager, Registrar } from '@libp2p/interface-internal'
import type { Members } from '../base/members.js'

interface Needed {
  readonly registrar: Registrar
  readonly connectionManager: ConnectionManager
}

/**
 * Wraps a service's factory so that the service ignores all peers except members. A peer that becomes a member while
 * connected is introduced immediately.
 */
export function membersOnly<C extends Needed, S> (
  service: (components: C) => S,
  members: Members
): (components: C) => S {
  return components => {
    const registrar = gated(components, members)

    return service(replacing(components, 'registrar', registrar))
  }
}

function gated ({ registrar, connectionManager }: Needed, members: Members): Registrar {
  const unsubscribe = new Map<string, () => void>()
  /** connections whose end has to be reported to the service */
  const watched = new WeakSet<Connection>()
  let keepsStreams = false

  /**
   * Gossipsub opens one permanent stream to a peer, and libp2p only reports the peer as gone after its last connection.
   * If one of two connections is lost, it may have been the one with the stream: so the other one is closed too, and
   * both sides start again.
   */
  const watch = (connection: Connection): void => {
    if (!keepsStreams || watched.has(connection)) {
      return
    }
    watched.add(connection)
    connection.addEventListener('close', () => {
      for (const other of connectionManager.getConnections(connection.remotePeer)) {
        if (other !== connection && other.status === 'open') {
          other.abort(
            new ClosedError(
              'Another connection to this member was lost, with streams that can only restart once it has no connection'
            )
          )
        }
      }
    }, { once: true })
  }

  const handle = async (protocol: string, handler: StreamHandler, options?: StreamHandlerOptions): Promise<void> => {
    await registrar.handle(protocol, (stream, connection) => {
      const peer = connection.remotePeer.toString()
      if (members.has(peer)) {
        watch(connection)
        return handler(stream, withOpenStreams(connection, watch))
      }
      stream.abort(new NotAdmittedError(peer, protocol))
    }, options)
  }
  const register = async (protocol: string, topology: Topology): Promise<string> => {
    const strangers = new Map<string, readonly [PeerId, Connection]>()
    keepsStreams ||= topology.onDisconnect != null
    const id = await registrar.register(protocol, {
      ...topology,
      onConnect (peer, made) {
        const connection = withOpenStreams(made, watch)
        if (members.has(peer.toString())) {
          return topology.onConnect?.(peer, connection)
        }
        strangers.set(peer.toString(), [peer, connection])
      },
      onDisconnect (peer) {
        strangers.delete(peer.toString())
        return topology.onDisconnect?.(peer)
      }
    })
    unsubscribe.set(
      id,
      members.onChange(() => {
        for (const [name, [peer, connection]] of strangers) {
          if (members.has(name)) {
            strangers.delete(name)
            void topology.onConnect?.(peer, connection)
          }
        }
      })
    )

    return id
  }
  const unregister = (id: string): void => {
    unsubscribe.get(id)?.()
    unsubscribe.delete(id)
    registrar.unregister(id)
  }

  return replacing(replacing(replacing(registrar, 'handle', handle), 'register', register), 'unregister', unregister)
}

/**
 * Wraps a connection so that a new stream is only returned if the other side hasn't reset it already, as a node does
 * that doesn't yet know that this one is a member. Gossipsub would notice the reset too late: it would keep the dead
 * stream, and never send its subscriptions to that node.
 */
function withOpenStreams (connection: Connection, onStream: (connection: Connection) => void): Connection {
  return replacing(connection, 'newStream', async (protocols, options) => {
    const stream = await connection.newStream(protocols, options)
    if (stream.status !== 'open') {
      throw new NotAdmittedError(connection.remotePeer.toString(), stream.protocol)
    }
    onStream(connection)

    return stream
  })
}

/**
 * Returns the same object with one property replaced. Not a copy, because libp2p's components are resolved on access.
 */
function replacing<T extends object, K extends keyof T> (object: T, key: K, value: T[K]): T {
  return new Proxy(object, {
    get (target, property): unknown {
      if (property === key) {
        return value
      }
      const found: unknown = Reflect.get(target, property, target)

      return typeof found === 'function' ? found.bind(target) : found
    }
  })
}
