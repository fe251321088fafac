/** The clusters that Kafka's load tools run against: three servers each, on loopback. Clients use plain text. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { initCluster } from '../../../src/node/start/cluster-file.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { SELF } from '../harness/figure.js'
import { ServerProcess } from '../peers/server-process.js'
import type { NamedProcess } from '../harness/processes.js'
import type { Java } from './java.js'

const SERVERS = [0, 1, 2]
/** the zone of each server, in the systems that have zones */
export const ZONES = ['zone-a', 'zone-b', 'zone-c'] as const
const CLUSTER_ID = 'Y2F0ZW5hcnktYmVuY2gtMQ'
const STORE_PASSWORD = 'benchmark'
/** those of Kafka's own start script */
const BROKER_OPTIONS = [
  '-Xms1g',
  '-Xmx1g',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35'
]

export interface Servers {
  /** each `HOST:PORT`, separated by commas */
  readonly bootstrap: string
  readonly processes: readonly NamedProcess[]
  /** Kills the last server. */
  killOne(): Promise<void>
  /** Starts the killed server again, and returns its new process id. */
  restartOne(): Promise<number>
  stop(): Promise<void>
}

export interface System {
  readonly name: string
  /** true if it takes minutes for a few million records in small batches */
  readonly isSlowToFlush?: boolean
  /** Starts a new cluster in an empty folder. */
  start(folder: string, java: Java): Promise<Servers>
}

/** With its defaults, it acknowledges from memory, and its brokers talk in plain text. */
export const KAFKA: System = { name: 'Kafka', start: async (folder, java) => await startKafka(folder, java, {}) }

/** It flushes before it acknowledges, and uses TLS between brokers, as Catenary does. */
export const SAFE_KAFKA: System = {
  name: 'Kafka with syncs and TLS',
  isSlowToFlush: true,

  async start (folder, java) {
    const store = join(folder, 'store.p12')
    await promisify(execFile)('keytool', [
      ...['-genkeypair', '-keyalg', 'EC', '-dname', 'CN=localhost', '-ext', 'san=ip:127.0.0.1'],
      ...['-keystore', store, '-storepass', STORE_PASSWORD]
    ])

    return await startKafka(folder, java, {
      'listener.security.protocol.map': 'CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT,BROKER:SSL',
      'log.flush.interval.messages': 1,
      'ssl.keystore.location': store,
      'ssl.keystore.password': STORE_PASSWORD,
      'ssl.truststore.location': store,
      'ssl.truststore.password': STORE_PASSWORD
    })
  }
}

export const CATENARY: System = { name: SELF, start: startCatenary }

/** Each broker is in a zone of its own, and refers consumers to the replica in their zone. */
export const ZONED_KAFKA: System = {
  name: KAFKA.name,

  async start (folder, java) {
    const settings = { 'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector' }

    return await startKafka(folder, java, settings, ZONES)
  }
}

/** Each node is in a zone of its own. */
export const ZONED_CATENARY: System = {
  name: SELF,

  async start (folder) {
    await initCluster(folder, { nodes: SERVERS.length, zone: index => ZONES[index]!, open: true })

    return await startCatenary(folder)
  }
}

/** Starts a cluster in a temporary folder, runs `use`, and removes both. */
export async function withSystem<T> (
  system: System,
  java: Java,
  use: (servers: Servers, folder: string) => Promise<T>
): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
  let servers: Servers | undefined
  try {
    servers = await system.start(folder, java)
    return await use(servers, folder)
  } finally {
    await servers?.stop()
    await rm(folder, { recursive: true })
  }
}

async function startCatenary (folder: string): Promise<Servers> {
  const testnet = await startTestnet({ nodes: SERVERS.length, data: folder, kafka: true })
  const last = testnet.nodes.at(-1)!

  return {
    bootstrap: testnet.kafkaServers.join(),
    processes: testnet.nodes.map(({ pid }) => ({ name: 'servers', pid: pid! })),
    killOne: async () => {
      await last.kill('SIGKILL')
    },
    restartOne: async () => {
      await last.restart()
      return last.pid!
    },
    stop: async () => {
      await testnet.stop()
    }
  }
}

async function startKafka (
  folder: string,
  java: Java,
  settings: Record<string, string | number>,
  zones?: readonly string[]
): Promise<Servers> {
  const ports = await freePorts(3 * SERVERS.length)
  const [client, broker, controller] = [0, 1, 2].map(kind =>
    SERVERS.map(id => `127.0.0.1:${ports[kind * SERVERS.length + id]}`)
  ) as [string[], string[], string[]]
  const servers = await Promise.all(SERVERS.map(async id => {
    const file = join(folder, `${id}.properties`)
    const listeners = `CLIENT://${client[id]},BROKER://${broker[id]}`
    const properties = {
      'process.roles': 'broker,controller',
      'node.id': id,
      'log.dirs': join(folder, `data-${id}`),
      listeners: `${listeners},CONTROLLER://${controller[id]}`,
      'advertised.listeners': listeners,
      'listener.security.protocol.map': 'CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT,BROKER:PLAINTEXT',
      'inter.broker.listener.name': 'BROKER',
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': controller.map((address, voter) => `${voter}@${address}`).join(),
      'group.initial.rebalance.delay.ms': 0,
      ...zones == null ? {} : { 'broker.rack': zones[id] },
      ...settings
    }
    await writeFile(file, Object.entries(properties).map(entry => entry.join('=')).join('\n'))
    await java.run('kafka.tools.StorageTool', ['format', '-t', CLUSTER_ID, '-c', file])

    return await ServerProcess.start({
      command: 'java',
      args: [...BROKER_OPTIONS, ...java.options, 'kafka.Kafka', file],
      logFile: join(folder, `${id}.log`)
    })
  }))
  for (const [id, server] of servers.entries()) {
    await server.untilListening(ports[id]!)
  }

  return {
    bootstrap: client.join(),
    processes: servers.map(({ pid }) => ({ name: 'servers', pid })),
    killOne: async () => {
      await servers.at(-1)!.stop('SIGKILL')
    },
    restartOne: async () => {
      await servers.at(-1)!.restart()
      return servers.at(-1)!.pid
    },
    stop: async () => {
      await Promise.all(servers.map(async server => {
        await server.stop('SIGKILL')
      }))
    }
  }
}
