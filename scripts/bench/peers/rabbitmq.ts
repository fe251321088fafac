import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { within } from './leader-kills.js'
import { rabbitProducer } from './rabbitmq-client.js'
import { connectRabbit, createRabbitStream, RABBIT_CLIENT } from './rabbitmq-library.js'
import { isInstalled, ServerProcess, versionOf } from './server-process.js'
import type { Producer } from '../load/connection.js'
import type { Drive } from './leader-kills.js'
import type { RabbitTarget } from './rabbitmq-client.js'
import type { RabbitClient, RabbitPlace } from './rabbitmq-library.js'
import type { RunningSubject, Subject } from './subject.js'

const SERVER = 'rabbitmq-server'
/** how long an append waits for its acknowledgement while the leader is killed, before it is repeated */
const ANSWER_MS = 100
const PLUGINS = '[rabbitmq_stream].\n'

interface Ports {
  readonly stream: readonly number[]
  readonly distribution: readonly number[]
  /** of the Erlang port mapper, one of our own */
  readonly mapper: number
}

export const rabbitmq: Subject = {
  name: 'RabbitMQ streams',
  copies: [1, 3],
  client: new URL('rabbitmq-client.js', import.meta.url).href,
  guarantees: {
    disk: 'no fsync, before an acknowledgement or after',
    copies: 'by its own log replication; an acknowledgement waits for a majority to have written it to its files',
    encrypted: 'no',
    verified: 'no; a checksum of each chunk on disk',
    client:
      "`rabbitmq-stream-js-client`: `send()` without waiting, at the stream's leader; reads from a replica with 10 chunks in flight, which doesn't keep the order; TCP_NODELAY is turned on"
  },

  async missing () {
    return await isInstalled(SERVER) ? undefined : 'put rabbitmq-server 4 or later, and its Erlang, on the PATH'
  },

  async version () {
    return `${await versionOf('rabbitmqctl', 'version')} with ${RABBIT_CLIENT.name} ${RABBIT_CLIENT.version}`
  },

  async start (copies, folder): Promise<RunningSubject> {
    const all = await freePorts(2 * copies + 1)
    const ports: Ports = { stream: all.slice(0, copies), distribution: all.slice(copies, -1), mapper: all.at(-1)! }
    const servers: ServerProcess[] = []
    let mapper: ServerProcess | undefined
    const stop = async (): Promise<void> => {
      await Promise.all(servers.map(async server => server.stop('SIGKILL')))
      await mapper?.stop()
    }

    try {
      mapper = await ServerProcess.start({
        command: 'epmd',
        args: ['-port', String(ports.mapper), '-address', '127.0.0.1'],
        logFile: join(folder, 'epmd.log')
      })
      await mapper.untilListening(ports.mapper)
      await writeFile(join(folder, 'enabled_plugins'), PLUGINS)
      await writeFile(join(folder, '.erlang.cookie'), 'catenary-bench', { mode: 0o600 })
      for (const index of ports.stream.keys()) {
        servers.push(await startServer(folder, ports, index))
      }
      for (const [index, server] of servers.entries()) {
        await server.untilListening(ports.stream[index]!)
      }
      await servers[0]!.until('a stream had all its replicas', async () => takesStreams(ports.stream[0]!, copies))
    } catch (err) {
      await stop()
      throw err
    }

    const target: RabbitTarget = { ports: ports.stream }
    return {
      processes: servers.map(({ pid }, index) => ({ name: `server ${index + 1}`, pid })),
      target,
      leaderKills: { servers, drive: async topic => await driveRabbit(ports.stream, topic) },
      stop
    }
  }
}

async function startServer (
  folder: string,
  { stream, distribution, mapper }: Ports,
  index: number
): Promise<ServerProcess> {
  // ports make the names unique on this machine
  const names = distribution.map(port => `bench-${port}@localhost`)
  const name = `rabbitmq-${index + 1}`
  const config = [
    'listeners.tcp = none',
    `stream.listeners.tcp.1 = 127.0.0.1:${stream[index]}`,
    'stream.advertised_host = 127.0.0.1',
    `stream.advertised_port = ${stream[index]}`,
    'log.file.level = warning',
    'cluster_formation.peer_discovery_backend = classic_config',
    ...names.map((name, at) => `cluster_formation.classic_config.nodes.${at + 1} = ${name}`)
  ]
  await writeFile(join(folder, `${name}.conf`), `${config.join('\n')}\n`)

  return ServerProcess.start({
    command: SERVER,
    args: [],
    logFile: join(folder, `${name}.log`),
    env: {
      HOME: folder,
      ERL_EPMD_PORT: String(mapper),
      RABBITMQ_NODENAME: names[index]!,
      RABBITMQ_DIST_PORT: String(distribution[index]),
      RABBITMQ_CONFIG_FILE: join(folder, name),
      RABBITMQ_CONF_ENV_FILE: join(folder, 'no-environment'),
      RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'enabled_plugins'),
      RABBITMQ_MNESIA_BASE: join(folder, `${name}-data`),
      RABBITMQ_LOG_BASE: join(folder, `${name}-logs`),
      // the shell that starts it then becomes it, so that its pid is the server's
      RUNNING_UNDER_SYSTEMD: 'yes'
    }
  })
}

async function takesStreams (port: number, copies: number): Promise<boolean> {
  const client = await connectRabbit(port)
  try {
    await createRabbitStream(client, 'probe', copies)
    return (await placeOf(client, 'probe')).replicas?.length === copies - 1
  } catch {
    // not yet: why is in its log, which is shown when it takes too long
    return false
  } finally {
    await client.close()
  }
}

async function placeOf (client: RabbitClient, stream: string): Promise<RabbitPlace> {
  return (await client.queryMetadata({ streams: [stream] }))[0]!
}

/** Publishes at the leader. The client doesn't follow a new leader, so after a failure it is connected again. */
async function driveRabbit (ports: readonly number[], topic: string): Promise<Drive> {
  let client = await connectRabbit(ports[0]!)
  let producer: Producer | undefined
  await createRabbitStream(client, topic, ports.length)

  return {
    leader: async () => ports.indexOf((await placeOf(client, topic)).leader!.port),
    async avoid (index) {
      client = await connectRabbit(ports[(index + 1) % ports.length]!)
    },
    async append (record) {
      try {
        producer ??= await within(ANSWER_MS, rabbitProducer(client, topic))
        producer.write(record)
        await within(ANSWER_MS, producer.flush())
      } catch (err) {
        producer = undefined
        throw err
      }
    },
    isWhole: async () => (await placeOf(client, topic)).replicas?.length === ports.length - 1,
    close: async () => await client.close()
  }
}
