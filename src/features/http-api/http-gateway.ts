/** Serves the HTTP API on a node. Each request passes the checks that all routes share, and then goes to its route. */
import { createServer } from 'node:http'
import openApi from '../../../docs/reference/openapi.json' with { type: 'json' }
import { ANONYMOUS } from '../../access/users.js'
import { unlessAborted } from '../../base/abort.js'
import { addressGroupOf } from '../../base/address-group.js'
import { RejectionLog } from '../../base/rejection-log.js'
import { JSON_TYPE } from '../../chain/records/media-type.js'
import { parseHttpAddress } from '../../observe/http-address.js'
import { Lane } from '../../protocols/wire/admission.js'
import { Acceptor } from '../logins/server/acceptor.js'
import { RequestMemory } from '../logins/server/request-memory.js'
import { LINK_PARAMETER } from '../logins/signed-link.js'
import { parameterOf } from './call.js'
import { KeyReads } from './keys/key-reads.js'
import { KeyWrites } from './keys/key-writes.js'
import { problemOf } from './problem.js'
import { PartitionFollowers } from './read/follower.js'
import { OpenReads } from './read/open-reads.js'
import { ProofReads } from './read/proof-reads.js'
import { HttpReads } from './read/stream-reads.js'
import { TokenReads } from './read/token-reads.js'
import { checkMethod, REQUEST_HEADERS, routeOf, ROUTES } from './routes.js'
import { WAIT_MS } from './runtime.js'
import { checkOrigin, isKnownHost, unknownHostError } from './server/browser-checks.js'
import { Callers } from './server/callers.js'
import { HttpConnections } from './server/connections.js'
import { Reply } from './server/reply.js'
import { discardBody } from './server/request-body.js'
import { Streams } from './streams.js'
import { Intake } from './write/intake.js'
import { HttpWrites } from './write/stream-writes.js'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { StreamId } from '../../chain/index.js'
import type { Socket } from 'node:net'
import type { NodeOptions } from '../../node/start/options.js'
import type { Accepting, AcceptorOptions } from '../logins/server/acceptor.js'
import type { Call } from './call.js'
import type { Method, Route } from './routes.js'
import type { HttpRuntime } from './runtime.js'
import type { HttpCaller, Sender } from './server/callers.js'
import type { HttpConnection } from './server/connections.js'

/** the memory for the bodies of requests, and as much for reads of old records, so that readers never block writers */
const MEMORY_BYTES = 256 * 1024 * 1024
/** how long a stopping node waits for the writes in progress, in ms */
const LAST_WRITES_MS = 5_000
/** how long a browser may remember which requests it may send, in seconds */
const PREFLIGHT_SECONDS = 600
/** the status under which a request is counted if its client has left before the response, as in nginx */
const CLIENT_LEFT = 499
/** the parts of `/v1/ROUTE/NAME`, including the empty one before the first slash */
const PATH_PARTS_LOGGED = 4
/** Clients close an idle connection this much earlier than the node, so that no request gets lost in between. */
const KEEP_ALIVE_MARGIN_MS = 5_000

export interface HttpOptions extends Pick<NodeOptions, 'httpApiHosts' | 'httpApiOrigins' | 'httpApiProxies'> {
  /** `[host:]port` to listen on */
  readonly httpApi: string
  /** the number of the node's cells, which divide the memory for requests @default 1 */
  readonly cells?: number | undefined
  /** Creates the acceptor. The simulator passes a function for its simulated network. @default an acceptor for TCP */
  readonly createAcceptor?: (options: AcceptorOptions) => Accepting
}

type Handlers = { readonly [R in Route]: Readonly<Record<Method<R>, (call: Call) => Promise<void>>> }

export class HttpGateway {
  readonly name = 'HTTP clients'
  readonly #runtime: HttpRuntime
  readonly #options: HttpOptions
  readonly #hosts: readonly string[]
  /** It gets its sockets from the acceptor, so its own time limits don't apply. `HttpConnections` has them instead. */
  readonly #server = createServer({ keepAliveTimeout: 0 })
  readonly #acceptor: Accepting
  readonly #connections: HttpConnections
  readonly #callers: Callers
  readonly #streams: Streams
  readonly #openReads: OpenReads
  readonly #followers: PartitionFollowers
  readonly #handlers: Handlers
  readonly #keyHandlers: Handlers['stream']
  readonly #refusals: RejectionLog
  readonly #requests = new Map<string, { readonly labels: { method: string, status: string }, value: number }>()

  constructor (runtime: HttpRuntime, options: HttpOptions) {
    const { authenticator, clock, log } = runtime
    const { createAcceptor = given => new Acceptor(given), cells } = options
    this.#runtime = runtime
    this.#options = options
    this.#hosts = (options.httpApiHosts ?? []).map(host => host.toLowerCase())
    this.#connections = new HttpConnections(clock)
    this.#callers = new Callers(runtime, options.httpApiProxies ?? [])
    this.#refusals = new RejectionLog({ clock, report: line => log.warn('%s', line) })
    const streams = new Streams(runtime, this.#callers)
    this.#streams = streams
    this.#openReads = new OpenReads(runtime, streams)
    this.#followers = new PartitionFollowers(runtime)
    const memory = new RequestMemory(MEMORY_BYTES, cells)
    const readParts = { streams, openReads: this.#openReads, followers: this.#followers, memory }
    const intake = new Intake(runtime, streams, new RequestMemory(MEMORY_BYTES, cells))
    const keyWrites = new KeyWrites(runtime, streams, intake)
    const whole = streamHandlersOf(new HttpReads(runtime, readParts), new HttpWrites(runtime, streams, intake))
    this.#handlers = handlersOf(whole, new TokenReads(runtime, readParts), new ProofReads(runtime, readParts))
    this.#keyHandlers = streamHandlersOf(new KeyReads(runtime, readParts, keyWrites), keyWrites)
    this.#acceptor = createAcceptor({
      ...authenticator.tlsFor(this.name),
      listener: parseHttpAddress(options.httpApi),
      onConnection: (socket, isPrivate) => this.#connected(socket, isPrivate),
      onAccepted: () => runtime.admission.accepted(),
      clock,
      log
    })
    // With a listener for `checkContinue`, a client only sends its body once its request has passed all other checks.
    for (const event of ['request', 'checkContinue']) {
      this.#server.on(event, (request: IncomingMessage, response: ServerResponse) => {
        this.#connections.enqueue(request.socket, async connection => await this.#answer(connection, response))
      })
    }
    this.#registerMetrics(intake)
  }

  /** the partitions of which a response may still hold erased records */
  get withErased (): Set<StreamId> {
    return this.#openReads.withErased
  }

  /** @throws {InvalidArgumentError} if the gateway can't listen on its address, or can't use the certificate */
  async start (): Promise<void> {
    this.#openReads.start()
    await this.#acceptor.start()
    this.#runtime.log('serving HTTP clients at %s', this.#options.httpApi)
  }

  /** Ends the reads, and finishes the writes that have begun. */
  async beforeStop (): Promise<void> {
    const { clock, log } = this.#runtime
    this.#acceptor.close()
    this.#openReads.stop()
    await unlessAborted(this.#connections.drain(), clock.timeout(LAST_WRITES_MS)).catch(() => {
      log.warn('could not finish all requests of HTTP clients within %d ms, and stops anyway', LAST_WRITES_MS)
    })
  }

  async stop (): Promise<void> {
    this.#openReads.stop()
    this.#followers.stop()
    this.#connections.closeAll()
    this.#refusals.close()
    await this.#acceptor.stop()
    await this.#runtime.client.close({ timeoutMs: 0 })
  }

  #connected (socket: Socket, isPrivate: boolean): void {
    const { access, authenticator } = this.#runtime
    const peer = authenticator.certifiedBy(socket)?.peer ?? ANONYMOUS
    const isProxy = this.#callers.isProxy(socket.remoteAddress ?? '')
    this.#server.emit('connection', socket)
    this.#connections.add(socket, { isPrivate, isProxy, hasPermission: access.may(peer, 'describe') })
    socket.resume() // The acceptor has paused the socket to look at its first byte.
  }

  /** It never rejects. */
  async #answer (connection: HttpConnection, response: ServerResponse): Promise<void> {
    const { req: request } = response
    const reply = new Reply(response, this.#runtime.clock)
    if (response.shouldKeepAlive) {
      reply.addHeaders({ 'keep-alive': `timeout=${(connection.idleMs - KEEP_ALIVE_MARGIN_MS) / 1000}` })
    }
    let sender: Sender | undefined
    try {
      sender = this.#callers.senderOf(connection, request.headers)
      await this.#dispatch(connection, sender, request, reply)
    } catch (err) {
      await this.#fail(sender ?? connection, request, reply, err)
    }
    this.#count(request, reply)
  }

  async #dispatch (connection: HttpConnection, sender: Sender, request: IncomingMessage, reply: Reply): Promise<void> {
    const { access, admission } = this.#runtime
    const { headers } = request
    const address = addressGroupOf(sender.host)
    if (sender.isProxied) {
      this.#connections.assign(connection, address) // The connection's previous request may have been another client's.
    }
    await admission.slice(new Lane(address), { timeoutMs: WAIT_MS }, () => {})
    const cors = checkOrigin(headers, this.#options.httpApiOrigins ?? [])
    if (cors != null) {
      reply.addHeaders(cors)
    }
    const { route, name, key, query } = routeOf(request.url!)
    if (request.method === 'OPTIONS') {
      await answerPreflight(route, reply)
      return
    }
    await this.#learnTime()
    const link = parameterOf({ query }, LINK_PARAMETER)
    const isRead = request.method === 'GET' || request.method === 'HEAD'
    const caller = link == null
      ? await this.#callers.identify(connection, sender, headers.authorization, reply.signal)
      : await this.#callers.identifyByLink(sender, link, isRead ? key : undefined)
    if (!isKnownHost(headers, this.#hosts) && !await this.#isKnownCaller(caller)) {
      throw unknownHostError(headers)
    }
    if (access.may(caller, 'describe')) {
      this.#connections.assign(connection, caller.connectionOwner)
    }
    const handlers: Partial<Handlers['stream']> = key == null ? this.#handlers[route] : this.#keyHandlers
    const handle = handlers[checkMethod(route, request.method)]!
    await handle({
      request,
      reply,
      caller,
      lane: new Lane(caller.client),
      name,
      key,
      query,
      hasEnvelopes: route === 'records'
    })
  }

  /**
   * Logins, links and keys expire by this node's clock. A node that has just started doesn't know yet whether that
   * clock is wrong, so it compares the clock with the others as soon as it can reach them.
   */
  async #learnTime (): Promise<void> {
    const { catchUpGate, clockCheck } = this.#runtime
    await catchUpGate.passed()
    await clockCheck.compareIfUnknown()
  }

  /** Returns false for a caller that a foreign page can act as. Such a page can create a key, and log in with it. */
  async #isKnownCaller (caller: HttpCaller): Promise<boolean> {
    const { access } = this.#runtime
    if (caller.peer !== ANONYMOUS && !access.isKnown(caller.peer)) {
      await this.#streams.catchUp(caller) // Another node may just have granted a right.
    }

    return access.isKnown(caller.peer)
  }

  async #fail ({ host }: Pick<Sender, 'host'>, request: IncomingMessage, reply: Reply, err: unknown): Promise<void> {
    if (reply.signal.aborted) {
      return
    }
    const { status, headers, body } = problemOf(err)
    if (status === 500) {
      // The key and the query are left out, because they may name a person.
      const path = request.url!.split('?')[0]!.split('/', PATH_PARTS_LOGGED).join('/')
      this.#runtime.log.error('could not answer %s %s: %e', request.method, path, err)
    } else if ([401, 403, 421].includes(status)) {
      this.#refusals.count(
        'requests of HTTP clients that were refused',
        `${host}: ${JSON.stringify((err as Error).message)}`
      )
    }
    if (reply.status != null) {
      reply.cutOff()
      return
    }
    discardBody(request)
    await reply.send(status, headers, body).catch(() => {/* the client has left */})
  }

  #count ({ method = '' }: IncomingMessage, { status = CLIENT_LEFT }: Reply): void {
    const key = `${method} ${status}`
    const entry = this.#requests.get(key) ?? { labels: { method, status: `${status}` }, value: 0 }
    entry.value++
    this.#requests.set(key, entry)
  }

  #registerMetrics (intake: Intake): void {
    const { meter } = this.#runtime
    meter.gauge('catenary_http_connections', 'Connections of HTTP clients', () => this.#connections.size)
    meter.gauge(
      'catenary_http_reads',
      'Reads of HTTP clients that are in progress, or wait for records',
      () => this.#openReads.size
    )
    meter.total(
      'catenary_http_requests_total',
      'Finished requests of HTTP clients, by method and status',
      () => [...this.#requests.values()],
      ['method', 'status']
    )
    meter.total(
      'catenary_http_records_total',
      'Records that HTTP clients have written or read',
      () => new Map([['written', intake.records], ['read', this.#openReads.records]]),
      'direction'
    )
  }
}

function streamHandlersOf (reads: HttpReads | KeyReads, writes: HttpWrites | KeyWrites): Handlers['stream'] {
  return {
    GET: async call => await reads.get(call),
    HEAD: async call => await reads.head(call),
    POST: async call => await writes.post(call),
    PUT: async call => await writes.put(call),
    DELETE: async call => await writes.delete(call)
  }
}

function handlersOf (stream: Handlers['stream'], tokens: TokenReads, proofs: ProofReads): Handlers {
  const description = Buffer.from(JSON.stringify(openApi))

  return {
    stream,
    records: stream,
    record: { GET: async call => await tokens.record(call) },
    proof: { GET: async call => await tokens.proof(call) },
    proofs: { GET: async call => await proofs.get(call) },
    'openapi.json': { GET: async ({ reply }) => await reply.send(200, { 'content-type': JSON_TYPE }, description) }
  }
}

async function answerPreflight (route: Route, reply: Reply): Promise<void> {
  const methods = ROUTES[route].join(', ')
  await reply.send(204, {
    allow: methods,
    'access-control-allow-methods': methods,
    'access-control-allow-headers': REQUEST_HEADERS.join(', '),
    'access-control-max-age': PREFLIGHT_SECONDS
  })
}
