/** A client of the HTTP API, for real and for simulated sockets. Each request has a connection of its own. */
import { request } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { makePassword } from '../../../src/features/logins/signed-password.js'
import { connectToHttpApi } from '../../simulation/node/sim-socket.js'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Signer } from '../../../src/chain/index.js'
import type { VirtualCluster } from '../../cluster/virtual-cluster.js'

const PASSWORD_MS = 300 * 24 * 3_600_000

export type RequestHeaders = Readonly<Record<string, string | number>>

export interface Answer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
  readonly text: string
  /** the value of `Stream-Next-Offset` */
  readonly offset: string
}

/** A whole record, as `/v1/records/` returns it. */
export interface Envelope {
  readonly height: number
  readonly token: string
  readonly time: string
  readonly recordTime?: number
  readonly key: string | null
  readonly headers: ReadonlyArray<[string, string | null]>
  readonly json?: unknown
  readonly value?: string
  readonly tombstone?: true
}

export interface ServerEvent {
  readonly event: string
  readonly data: string
  readonly id: string
}

export class HttpClient {
  readonly #connect: () => Promise<Socket>
  readonly #headers: () => Promise<RequestHeaders>

  constructor (connect: () => Promise<Socket>, headers = async (): Promise<RequestHeaders> => ({})) {
    this.#connect = connect
    this.#headers = headers
  }

  /** Returns a client of one node of a virtual cluster. With a key, it logs in with a password that the key signs. */
  static of (cluster: VirtualCluster, node: number, key?: Signer, validMs = PASSWORD_MS): HttpClient {
    const host = cluster.newPeer()
    const password = key && makePassword(key, cluster.file.cluster, cluster.now() + validMs)

    return new HttpClient(
      async () => await connectToHttpApi(host, cluster.file.nodes[node]!.peerId),
      async () => key == null ? {} : basic(key.peerId, await password!)
    )
  }

  async connect (): Promise<Socket> {
    return await this.#connect()
  }

  /** Sends a request to a path below `/v1/`, and returns the response before its body has arrived. */
  async open (
    method: string,
    path: string,
    body?: string | Buffer,
    given: RequestHeaders = {}
  ): Promise<IncomingMessage> {
    const socket = await this.#connect()
    const headers = {
      connection: 'keep-alive',
      ...body == null ? {} : { 'content-type': 'application/json' },
      ...await this.#headers(),
      ...given
    }

    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request({ method, path: `/v1/${path}`, headers, createConnection: () => socket }, resolve)
        .on('error', reject).end(body)
    })
    response.once('close', () => {
      socket.destroy()
    })

    return response
  }

  async send (method: string, path: string, body?: string | Buffer, headers?: RequestHeaders): Promise<Answer> {
    const response = await this.open(method, path, body, headers)
    const bytes = await buffer(response)
    const offset = response.headers['stream-next-offset'] as string

    return { status: response.statusCode!, headers: response.headers, body: bytes, text: bytes.toString(), offset }
  }

  async get (path: string, headers?: RequestHeaders): Promise<Answer> {
    return await this.send('GET', path, undefined, headers)
  }

  async post (path: string, body?: string | Buffer, headers?: RequestHeaders): Promise<Answer> {
    return await this.send('POST', path, body, headers)
  }

  async put (path: string, body?: string | Buffer, headers?: RequestHeaders): Promise<Answer> {
    return await this.send('PUT', path, body, headers)
  }

  /** Begins a live read, and resolves once the node has answered. */
  async events (path: string, headers?: RequestHeaders): Promise<AsyncGenerator<ServerEvent, void>> {
    const response = await this.open('GET', path, undefined, headers)
    if (response.statusCode !== 200) {
      throw new Error(`${path} has the status ${response.statusCode}: ${(await buffer(response)).toString()}`)
    }

    return eventsIn(response)
  }
}

export function basic (name: string, password: string): RequestHeaders {
  return { authorization: `Basic ${Buffer.from(`${name}:${password}`).toString('base64')}` }
}

/** Returns the answer, or throws its reason. */
export function succeeded (answer: Answer): Answer {
  if (answer.status >= 300) {
    throw new Error(`HTTP status ${answer.status}: ${answer.text}`)
  }

  return answer
}

export function envelopesIn (answer: Answer): Envelope[] {
  return JSON.parse(succeeded(answer).text) as Envelope[]
}

/** Returns the status and the title of an error. */
export function problemIn ({ status, text }: Answer): string {
  return `${status} ${(JSON.parse(text) as { title: string }).title}`
}

/** Returns the next event with records; undefined if the response ends first. */
export async function nextData (events: AsyncGenerator<ServerEvent, void>): Promise<ServerEvent | undefined> {
  for (;;) {
    const { value } = await events.next()
    if (value == null || value.event === 'data') {
      return value ?? undefined
    }
  }
}

async function* eventsIn (response: IncomingMessage): AsyncGenerator<ServerEvent, void> {
  let rest = ''
  for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
    const texts = (rest + chunk).split('\n\n')
    rest = texts.pop()!
    for (const lines of texts.map(text => text.split('\n'))) {
      const field = (name: string): string =>
        lines.filter(line => line.startsWith(`${name}:`)).map(line => line.replace(/^\w+: ?/, '')).join('\n')
      yield { event: field('event') || 'comment', data: field('data'), id: field('id') }
    }
  }
}
