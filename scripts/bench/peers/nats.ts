import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { NatsDrive } from './nats-drive.js'
import { Nats } from './nats-wire.js'
import { isInstalled, ServerProcess, versionOf } from './server-process.js'
import type { NatsTarget } from './nats-wire.js'
import type { RunningSubject, Subject } from './subject.js'

const COMMAND = 'nats-server'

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
      "a lean one of this suite, connected to the stream's leader: acknowledgements counted by one subscription; reads by an ordered push consumer with flow control, groups by a durable pull consumer whose records are acknowledged one by one"
  },

  async missing () {
    return await isInstalled(COMMAND) ? undefined : 'apt-get install nats-server'
  },

  async version () {
    return versionOf(COMMAND, '--version')
  },

  async start (copies, folder): Promise<RunningSubject> {
    return await startNats(copies, folder, { command: COMMAND })
  }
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
    leaderKills: { servers, drive: async topic => NatsDrive.start(target, topic) },
    stop
  }
}

/** A cluster of JetStream needs some seconds until all know of all. */
async function takesStreams (port: number, copies: number): Promise<boolean> {
  const client = await Nats.connect(port)
  try {
    await client.ask('STREAM.CREATE.probe', {
      name: 'probe',
      subjects: ['probe'],
      storage: 'file',
      num_replicas: copies
    })
    await client.ask('STREAM.DELETE.probe', {})
    return true
  } catch {
    // not yet: why is in its log, which is shown when it takes too long
    return false
  } finally {
    client.close()
  }
}
