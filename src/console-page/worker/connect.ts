import { generateKeyPair } from '@libp2p/crypto/keys'
import { noise } from '@libp2p/noise'
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { systemClock } from '../../base/clock.js'
import { Client, overLibp2p } from '../../api/client-over-libp2p.js'
import { steadyAverages } from '../../transport/patches/steady-averages.js'
import { NodePool } from './node-pool.js'
import { storedCheckpoints } from './stored-checkpoints.js'
import { storedKey } from './stored-key.js'
import { throughPage } from './through-page.js'
import { viewOnly } from './view-only.js'
import type { NodeConnector } from '../../client/ports.js'
import type { ClientOptions, InternalOptions } from '../../client/options.js'
import type { AccessEntry } from '../../protocols/admin/service.js'
import type { ConsoleSession } from '../../features/console/site.js'

const PING_MS = 60_000

interface ConnectOptions extends Pick<ClientOptions, 'onInvalidData'>, Pick<InternalOptions, 'failsFast'> {
  /** id of the only cluster to connect to @default any */
  readonly pinned?: string | undefined
}

export interface Connected {
  readonly client: Client
  readonly connector: NodeConnector
  readonly pool: NodePool
  readonly cluster: string
  /** peer id of the key whose permissions the page has */
  readonly user: string
  /** the user's permissions when the page was opened, if the page has another key */
  readonly userAccess: readonly AccessEntry[]
  readonly dashboard: string | undefined
}

/** The server of the page belongs to another cluster than on earlier visits. */
export class OtherClusterError extends Error {
  readonly cluster: string

  constructor (cluster: string) {
    super(`The server belongs to another cluster, ${cluster}`)
    this.cluster = cluster
  }
}

/**
 * Connects to the cluster with a key that never leaves this browser. The client can't change anything.
 *
 * @throws {OtherClusterError}
 * @throws {Error} if the server of the page has no session for it
 */
export async function connect (base: URL, { onInvalidData, failsFast, pinned }: ConnectOptions): Promise<Connected> {
  const newKey = await generateKeyPair('Ed25519')
  const answer = await fetch(new URL(`session?for=${peerIdFromPrivateKey(newKey).toString()}`, base))
  if (!answer.ok) {
    throw new Error((await answer.text()).trim())
  }
  const { catalog, peers, credential, dashboard } = await answer.json() as ConsoleSession
  if (pinned != null && pinned !== catalog.cluster) {
    throw new OtherClusterError(catalog.cluster)
  }
  // without TLS, anyone on the network path could replace the page with one that uses a stored key
  const privateKey = credential == null && isSecureContext ? await storedKey() : newKey
  steadyAverages()
  const libp2p = await createLibp2p({
    privateKey,
    transports: [throughPage(base)],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    // nodes may have private addresses, which browsers don't dial otherwise
    connectionGater: { denyDialMultiaddr: () => false },
    // each ping opens a libp2p stream, which costs more than everything else that a quiet page does
    connectionMonitor: { pingInterval: PING_MS }
  })
  const connector = viewOnly(overLibp2p(libp2p, privateKey, credential == null ? {} : { credential: credential.text }))
  const client = new Client(connector, { peers, catalog, onInvalidData }, { checkpoints: storedCheckpoints, failsFast })
  const pool = new NodePool(systemClock, {
    isOpen: peerId => libp2p.getConnections(peerIdFromString(peerId)).length > 0,
    close: async peerId => {
      await libp2p.hangUp(peerIdFromString(peerId))
    }
  })

  return {
    client,
    connector,
    pool,
    cluster: catalog.cluster,
    user: credential?.user ?? client.peerId,
    userAccess: credential?.access ?? [],
    dashboard
  }
}
