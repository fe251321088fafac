/** Loads the client of RabbitMQ's tutorial for streams in Node.js, and declares the parts that the benchmark uses. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { createRequire } from 'node:module'
import { npmPackage } from '../../checks/kafka-logins/programs.js'
import type { Socket } from 'node:net'

export const RABBIT_CLIENT = { name: 'rabbitmq-stream-js-client', version: '1.0.0' }
const NEW_SOCKETS = 'net.client.socket'

export interface RabbitPublisher {
  send(content: Buffer): Promise<unknown>
  flush(): Promise<unknown>
  on(event: 'publish_confirm', listener: (code: number | null, ids: readonly bigint[]) => void): void
  close(): Promise<void>
}

export interface RabbitPlace {
  readonly leader?: { readonly port: number }
  readonly replicas?: readonly unknown[]
}

export interface RabbitClient {
  createStream(options: { stream: string, arguments: object }): Promise<unknown>
  queryMetadata(options: { streams: string[] }): Promise<RabbitPlace[]>
  declarePublisher(options: { stream: string }): Promise<RabbitPublisher>
  declareConsumer(options: object, handle: (message: { content: Buffer }) => void): Promise<{ extendedId: string }>
  closeConsumer(extendedId: string): Promise<unknown>
  close(): Promise<void>
}

interface RabbitLibrary {
  connect(options: object): Promise<RabbitClient>
  readonly Offset: Record<'first' | 'next', () => unknown>
  readonly creditsOnChunkReceived: (initial: number, step: number) => unknown
}

/** Installs the client if necessary. */
export function rabbitLibrary (): RabbitLibrary {
  const folder = npmPackage(RABBIT_CLIENT.name, RABBIT_CLIENT.version)
  const load = createRequire(import.meta.url)

  return { ...load(folder), ...load(`${folder}/dist/consumer_credit_policy.js`) } as RabbitLibrary
}

/** The client has no option for TCP_NODELAY, without which its requests and credits often wait for 40 ms. */
function disableNagle (message: unknown): void {
  const { socket } = message as { socket: Socket }
  socket.setNoDelay()
}

/** Connects a client. From then on, all new sockets of this process have TCP_NODELAY. */
export async function connectRabbit (port: number): Promise<RabbitClient> {
  unsubscribe(NEW_SOCKETS, disableNagle)
  subscribe(NEW_SOCKETS, disableNagle)

  return await rabbitLibrary().connect({
    hostname: '127.0.0.1',
    port,
    username: 'guest',
    password: 'guest',
    vhost: '/'
  })
}

export async function createRabbitStream (client: RabbitClient, stream: string, copies: number): Promise<void> {
  await client.createStream({ stream, arguments: { 'initial-cluster-size': copies } })
}
