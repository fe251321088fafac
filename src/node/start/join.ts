/** Connects a node with a cluster without an operator's file: it founds one, or joins one with a ticket. */
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { fromString as bytesFromString } from 'uint8arrays/from-string'
import { decodeGenesis, NODE_ZONE_BYTES_MAX, NONCE_BYTES, signCommand, streamIdOf } from '../../chain/index.js'
import { unlessAborted } from '../../base/abort.js'
import { retry } from '../../base/retry.js'
import { systemClock } from '../../base/clock.js'
import {
  CatenaryError,
  ClusterUnavailableError,
  InvalidArgumentError,
  NodeNotFoundError,
  WrongDirectoryError
} from '../../base/errors.js'
import { abortSignal, callback, listOf, Options, text } from '../../base/options.js'
import { dialable } from '../../bootstrap/addresses.js'
import { readTicket } from '../../client/admin/ticket.js'
import { peer } from '../../client/validators.js'
import { partLogger } from '../../observe/log.js'
import { ADDRESSES_MAX } from '../../cluster/state/members-state.js'
import { checkNode, formatCluster, withPeerId } from '../../cluster/members.js'
import { ADMIN } from '../../protocols/admin/calls.js'
import { DIRECTORY } from '../../protocols/directory/calls.js'
import { dialCalls } from '../../protocols/wire/calls.js'
import { Libp2pNetwork } from '../../protocols/wire/network.js'
import { initFolder, isInitialised, openFileStorage } from '../../storage/index.js'
import { exists, writeFresh } from '../../base/files/fresh-file.js'
import { createClientHost } from '../../transport/client-host.js'
import { addressesForOthers } from '../../transport/node-host.js'
import { KEY_FILE, loadOrMakeKey, makeKey, OPERATOR_KEY_FILE, peerIdOf, signerOf } from '../../transport/keys.js'
import { CATALOG_REPLICATION, CLUSTER_FILE, clusterOf, readClusterFile } from './cluster-file.js'
import { checkFree, freePorts } from './free-ports.js'
import { claimFolder } from './node-folder.js'
import { announced, nodeName, path, tcpAddress } from './validators.js'
import { BUILD } from '../../base/level.js'
import { isLoopback } from './listener.js'
import type { Logger } from '../../base/log.js'
import type { Height, CatalogChange, Signer } from '../../chain/index.js'
import type { ClusterFile, ClusterNode } from '../../cluster/members.js'
import type { LogSink } from '../../observe/log-lines.js'
import type { Network } from '../../protocols/wire/network.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { OptionTable } from '../../base/options.js'

const ASK_TIMEOUT_MS = 20_000
/** how long nodes that don't answer are retried, in ms: they may be starting, too */
const JOIN_TIMEOUT_MS = 60_000
const RETRY = { firstMs: 250, maxMs: 5_000 }

export interface PlaceOptions {
  /**
   * The node's name. A node that joins under the name of an unreachable member takes over its copies.
   *
   * @default `node-1`, `node-2` and so on
   */
  readonly name?: string
  /** multiaddrs to listen on @default a free port of 127.0.0.1 */
  readonly listen?: readonly string[]
  /** addresses at which others reach the node, as for a node @default the addresses that it listens on */
  readonly announce?: readonly string[]
  /** failure domain, e.g. rack or site @default none */
  readonly zone?: string
}

export const PLACE_TABLE: OptionTable<PlaceOptions> = {
  name: nodeName,
  listen: listOf(tcpAddress, ADDRESSES_MAX),
  announce: listOf(announced, ADDRESSES_MAX),
  zone: text(NODE_ZONE_BYTES_MAX)
}

export interface FoundOptions extends PlaceOptions {
  /**
   * The peer id of the key that has all permissions, and that restores backups. It is required if other machines can
   * reach the node. @default a new key in the node's directory
   */
  readonly operator?: string | undefined
}

const FOUND_OPTIONS = new Options('foundCluster', { ...PLACE_TABLE, operator: peer })

export interface JoinOptions extends PlaceOptions {
  /** the new keys with which the cluster was restored, whose recoveries the node accepts @default none */
  readonly trustKeys?: readonly string[]
  /** as in the cluster file of the node that it has found with the join secret @internal */
  readonly joinKey?: string
  /** ends the wait */
  readonly signal?: AbortSignal
  /** receives log lines about nodes that it waits for */
  readonly onLog?: LogSink
}

const JOIN_OPTIONS = new Options(
  'joinCluster',
  {
    ...PLACE_TABLE,
    trustKeys: listOf(peer),
    joinKey: peer,
    signal: abortSignal,
    onLog: callback<LogSink>()
  } satisfies OptionTable<JoinOptions>
)

/**
 * Creates a cluster of one node in its data directory, with the operator's key next to the node's own.
 *
 * @throws {WrongDirectoryError} if the directory already contains a node
 * @throws {InvalidArgumentError} naming the invalid option
 */
export async function foundCluster (folder: string, options: FoundOptions = {}): Promise<ClusterFile> {
  const { operator: given, ...place } = FOUND_OPTIONS.of(options)
  path.needed.check(folder, 'foundCluster: directory')
  if (await exists(join(folder, CLUSTER_FILE))) {
    throw new WrongDirectoryError(folder, 'already contains a node. Start it without --init')
  }
  if (await exists(join(folder, KEY_FILE))) {
    throw new WrongDirectoryError(
      folder,
      'contains the key of a node, but no cluster. Join one with --join TICKET, or create the new cluster in another directory'
    )
  }
  if (await exists(join(folder, OPERATOR_KEY_FILE))) {
    throw new WrongDirectoryError(
      folder,
      `has an ${OPERATOR_KEY_FILE} already, which is never written over; nothing is made`
    )
  }
  if (given == null && !(place.listen ?? []).every(address => isLoopback(address.split('/')[2]!))) {
    throw new InvalidArgumentError(
      "A node that other machines can reach needs --operator, because a key in the node's directory would be lost with that directory, and restores need it. Run catenary key new on your own machine, and pass the peer id that it prints"
    )
  }
  await checkFree(place.listen ?? [])

  const peerId = peerIdOf(await makeKey(join(folder, KEY_FILE)))
  const operator = given ?? peerIdOf(await makeKey(join(folder, OPERATOR_KEY_FILE)))
  const node = await describe(peerId, await initFolder(folder), place)
  const cluster = clusterOf(
    [node],
    Date.now() * 1000,
    { operators: [operator], open: false, ...place.name == null ? {} : { names: [place.name] } },
    undefined,
    CATALOG_REPLICATION
  )
  await claimFolder(folder, cluster.cluster, peerId)
  await writeFresh(join(folder, CLUSTER_FILE), formatCluster(cluster), 0o644)

  return cluster
}

/**
 * Creates the data directory of a new node and has it admitted to a cluster. Repeating the call succeeds.
 *
 * @param ticketText - the output of `catenary cluster ticket`
 * @throws {InvalidArgumentError} if the ticket is invalid, expired or used up, or naming the invalid option
 * @throws {WrongDirectoryError} if the directory belongs to another cluster
 * @throws {ClusterUnavailableError} if no node in the ticket answers for a minute; the signal's reason
 */
export async function joinCluster (
  folder: string,
  ticketText: string,
  options: JoinOptions = {}
): Promise<ClusterFile> {
  const { trustKeys, joinKey, signal, onLog, ...place } = JOIN_OPTIONS.of(options)
  path.needed.check(folder, 'joinCluster: directory')
  const ticket = readTicket(ticketText)
  const file = join(folder, CLUSTER_FILE)
  if (await exists(file)) {
    const cluster = await readClusterFile(file)
    if (cluster.cluster !== ticket.cluster) {
      throw new WrongDirectoryError(
        folder,
        `has a node of cluster ${cluster.cluster}, and the ticket is for ${ticket.cluster}`
      )
    }
    return cluster
  }
  await checkFree(place.listen ?? [])

  const privateKey = await loadOrMakeKey(join(folder, KEY_FILE))
  const peerId = peerIdOf(privateKey)
  const node = await describeFolder(folder, peerId, place)
  // use the new node's own key: only an admitted node learns about the others
  const host = await createClientHost({ privateKey })
  await host.start()
  try {
    const admitted = await askFirst(
      contactsOf(ticket.addresses),
      { signal, log: partLogger('joining', onLog) },
      async peer =>
        await admit(
          new Libp2pNetwork(host.libp2p),
          peer,
          ticket,
          { ...node, announce: place.announce, name: place.name },
          signerOf(privateKey)
        )
    )
    await claimFolder(folder, ticket.cluster, peerId)
    const cluster = { ...admitted, ...joinKey == null ? {} : { joinKey }, ...trustKeys == null ? {} : { trustKeys } }
    await writeFresh(file, formatCluster(cluster), 0o644)

    return cluster
  } finally {
    await host.stop()
  }
}

/** Describes a node by its data directory, which is created if it contains only its key. */
export async function describeFolder (folder: string, peerId: string, place: PlaceOptions): Promise<ClusterNode> {
  return await describe(
    peerId,
    await isInitialised(folder) ? await incarnationOf(folder) : await initFolder(folder),
    place
  )
}

async function describe (
  peerId: string,
  incarnation: string,
  { listen, zone = '' }: PlaceOptions
): Promise<ClusterNode> {
  const addresses = listen ?? [`/ip4/127.0.0.1/tcp/${(await freePorts(1))[0]}`]

  return checkNode({
    peerId,
    incarnation,
    zone,
    addresses: addresses.map((address, at) => withPeerId(address, peerId, `listen[${at}]`))
  }, 'the node')
}

async function incarnationOf (folder: string): Promise<string> {
  const storage = await openFileStorage(folder)
  await storage.close()

  return storage.incarnation
}

/** Asks one node to accept the ticket; resolves with the information that the new node needs. */
async function admit (
  network: Network,
  peer: PeerAddresses,
  { cluster, signer, checkpoint }: ReturnType<typeof readTicket>,
  { announce = [], name = '', ...node }: ClusterNode & Pick<PlaceOptions, 'announce' | 'name'>,
  self: Signer
): Promise<ClusterFile> {
  const admin = dialCalls(network, ADMIN)
  const signal = AbortSignal.timeout(ASK_TIMEOUT_MS)
  const { genesisBytes } = await dialCalls(network, DIRECTORY).lookup(
    peer,
    { key: { stream: cluster }, limit: 1 },
    signal
  )
  if (streamIdOf(genesisBytes) !== cluster) {
    throw new InvalidArgumentError(`the genesis of ${peer.peerId} does not belong to cluster ${cluster}`)
  }

  const { peerId, zone } = node
  const addresses = (announce.length > 0 ? announce.map(text => dialable(text)!) : addressesForOthers(node.addresses))
    .slice(0, ADDRESSES_MAX).map(address => `${address}/p2p/${peerId}`)
  const described = { incarnation: bytesFromString(node.incarnation, 'hex'), name, zone, addresses, build: BUILD }
  const issuedAt = Date.now() * 1000
  const command = async (change: CatalogChange, signer: Signer): Promise<Height> =>
    await admin.command(
      peer,
      await signCommand(change, { cluster, signer, nonce: randomBytes(NONCE_BYTES).toString('hex'), issuedAt }),
      signal
    )
  // a node that has joined before and returns with a new directory announces it itself
  const asOf = await command({ nodeDescribed: { ...described, zone: zone || undefined } }, self).catch(
    async (err: unknown) => {
      if (!(err instanceof NodeNotFoundError)) {
        throw err
      }
      return await command({ nodeAdmitted: { peerId, ...described } }, signer)
    }
  )
  const { nodes } = await admin.status(peer, signal)
  const others = nodes.filter(other => other.peerId !== peerId && other.addresses.length > 0).map((
    { peerId, addresses, zone = '', host, cell }
  ) => ({ peerId, addresses, zone, incarnation: '', ...host == null ? {} : { host, cell } }))

  return {
    cluster,
    genesisBytes,
    genesis: decodeGenesis(genesisBytes),
    nodes: [{ ...node, zone: nodes.find(other => other.peerId === peerId)?.zone ?? zone }, ...others],
    isJoined: true,
    asOf,
    ...(checkpoint == null ? {} : { checkpoint })
  }
}

/** Groups a ticket's addresses by peer. */
function contactsOf (addresses: readonly string[]): PeerAddresses[] {
  const peers = [...new Set(addresses.map(address => address.replace(/^.*\/p2p\//, '')))]

  return peers.map(peerId => ({ peerId, addresses: addresses.filter(address => address.endsWith(`/p2p/${peerId}`)) }))
}

/** Asks one node after the other, repeatedly, until one answers. A rejection is an answer. */
async function askFirst<T> (
  peers: readonly PeerAddresses[],
  { signal, log }: { readonly signal: AbortSignal | undefined, readonly log: Logger },
  ask: (peer: PeerAddresses) => Promise<T>
): Promise<T> {
  const isFinal = (err: unknown): boolean => err instanceof CatenaryError && !err.retryable
  let failures: Error[] = []
  const messages = (): string[] => failures.map(({ message }) => message)
  const onFailure = (): void => {
    log.warn('no node that the ticket names takes this one in yet: %s', messages().join('; '))
  }

  return await retry(async () => {
    failures = []
    for (const peer of peers) {
      try {
        return await unlessAborted(ask(peer), signal)
      } catch (err) {
        signal?.throwIfAborted()
        if (isFinal(err)) {
          throw err
        }
        failures.push(err as Error)
      }
    }
    const asked = peers.map(({ peerId }) => peerId)
    throw new ClusterUnavailableError('admit this node', asked, messages(), { cause: failures[0] })
  }, { ...RETRY, clock: systemClock, signal, forMs: JOIN_TIMEOUT_MS, isFinal, onFailure })
}
