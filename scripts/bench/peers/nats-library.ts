/** Loads the makers' client for NATS, and declares the parts of it that the benchmark uses. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { npmPackage } from '../../checks/kafka-logins/programs.js'

export const NATS_CLIENT_VERSION = '3.5.0'

export interface NatsMessage {
  readonly data: Uint8Array
  readonly info: { readonly pending: number }
  ack(): void
}

export interface NatsStreamInfo {
  readonly state: { readonly last_seq: number }
  readonly cluster?: {
    readonly leader?: string,
    readonly replicas?: ReadonlyArray<{ readonly current: boolean, readonly offline?: boolean }>
  }
}

export interface NatsConsumer {
  consume(
    options: { max_messages: number, callback(message: NatsMessage): void }
  ): Promise<{ close(): Promise<unknown> }>
  info(): Promise<{ readonly num_ack_pending: number }>
  delete(): Promise<unknown>
}

interface NatsConnection {
  close(): Promise<void>
}

interface JetStream {
  publish(subject: string, data: Uint8Array, options?: { timeout: number }): Promise<unknown>
  readonly consumers: { get(stream: string, nameOrOrdered?: string | object): Promise<NatsConsumer> }
}

interface JetStreamManager {
  readonly streams: { add(config: object): Promise<unknown>, info(name: string): Promise<NatsStreamInfo> }
  readonly consumers: { add(stream: string, config: object): Promise<unknown> }
}

/** A connection to one server. */
export interface NatsSession extends NatsConnection {
  readonly jetStream: JetStream
  readonly manager: JetStreamManager
}

/** Installs the client if necessary, and connects it. */
export async function connectNats (port: number): Promise<NatsSession> {
  const folder = npmPackage('@nats-io/jetstream', NATS_CLIENT_VERSION, `@nats-io/transport-node@${NATS_CLIENT_VERSION}`)
  const load = createRequire(join(folder, 'package.json'))
  const { connect } = load('@nats-io/transport-node') as { connect: (options: object) => Promise<NatsConnection> }
  const { jetstream, jetstreamManager } = load('@nats-io/jetstream') as {
    jetstream: (connection: NatsConnection) => JetStream,
    jetstreamManager: (connection: NatsConnection, options: object) => Promise<JetStreamManager>
  }
  // Otherwise, the client would create a stack trace for each request, in case the request fails.
  const connection = await connect({ servers: `127.0.0.1:${port}`, noAsyncTraces: true })

  return {
    jetStream: jetstream(connection),
    manager: await jetstreamManager(connection, { checkAPI: false }),
    close: async () => await connection.close()
  }
}

export async function createNatsStream ({ manager }: NatsSession, name: string, copies: number): Promise<void> {
  await manager.streams.add({ name, subjects: [name], storage: 'file', num_replicas: copies })
}
