/** A node on this machine: the core with a data directory and libp2p. */
import { systemClock } from '../base/clock.js'
import { openTelemetry } from '../base/open-telemetry.js'
import { callback, flag, group, listOf, milliseconds, objectWith, Options, text, whole } from '../base/options.js'
import { dialable } from '../bootstrap/addresses.js'
import { DiskWatch } from './disk-watch.js'
import { MemberList } from '../cluster/member-list.js'
import { ADDRESSES_MAX } from '../cluster/state/members.js'
import { HttpEndpoint } from '../observe/http.js'
import {
  HTTP_ADDRESS_LENGTH_MAX,
  checkWebAddress,
  parseHttpAddress,
  WEB_ADDRESS_LENGTH_MAX
} from '../observe/http-address.js'
import { partLogger } from '../observe/log.js'
import { MetricHistory } from '../observe/metric-history.js'
import { RecentLines } from '../observe/recent-lines.js'
import { LISTENER_LENGTH_MAX, LISTENERS_MAX } from '../protocols/replicate/codec.js'
import { Libp2pNetwork } from '../protocols/wire/network.js'
import { announcedAddresses, listenAddresses } from './cluster-file.js'
import { signerOf } from '../transport/keys.js'
import { verifySignature } from '../transport/signatures.js'
import { FIRST_PEERS_TABLE, searchForPeers } from './first-peers.js'
import { createHost } from './host.js'
import { nativeParts } from './native-parts.js'
import { NodeCore } from './node-core.js'
import { openNodeFolder } from './node-folder.js'
import { thisProcess } from '../base/process-mark.js'
import { removeLockHolder, writeLockHolder } from './lock-holder.js'
import { address, announced, nodeName, path } from './validators.js'
import type { OptionTable } from '../base/options.js'
import type { Client } from '../client/index.js'
import type { CertificateFiles } from '../kafka/certificate-files.js'
import type { ClusterFile } from './cluster-file.js'
import type { Logger } from '../base/log.js'
import type { FirstPeersOptions } from './first-peers.js'
import type { LogSink } from '../observe/log-lines.js'
import type { LockHolder } from './lock-holder.js'

export interface NodeOptions {
  readonly cluster: ClusterFile
  /** the data directory, created by `initCluster` */
  readonly data: string
  /** a new name for the node, unless another member has it @default it keeps its name */
  readonly name?: string | undefined
  /** multiaddrs to listen on @default the node's addresses in the cluster file */
  readonly listen?: readonly string[] | undefined
  /**
   * Addresses at which others reach the node, if they differ from those that it listens on, as behind a published port
   * or NAT: multiaddrs with a TCP port, or `HOST:PORT`, at most 8. The node announces them instead of the addresses
   * that it listens on.
   *
   * @default the addresses that it listens on
   */
  readonly announce?: readonly string[] | undefined
  /** maximum bytes to reserve for segments @default the disk's free space, less 5 % or at most 2 GiB */
  readonly roomBytes?: number | undefined
  /** create the data directory again if it contains only its key @default false */
  readonly newDirectory?: boolean | undefined
  /**
   * Lower the epochs of shards whose segments have reached the maximum, which a malicious node can cause. Use it only
   * while no other node runs that has a shard of the same segment, and then on each of them.
   *
   * @default false
   */
  readonly lowerEpochs?: boolean | undefined
  /** period in which every sealed segment is verified once, in ms; 0: only on request @default one week */
  readonly scrubPeriodMs?: number | undefined
  /** how long a shard may be unreachable before its segment continues without it, in ms @default 30_000 */
  readonly repairDelayMs?: number | undefined
  /** limit for copying missing segments to this node, in bytes per second, at least 1 MiB @default 64 MiB */
  readonly repairBytesPerSecond?: number | undefined
  /** silence after which a node is declared lost and its segments are copied elsewhere, in ms @default one hour */
  readonly lostAfterMs?: number | undefined
  /** delay before trimmed segments are deleted, in ms @default one hour */
  readonly trimDelayMs?: number | undefined
  /** run a Kademlia DHT @default true */
  readonly dht?: boolean | undefined
  /** run gossipsub @default true */
  readonly gossip?: boolean | undefined
  /**
   * `[host:]port` that serves `/livez`, `/readyz` and `/metrics`; without a host only on loopback; port 0 selects a
   * free one @default none
   */
  readonly http?: string | undefined
  /**
   * where to serve Kafka clients: each `[HOST:]PORT`, by default on loopback, or `[HOST:]PORT=HOST:PORT` with the
   * address at which clients reach it. Other nodes' listeners are advertised to clients by their position in this list,
   * at most 8
   *
   * @default not at all
   */
  readonly kafka?: readonly string[] | undefined
  /**
   * PEM files of the certificate for Kafka clients that use TLS, and of its key; they are read again when they change
   *
   * @default connections with TLS are rejected
   */
  readonly kafkaCertificate?: CertificateFiles | undefined
  /**
   * `[host:]port` that serves the web console; without a host only on loopback. Its page shows what an operator grants
   * to the browser's key
   *
   * @default not at all
   */
  readonly console?: string | undefined
  /**
   * host names under which the console may be opened, for example behind a proxy
   *
   * @default only IP addresses and localhost
   */
  readonly consoleHosts?: readonly string[] | undefined
  /** address of a dashboard that the console links to for more than the last hour @default no link */
  readonly consoleDashboard?: string | undefined
  /**
   * where to find other nodes, and the secret with which they may join @default the addresses in the cluster file, and
   * none
   */
  readonly firstPeers?: FirstPeersOptions | undefined
  /** called with every line of the log, in addition to the output that `DEBUG` selects; must not throw */
  readonly onLog?: LogSink | undefined
}

/** with less, copying a large segment would exceed the time limit for one node */
export const REPAIR_BYTES_PER_SECOND_MIN = 1024 * 1024

const NODE_OPTIONS = new Options(
  'createNode',
  {
    cluster:
      objectWith<ClusterFile>('what readClusterFile gives', 'cluster', 'genesisBytes', 'genesis', 'nodes').needed,
    data: path.needed,
    name: nodeName,
    listen: listOf(address),
    announce: listOf(announced, ADDRESSES_MAX).or([]),
    roomBytes: whole(0),
    newDirectory: flag.or(false),
    lowerEpochs: flag.or(false),
    scrubPeriodMs: whole(0),
    repairDelayMs: milliseconds(0),
    repairBytesPerSecond: whole(REPAIR_BYTES_PER_SECOND_MIN),
    lostAfterMs: milliseconds(1),
    trimDelayMs: milliseconds(0),
    dht: flag.or(true),
    gossip: flag.or(true),
    http: text(HTTP_ADDRESS_LENGTH_MAX),
    kafka: listOf(text(LISTENER_LENGTH_MAX), LISTENERS_MAX).or([]),
    kafkaCertificate: group<CertificateFiles>({ cert: path.needed, key: path.needed }),
    console: text(HTTP_ADDRESS_LENGTH_MAX),
    consoleHosts: listOf(text(HTTP_ADDRESS_LENGTH_MAX)).or([]),
    consoleDashboard: text(WEB_ADDRESS_LENGTH_MAX),
    firstPeers: group<FirstPeersOptions>(FIRST_PEERS_TABLE),
    onLog: callback<LogSink>()
  } satisfies OptionTable<NodeOptions>
)

export interface Node {
  readonly peerId: string
  /** multiaddrs with the peer id */
  readonly addresses: readonly string[]
  /** URL of the health checks and metrics, if they are served */
  readonly http: string | undefined
  /** returns a client that calls this node in-process */
  client(): Client
  /** resolves when the catalog has removed this node from its cluster: stop it then. Its files are kept */
  readonly removed: Promise<void>
  /** Stops serving, syncs all data and releases the data directory. Idempotent. */
  stop(): Promise<void>
}

/**
 * Starts a node; resolves when it serves requests.
 *
 * @throws {InvalidArgumentError} naming the invalid option, or the address that it can't listen on
 * @throws {WrongDirectoryError} if the directory belongs to another cluster or node, or was never initialised
 * @throws {DirectoryLockedError} if another process uses the directory
 */
export async function createNode (options: NodeOptions): Promise<Node> {
  const {
    cluster,
    data,
    name,
    listen,
    announce,
    roomBytes,
    newDirectory,
    lowerEpochs,
    scrubPeriodMs,
    repairDelayMs,
    repairBytesPerSecond,
    trimDelayMs,
    lostAfterMs,
    dht,
    gossip,
    http,
    kafka,
    kafkaCertificate,
    console,
    consoleHosts,
    consoleDashboard,
    firstPeers,
    onLog
  } = NODE_OPTIONS.of(options)
  const endpointAt = http == null ? undefined : parseHttpAddress(http)
  const consoleAt = console == null ? undefined : parseHttpAddress(console)
  const dashboard = consoleDashboard == null ? undefined : checkWebAddress(consoleDashboard)
  const recentLines = new RecentLines()
  let core: NodeCore | undefined
  const logger = (part: string): Logger =>
    partLogger(part, unnamed => {
      const line = { ...unnamed, node: core?.name, message: core?.withNames(unnamed.message) ?? unnamed.message }
      recentLines.add(line, Math.floor(systemClock.nowMicros() / 1000))
      onLog?.(line)
    })
  const log = logger('node')
  const { storage, privateKey, self } = await openNodeFolder(data, cluster, { roomBytes, newDirectory })

  const members = new MemberList(cluster.nodes)
  const lockHolder = { ...await thisProcess(), peerId: self.peerId }

  // costs a tenth of a node's start-up, so it is loaded only if metrics are served
  const meter = endpointAt == null ? undefined : new (await import('../observe/prometheus.js')).PrometheusMeter()
  const metricHistory = new MetricHistory(systemClock, log, meter)
  metricHistory.addProcess()
  const disk = new DiskWatch(storage, { clock: systemClock, log })
  try {
    await noteLockHolder(log, data, { ...lockHolder, addresses: [] })
    const listenOn = listen ?? listenAddresses(self)
    const announcedAt = announce.length > 0 ? announce.map(text => dialable(text)!) : announcedAddresses(self, listenOn)
    const gateway = kafka.length === 0
      ? undefined
      : (await import('../kafka/gateway.js')).kafkaGateway(kafka, kafkaCertificate, announcedAt[0])
    const webConsole = consoleAt == null ? undefined : (await import('../console/node-console.js')).NodeConsole
    const host = await createHost({
      privateKey,
      listen: listenOn,
      announce: announcedAt,
      cluster: cluster.cluster,
      folder: data,
      members,
      dht,
      gossip,
      log: logger('members'),
      onError: (err, what) => {
        log('%s: %e', what, err)
      }
    })
    core = new NodeCore({
      cluster,
      name,
      members,
      storage,
      signer: signerOf(privateKey),
      verify: verifySignature,
      clock: systemClock,
      network: new Libp2pNetwork(host.libp2p),
      host: {
        ...host,
        protocols: host.libp2p,
        async start () {
          await host.start()
          await noteLockHolder(log, data, { ...lockHolder, addresses: host.addresses() })
        },
        async stop () {
          await host.stop()
          await noteLockHolder(log, data)
        }
      },
      maintenance: { lowerEpochs, scrubPeriodMs, repairDelayMs, repairBytesPerSecond, trimDelayMs },
      lostAfterMs,
      logger,
      recentLines,
      beside: [
        disk,
        metricHistory,
        ...firstPeers == null
          ? []
          : [
            searchForPeers(firstPeers, {
              libp2p: host.libp2p,
              cluster,
              name: () => core?.name ?? '',
              members,
              addresses: () => host.addresses(),
              incarnation: storage.incarnation,
              log: logger('members')
            })
          ]
      ],
      kafka: gateway,
      ...webConsole == null || consoleAt == null
        ? {}
        : { console: runtime => new webConsole(runtime, { ...consoleAt, names: consoleHosts, dashboard }) },
      meter: metricHistory,
      metricHistory,
      tracer: await openTelemetry(),
      endpoint: endpointAt == null || meter == null
        ? undefined
        : new HttpEndpoint({
          ...endpointAt,
          metrics: meter,
          unready: async () => [
            ...disk.trouble == null ? [] : [`the data directory can't be written to: ${disk.trouble}`],
            ...await core?.whyUnready() ?? []
          ],
          unstoppable: async reserve => await core?.whyUnstoppable(reserve) ?? []
        })
    })
    await core.start()
    const { maps, chain, index } = nativeParts()
    log('started: %s is listening at %s', core.peerId, core.addresses.join(', '))
    log('files are read by %s, blocks hashed by the %s chain, indexes made by the %s code', maps, chain, index)

    return core
  } catch (err) {
    if (core == null) {
      await noteLockHolder(log, data)
      await storage.close()
    } else {
      await core.stop()
    }
    throw err
  }
}

/**
 * Writes the file that names the process using the directory. A failure of the disk is only logged: it must not keep
 * the node from serving or stopping.
 */
async function noteLockHolder (log: Logger, folder: string, lockHolder?: LockHolder): Promise<void> {
  try {
    await (lockHolder == null ? removeLockHolder(folder) : writeLockHolder(folder, lockHolder))
  } catch (err) {
    log('%s: could not record which process uses it: %s', folder, (err as Error).message)
  }
}
