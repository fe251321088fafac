/** TCP sockets on the simulated network, and the whole gateways behind them. */
import { Duplex } from 'node:stream'
import { httpApi } from '../../../src/features/http-api/feature.js'
import { gatewayFeature } from '../../../src/features/kafka/feature.js'
import { KafkaGateway } from '../../../src/features/kafka/gateway.js'
import { logins } from '../../../src/features/logins/feature.js'
import { parseListener } from '../../../src/node/start/listener.js'
import type { Socket } from 'node:net'
import type { Accepting, AcceptorOptions } from '../../../src/features/logins/server/acceptor.js'
import type { Feature } from '../../../src/node/feature.js'
import type { SimHost } from './sim-network.js'
import type { SimStream } from './sim-stream.js'
import type { Life, World } from './world.js'

/** The simulated network has protocols instead of ports. */
const KAFKA_PORT = '/tcp/9092'
const HTTP_PORT = '/tcp/4437'
const LISTENER = parseListener('127.0.0.1:9092', undefined)

/** the logins of all simulated gateways */
export const LOGINS = logins()

/** As much of a socket as the gateway and its clients use. `end` closes it in order, and `destroy` resets it. */
class SimSocket extends Duplex {
  readonly remoteAddress = '127.0.0.1'
  readonly #stream: SimStream
  #onDrain: (() => void) | undefined

  constructor (stream: SimStream) {
    super({ allowHalfOpen: false })
    this.#stream = stream
    stream.addEventListener('message', ({ data }) => this.push(data))
    stream.addEventListener('end', () => {
      this.push(null)
      this.read(0) // as with a real socket, the end is reported even while the reading is paused
    })
    stream.addEventListener('drain', () => {
      const onDrain = this.#onDrain
      this.#onDrain = undefined
      onDrain?.()
    })
    stream.addEventListener('close', ({ error }) => {
      if (error != null) {
        this.destroy(error)
      }
    })
  }

  override _read (): void {}

  override _writev (chunks: Array<{ chunk: Buffer }>, done: () => void): void {
    if (this.#stream.send(Buffer.concat(chunks.map(({ chunk }) => chunk)))) {
      done()
    } else {
      this.#onDrain = done
    }
  }

  override _final (done: (err?: Error) => void): void {
    this.#stream.close().then(() => done(), done)
  }

  override _destroy (err: Error | null, done: (err: Error | null) => void): void {
    this.#stream.abort(new Error('The socket was destroyed'))
    done(err)
  }

  destroySoon (): void {
    this.end(() => this.destroy())
  }

  setNoDelay (): void {}

  setKeepAlive (): void {}

  /** No simulation lasts until an idle connection is closed. */
  setTimeout (): void {}
}

function socketOf (stream: SimStream): Socket {
  return new SimSocket(stream) as unknown as Socket
}

/** Accepts the simulated connections of a node. They count as private, so clients can log in. */
class SimAcceptor implements Accepting {
  readonly #host: SimHost
  readonly #port: string
  readonly #options: AcceptorOptions

  constructor (host: SimHost, port: string, options: AcceptorOptions) {
    this.#host = host
    this.#port = port
    this.#options = options
  }

  async start (): Promise<void> {
    await this.#host.protocols.handle(this.#port, stream => {
      this.#options.onAccepted?.()
      this.#options.onConnection(socketOf(stream as unknown as SimStream), true)
    })
  }

  close (): void {
    void this.#host.protocols.unhandle(this.#port)
  }

  async stop (): Promise<void> {}
}

/** Returns the Kafka gateway of a simulated node, with the code that serves real connections. */
export function gatewayWithSockets ({ host }: Life): Feature {
  const createAcceptor = (options: AcceptorOptions): Accepting => new SimAcceptor(host, KAFKA_PORT, options)

  return gatewayFeature(
    [LISTENER.advertised],
    runtime => new KafkaGateway(runtime, { listeners: [LISTENER], createAcceptor }),
    LOGINS
  )
}

/** Connects to a node's Kafka gateway. @throws {ClosedError} if the node is down, or doesn't listen yet */
export async function connectToGateway (from: SimHost, peerId: string): Promise<Socket> {
  return socketOf(await from.openStream(peerId, KAFKA_PORT, new AbortController().signal))
}

/** Returns the HTTP API of a simulated node. */
function httpWithSockets ({ host }: Life): Feature {
  return httpApi({ httpApi: '4437', createAcceptor: options => new SimAcceptor(host, HTTP_PORT, options) }, LOGINS)
}

/** Connects to a node's HTTP API. @throws {ClosedError} if the node is down, or doesn't listen yet */
export async function connectToHttpApi (from: SimHost, peerId: string): Promise<Socket> {
  return socketOf(await from.openStream(peerId, HTTP_PORT, new AbortController().signal))
}

/** Returns the gateways that a world gives its nodes, after the logins that they share. */
export function gatewaysOf ({ kafka, http }: Pick<World, 'kafka' | 'http'>, life: Life): Feature[] {
  const gateways = [...kafka == null ? [] : [kafka(life)], ...http === true ? [httpWithSockets(life)] : []]

  return gateways.length === 0 ? [] : [LOGINS, ...gateways]
}
