/** A node's libp2p with its DHT and gossip, both optional. */
import { dhtService, KadDirectory, TailRules } from '../../directory/dht.js'
import { GossipNews, gossipService, tailsTopic } from '../../directory/gossip.js'
import { createNodeHost } from '../../transport/node-host.js'
import type { GossipSub } from '@libp2p/gossipsub'
import type { KadDHT } from '@libp2p/kad-dht'
import type { StreamId } from '../../chain/index.js'
import type { NodeHost, NodeHostOptions } from '../../transport/node-host.js'

type FindingServices = Partial<{ dht: KadDHT, pubsub: GossipSub }>

export interface HostOptions extends NodeHostOptions {
  readonly cluster: StreamId
  /** run the DHT @default true */
  readonly dht?: boolean
  /** run gossip @default true */
  readonly gossip?: boolean
  /** called with errors that don't make a call fail */
  readonly onError?: (err: unknown, what: string) => void
}

/** A node's libp2p, and what the directory uses of it. */
export interface DirectoryHost extends NodeHost<FindingServices> {
  /** the DHT, if enabled */
  readonly content?: KadDirectory
  /** the topic of tail records, if gossip is enabled */
  readonly news?: GossipNews
  /**
   * Creates another gossip topic, one for each kind of news; undefined if gossip is disabled. The caller starts and
   * stops it.
   */
  newsOn(topic: string): GossipNews | undefined
}

/**
 * Creates a node's host without starting it.
 *
 * @throws {DirectoryLockedError} if another process uses the directory
 * @throws {StorageError} if libp2p's store can't be opened
 */
export async function createHost (options: HostOptions): Promise<DirectoryHost> {
  const { cluster, dht = true, gossip = true, onError = () => {} } = options
  const rules = new TailRules()
  const host = await createNodeHost<FindingServices>(options, {
    ...(dht ? { dht: dhtService(cluster, rules) } : {}),
    ...(gossip ? { pubsub: gossipService() } : {})
  })

  const { dht: kad, pubsub } = host.libp2p.services
  const content = kad && new KadDirectory({ dht: kad, datastore: host.datastore, rules, self: host.peerId, onError })
  const newsOn = (topic: string): GossipNews | undefined =>
    pubsub == null ? undefined : new GossipNews({ pubsub, topic, onError })
  const news = newsOn(tailsTopic(cluster))

  return {
    ...host,
    content,
    news,
    newsOn,
    async start () {
      await host.start()
      news?.start()
    },
    async stop () {
      news?.stop()
      await host.stop()
    }
  }
}
