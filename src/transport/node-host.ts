/**
 * A node's libp2p host: it listens, stays connected to the other members, and stores what it learns about peers in the
 * data directory.
 */
import { join } from 'node:path'
import { identify } from '@libp2p/identify'
import { getThinWaistAddresses, isLoopback } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { InvalidArgumentError } from '../base/errors.js'
import { ConnectionGuard } from './connection-guard.js'
import { bothEncrypters } from './encrypters.js'
import { systemClock } from '../base/clock.js'
import { keepAlive } from './keep-alive.js'
import { membersOnly } from './members-only.js'
import { baseOptions, hostOf, pingService, stopHost } from './host.js'
import { MemberDialer } from './member-dialer.js'
import { LevelDatastore } from './level-datastore.js'
import type { ServiceFactoryMap } from 'libp2p'
import type { Identify } from '@libp2p/identify'
import type { ComponentLogger, Connection, Libp2p, PeerId, PrivateKey, ServiceMap } from '@libp2p/interface'
import type { TransportManager } from '@libp2p/interface-internal'
import type { Ping } from '@libp2p/ping'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Logger } from '../base/log.js'
import type { Members } from '../base/members.js'
import type { RejectionLog } from '../base/rejection-log.js'
import type { Host } from './host.js'

/** folder for libp2p's data in a data directory: other peers can fill it, so the node's own state is separate */
export const LIBP2P_FOLDER = 'libp2p'

export interface NodeHostOptions {
  readonly privateKey: PrivateKey
  /** multiaddrs to listen on */
  readonly listen: readonly string[]
  /** multiaddrs to announce to other peers instead of those listened on @default none */
  readonly announce?: readonly string[]
  /** the data directory */
  readonly folder: string
  /**
   * the cluster's nodes: to stay connected to, and the only peers that `memberServices` accept @default none, and they
   * accept all
   */
  readonly members?: Members
  readonly logger?: ComponentLogger
  /** logs members that join or leave @default libp2p's logger, as `catenary:members` */
  readonly log?: Logger
}

export interface NodeHost<S extends ServiceMap> extends Host<S & BasicServices> {
  readonly datastore: LevelDatastore
  /** rejected connections, streams and calls */
  readonly refusals: RejectionLog
  /** Reports a protocol violation by a peer. */
  offended(connection: Pick<Connection, 'remoteAddr'>): void
  /** Returns the address whose clients share their limits; undefined at a member's address. */
  sharedAddressOf(connection: Pick<Connection, 'remoteAddr'>): string | undefined
  /** @throws {InvalidArgumentError} naming the addresses that it can't listen on, such as one whose port is in use */
  start(): Promise<void>
}

interface ListeningComponents {
  readonly transportManager: TransportManager
  readonly peerId: PeerId
}

/** The services that every node has, and that other services may need. */
export type BasicServices = { identify: Identify, ping: Ping }

export type MemberServices<S extends ServiceMap> = Partial<ServiceFactoryMap<S & BasicServices>>

/**
 * Creates a node's host without starting it.
 *
 * @param memberServices - libp2p services that ignore all peers except members, by name
 * @throws {DirectoryLockedError} if another process uses the folder
 * @throws {StorageError} if libp2p's database can't be opened
 */
export async function createNodeHost<S extends ServiceMap> (
  options: NodeHostOptions,
  memberServices: MemberServices<S>
): Promise<NodeHost<S>> {
  const datastore = await LevelDatastore.open(join(options.folder, LIBP2P_FOLDER), options.folder)
  const { members } = options
  const guard = new ConnectionGuard({ members })
  const announce = options.announce ?? []
  let listening = (): Multiaddr[] => []

  try {
    const libp2p = await createLibp2p({
      ...baseOptions(options.logger, await bothEncrypters()),
      start: false,
      privateKey: options.privateKey,
      addresses: {
        listen: [...options.listen],
        announce: [...announce],
        announceFilter: known => forOthers(announce.length > 0 ? known : withOwn(known, listening()))
      },
      datastore,
      connectionGater: guard.gater,
      connectionMonitor: { enabled: false },
      services: {
        identify: identify(),
        ping: pingService(),
        listening: ({ transportManager, peerId }: ListeningComponents) => {
          listening = () => transportManager.getAddrs().map(address => address.encapsulate(`/p2p/${peerId.toString()}`))
          return {}
        },
        ...members == null ? memberServices : gated(memberServices, members)
      } as unknown as ServiceFactoryMap<S & BasicServices>
    })
    guard.watch(libp2p)
    const debug = libp2p.logger.forComponent('catenary:members')
    const log = options.log ?? Object.assign(debug, { warn: debug })
    forgetClients(libp2p, members)
    const dialer = new MemberDialer(libp2p, log)
    await dialer.set(members?.cells() ?? [])
    let stopPings = (): void => {}
    let following = Promise.resolve()
    const unsubscribe = members?.onChange(() => {
      following = following.then(async () => {
        await dialer.set(members.cells())
      }).catch((err: unknown) => {
        log.error('could not follow the members: %e', err)
      })
    })

    return {
      ...hostOf(libp2p),
      datastore,
      refusals: guard.refusals,
      offended: connection => {
        guard.offended(connection)
      },
      sharedAddressOf: connection => guard.sharedAddressOf(connection),
      async start () {
        try {
          await libp2p.start()
        } catch (err) {
          throw asListenFailure(err)
        }
        dialer.start()
        stopPings = keepAlive(libp2p, systemClock)
      },
      async stop (signal) {
        unsubscribe?.()
        stopPings()
        dialer.stop()
        await following
        guard.refusals.close()
        try {
          await stopHost(libp2p, signal)
        } finally {
          await datastore.close()
        }
      }
    }
  } catch (err) {
    await datastore.close()
    throw err
  }
}

/**
 * Returns the addresses to announce for these listen addresses: a wildcard is replaced by the machine's present
 * addresses.
 */
export function addressesForOthers (listen: readonly string[]): string[] {
  return forOthers(listen.flatMap(address => getThinWaistAddresses(multiaddr(address)))).map(String)
}

/** Leaves out loopback addresses, which would lead other machines to themselves, unless there are no others. */
export function forOthers (addresses: Multiaddr[]): Multiaddr[] {
  const reachable = addresses.filter(address => !isLoopback(address))

  return reachable.length === 0 ? addresses : reachable
}

/**
 * Adds this node's own public addresses: libp2p leaves out a public address until another peer has confirmed it, which
 * never happens here. Otherwise such a node would announce no addresses, or only loopback ones.
 */
export function withOwn (known: readonly Multiaddr[], listening: readonly Multiaddr[]): Multiaddr[] {
  return [...known, ...listening.filter(address => known.every(other => !other.equals(address)))]
}

function gated<S extends ServiceMap> (services: MemberServices<S>, members: Members): MemberServices<S> {
  return Object.fromEntries(
    Object.entries(services).map(([name, service]) => [name, membersOnly(service, members)])
  ) as MemberServices<S>
}

/** libp2p's error about addresses that it can't listen on contains its own options and a stack for each. */
function asListenFailure (err: unknown): unknown {
  if (!(err instanceof Error) || err.name !== 'UnsupportedListenAddressesError') {
    return err
  }
  const reasons = [...err.message.matchAll(/^ {2}(\/\S+): (?:Error: )?(.*)$/gm)].map(([, address, reason]) =>
    `${address}: ${reason}`
  )

  return new InvalidArgumentError(`can't listen on ${reasons.length === 0 ? err.message : reasons.join('; ')}`, {
    cause: err
  })
}

/** Deletes what libp2p has stored about a client once it has left. libp2p would keep every peer that ever connected. */
function forgetClients (libp2p: Libp2p, members: NodeHostOptions['members']): void {
  const debug = libp2p.logger.forComponent('catenary:members')
  const forget = (peer: PeerId): void => {
    if (members?.has(peer.toString()) === false && libp2p.getConnections(peer).length === 0) {
      libp2p.peerStore.delete(peer).catch((err: unknown) => debug('could not forget peer %s: %e', peer, err))
    }
  }
  libp2p.addEventListener('peer:disconnect', ({ detail: peer }) => {
    forget(peer)
  })
  // identify may store a client's protocols after it has left, and then its versions in a second write
  libp2p.addEventListener('peer:update', ({ detail: { peer } }) => {
    if (peer.protocols.length > 0 || peer.metadata.size > 0) {
      forget(peer.id)
    }
  })
}
