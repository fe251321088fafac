import { Client } from './surface.js'
import { clusterId } from '../client/validators.js'
import { ANY_CLUSTER, CLIENT_TABLE, DEADLINE_MS } from '../client/options.js'
import { MemberTracker } from '../client/member-tracker.js'
import { systemClock } from '../base/clock.js'
import { InvalidArgumentError } from '../base/errors.js'
import { abortSignal, custom, objectWith, oneOf, Options, text } from '../base/options.js'
import { openTelemetry } from '../base/open-telemetry.js'
import { findCluster, hasPeerId, parseAddresses } from './find-cluster.js'
import { identifyPeer, identifyPeers } from '../transport/identify-peers.js'
import { verifySignature } from '../transport/signatures.js'
import { wireConnector } from '../client/wire-connector.js'
import { signerOfKey } from '../client/key-signer.js'
import { onlyGiven } from '../base/undefined-options.js'
import type { PrivateKey } from '@libp2p/interface'
import type { StreamId } from '../chain/index.js'
import type { OptionTable } from '../base/options.js'
import type { ClientOptions } from './surface.js'

export interface ConnectOptions extends Omit<ClientOptions, 'peers'> {
  /**
   * Nodes to connect to first; others are discovered from them. Each is `HOST:PORT`, a multiaddr, the path of a
   * `cluster.json`, or a peer. If no address contains a peer id, `connect` waits until a node answers and trusts it: on
   * a network that others can tamper with, also set `cluster`. Whenever the client has lost all connections, it
   * resolves these addresses again, and accepts any node of the same cluster there
   *
   * @default as on the command line: `CATENARY_PEERS`, the current context or `./testnet`, each with its key
   */
  readonly peers?: string | ClientOptions['peers'] | undefined
  /** the cluster's id: nodes of other clusters are rejected @default the cluster that the peers belong to */
  readonly cluster?: StreamId
  /** the client's identity @default a new Ed25519 key */
  readonly privateKey?: PrivateKey | undefined
  /** file of the private key, as created by `catenary key new`; replaces `privateKey` */
  readonly keyFile?: string | undefined
  /**
   * encryption of connections to nodes that support both: `tls` uses less CPU for large amounts of data, `noise`
   * connects a quarter faster, which suits short-lived programs @default 'tls'
   */
  readonly encryption?: 'tls' | 'noise' | undefined
  /** a credential for the peer id of the client's key, as `client.access.credential` returns it */
  readonly credential?: string | undefined
  /** aborts the wait for the first answer of a named cluster; it has no effect on the client afterwards */
  readonly signal?: AbortSignal | undefined
}

/** far more characters than any credential has */
const CREDENTIAL_LENGTH_MAX = 4096
/** the limit of common operating systems */
const PATH_LENGTH_MAX = 4096

const CONNECT_OPTIONS = new Options(
  'connect',
  {
    ...CLIENT_TABLE,
    peers: custom<string | ClientOptions['peers']>(
      'an address, or a list of one or more addresses and peers',
      value => (Array.isArray(value) || typeof value === 'string') && value.length > 0
    ),
    cluster: clusterId.notUndefined(ANY_CLUSTER),
    privateKey: objectWith<PrivateKey>('a private key of libp2p', 'type', 'raw', 'publicKey', 'sign'),
    keyFile: text(PATH_LENGTH_MAX),
    encryption: oneOf('tls', 'noise'),
    credential: text(CREDENTIAL_LENGTH_MAX),
    signal: abortSignal
  } satisfies OptionTable<ConnectOptions>
)

/**
 * Connects to a cluster over libp2p (TCP, TLS or Noise, yamux). The client dials nodes and doesn't listen. Close it
 * after use.
 *
 * @throws {InvalidArgumentError} naming the invalid option, or a node of another cluster
 * @throws {WrongDirectoryError} {@link StorageError} if `keyFile` contains no key or can't be read
 * @throws {InvalidArgumentError} naming the places that were searched, if `peers` is missing and none of them names a
 * cluster
 * @throws {ClusterUnavailableError} if no node answers, and the options name a cluster or no peer id
 * @throws {NotAllowedError} if the options name a cluster in which the client has no permissions
 */
export async function connect (options: ConnectOptions = {}): Promise<Client> {
  const checked = CONNECT_OPTIONS.of(options)
  const { peers: _, cluster, privateKey, keyFile: __, encryption, credential: ___, signal, ...clientOptions } = checked
  const { peers, keyFile, credential, catalog: foundCatalog } = await findTarget(checked)
  // Loaded here because only `connect` needs it, and one after the other because Jest fails to link modules that are
  // imported concurrently.
  const { createClientHost } = await import('../transport/client-host.js')
  const { Libp2pNetwork } = await import('../protocols/wire/network.js')
  const key = privateKey ?? await loadOrGenerateKey(keyFile)
  const host = await createClientHost({ privateKey: key, encryption })
  await host.start()

  let client: Client | undefined
  try {
    const network = credential == null
      ? new Libp2pNetwork(host.libp2p)
      : (await import('../client/credential-network.js')).withCredential(
        new Libp2pNetwork(host.libp2p),
        host.libp2p,
        credential
      )
    const named = peers.filter(peer => typeof peer !== 'string' || hasPeerId(peer))
    // one known node is enough to discover the others
    const identified = named.length > 0
      ? []
      : await identifyPeers(host.libp2p, peers as string[], {
        clock: clientOptions.clock,
        backoff: clientOptions.backoff,
        deadlineMs: clientOptions.deadlineMs ?? DEADLINE_MS,
        signal
      })
    const catalog = clientOptions.catalog ?? foundCatalog ??
      (cluster == null ? undefined : { cluster, number: 0, segment: cluster })
    const tracker = new MemberTracker({
      network,
      host: {
        connected: () => host.libp2p.getPeers().map(String),
        identify: async (address, signal) => await identifyPeer(host.libp2p, address, signal)
      },
      addresses: named.length > 0 ? [] : peers as string[],
      cluster: catalog?.cluster,
      clock: clientOptions.clock ?? systemClock
    })
    const signer = signerOfKey(key, host.peerId)
    const connector = wireConnector(signer, tracker, verifySignature, async signal => {
      tracker.stop()
      await host.stop(signal)
    }, await openTelemetry())
    const zone = clientOptions.zone ?? process.env.CATENARY_ZONE?.trim()
    client = new Client(
      {
        ...connector,
        onNodes: learn => {
          tracker.start(learn)
        }
      },
      onlyGiven({ ...clientOptions, peers: [...named, ...identified], catalog, zone })
    )
    if (cluster != null) {
      await checkCluster(client, cluster, signal)
    }
    return client
  } catch (err) {
    if (client == null) {
      await host.stop()
    } else {
      await client.close({ timeoutMs: 0 })
    }
    throw err
  }
}

/** Returns where to connect, and as whom: by the options, or else as the command line finds its cluster. */
async function findTarget (options: ReturnType<typeof CONNECT_OPTIONS.of>) {
  const { peers: given, privateKey, keyFile, credential, signal } = options
  if (privateKey != null && keyFile != null) {
    throw new InvalidArgumentError("connect: keyFile and privateKey can't be combined")
  }
  signal?.throwIfAborted()
  const surroundings = { env: process.env, cwd: process.cwd() }
  const found = given == null ? await findCluster({ key: keyFile }, surroundings) : undefined
  const peers = await Promise.all(
    [given ?? found!.peers].flat().map(async peer =>
      typeof peer === 'string' ? await parseAddresses([peer], 'connect: peers', surroundings.cwd) : [peer]
    )
  )

  return {
    peers: peers.flat(),
    keyFile: keyFile ?? found?.keyFile,
    credential: credential ?? found?.credential,
    catalog: found?.catalog
  }
}

async function loadOrGenerateKey (keyFile: string | undefined): Promise<PrivateKey> {
  if (keyFile == null) {
    const { generateKeyPair } = await import('@libp2p/crypto/keys')
    return await generateKeyPair('Ed25519')
  }
  const { loadKey } = await import('../transport/keys.js')

  return await loadKey(keyFile)
}

async function checkCluster (client: Client, cluster: StreamId, signal?: AbortSignal): Promise<void> {
  const reports = await client.status({ signal })
  if (reports.every(({ status }) => status == null)) {
    await client.cluster.nodes({ signal }) // waits until a node answers
    return await checkCluster(client, cluster, signal)
  }
  const stranger = reports.find(({ status }) => status != null && status.cluster !== cluster)
  if (stranger != null) {
    throw new InvalidArgumentError(
      `Peer ${stranger.peerId} belongs to cluster ${stranger.status?.cluster ?? ''}, not ${cluster}`
    )
  }
}
