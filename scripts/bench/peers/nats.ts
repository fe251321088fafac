import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { connectNats, createNatsStream, NATS_CLIENT_VERSION } from './nats-library.js'
import { isInstalled, ServerProcess, versionOf } from './server-process.js'
import type { Drive } from './leader-kills.js'
import type { RunningSubject, Subject } from './subject.js'

const COMMAND = 'nats-server'
/** how long an append waits for its acknowledgement while the leader is killed, before it is repeated */
const ANSWER = { timeout: 100 }

/** What `nats-client.ts` connects to. */
export interface NatsTarget {
  /** by the servers' names */
  readonly ports: Readonly<Record<string, number>>
}

export const nats: Subject = {
  name: 'NATS JetStream',
  hasGroups: true,
  copies: [1, 3],
  client: new URL('nats-client.js', import.meta.url).href,
  guarantees: {
    disk: 'no fsync before an acknowledgement: files are synced every two minutes',
    copies: 'R1 one, R3 by Raft; an acknowledgement waits for a majority to have it, in files not synced',
    encrypted: 'no',
    verified: 'no; a checksum of each record on disk',
    client:
      "`@nats-io/jetstream`, connected to the stream's leader: `publish()` without waiting, reads by an ordered consumer, groups by a durable pull consumer whose records are acknowledged one by one"
  },

  async missing () {
    return await isInstalled(COMMAND) ? undefined : 'put nats-server 2.10 or later on the PATH'
  },

  async version () {
    return `${await versionOf(COMMAND, '--version')} with @nats-io/jetstream ${NATS_CLIENT_VERSION}`
  },

  async start (copies, folder): Promise<RunningSubject> {
    return await startNats(copies, folder, { command: COMMAND })
  }
}

export const syncingNats: Subject = {
  ...nats,
  name: 'NATS JetStream, syncing',
  guarantees: {
    ...nats.guarantees,
    disk: '`sync_interval: always`: fsync after every write',
    copies: 'R1 one, R3 by Raft; an acknowledgement waits for a majority to have it'
  },
  start: async (copies, folder) => await startNats(copies, folder, { command: COMMAND, syncs: true })
}

export interface NatsSettings {
  readonly command: string
  /** true if each write is synced, which needs version 2.10 or later @default false */
  readonly syncs?: boolean
}

export async function startNats (
  copies: number,
  folder: string,
  { command, syncs = false }: NatsSettings
): Promise<RunningSubject> {
  const all = await freePorts(2 * copies)
  const ports = all.slice(0, copies)
  const routes = all.slice(copies)
  const servers: ServerProcess[] = []
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map(async server => server.stop('SIGKILL')))
  }

  try {
    for (const [index, port] of ports.entries()) {
      const name = `nats-${index + 1}`
      const args = [
        '--name',
        name,
        '--addr',
        '127.0.0.1',
        '--port',
        String(port),
        '--jetstream',
        '--store_dir',
        join(folder, name)
      ]
      if (syncs) {
        const configFile = join(folder, `${name}.conf`)
        await writeFile(configFile, 'jetstream { sync_interval: always }\n')
        args.push('--config', configFile)
      }
      const clustered = copies === 1
        ? []
        : [
          '--cluster_name',
          'bench',
          '--cluster',
          `nats://127.0.0.1:${routes[index]}`,
          '--routes',
          routes.map(route => `nats://127.0.0.1:${route}`).join()
        ]
      servers.push(
        await ServerProcess.start({
          command,
          args: [...args, ...clustered],
          logFile: join(folder, `${name}.log`)
        })
      )
    }
    for (const [index, port] of ports.entries()) {
      await servers[index]!.untilListening(port)
    }
    await servers[0]!.until('JetStream took a stream', async () => takesStreams(ports[0]!, copies))
  } catch (err) {
    await stop()
    throw err
  }

  const target: NatsTarget = { ports: Object.fromEntries(ports.map((port, index) => [`nats-${index + 1}`, port])) }
  return {
    processes: servers.map(({ pid }, index) => ({ name: `server ${index + 1}`, pid })),
    target,
    leaderKills: { servers, drive: async topic => await driveNats(target, topic) },
    stop
  }
}

/** A cluster of JetStream needs some seconds until all know of all. */
async function takesStreams (port: number, copies: number): Promise<boolean> {
  const session = await connectNats(port)
  const isCreated = await createNatsStream(session, 'probe', copies).then(() => true, () => false)
  await session.close()

  return isCreated
}

/** Publishes at a server that stays. */
async function driveNats (target: NatsTarget, topic: string): Promise<Drive> {
  const ports = Object.values(target.ports)
  let session = await connectNats(ports[0]!)
  await createNatsStream(session, topic, ports.length)

  return {
    async leader () {
      const { cluster } = await session.manager.streams.info(topic)
      return Object.keys(target.ports).indexOf(cluster?.leader ?? '')
    },
    async avoid (index) {
      const before = session
      session = await connectNats(ports[(index + 1) % ports.length]!)
      await before.close()
    },
    async append (record) {
      await session.jetStream.publish(topic, record, ANSWER)
    },
    async isWhole () {
      const { cluster: { replicas = [] } = {} } = await session.manager.streams.info(topic)
      return replicas.filter(({ current, offline }) => current && offline !== true).length === ports.length - 1
    },
    close: async () => await session.close()
  }
}
