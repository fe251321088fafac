/**
 * Serves the console: a page that shows a cluster and verifies in the browser what it shows. The page is an ordinary
 * client. It reaches the nodes through this server, which passes encrypted bytes on and can't read or change them.
 */
import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { isIP } from 'node:net'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { systemClock } from '../../base/clock.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { SilentConnections } from '../../base/silent-connections.js'
import { Pipes } from './pipes.js'
import { MODULE_URL } from '../../base/module-url.js'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { CatalogPlace } from '../../client/options.js'
import type { AccessEntry } from '../../protocols/admin/service.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { Login } from './login.js'

/** What the page needs to connect, as JSON. */
export interface ConsoleSession {
  /** a segment of the cluster's catalog, by which the page recognizes the cluster */
  readonly catalog: CatalogPlace
  readonly peers: readonly PeerAddresses[]
  /**
   * The credential that lets the page's key read what the user may read, with the user's peer id and permissions.
   * Without a credential, the page keeps a key of its own, to which an operator can grant permissions.
   */
  readonly credential?: { readonly text: string, readonly user: string, readonly access: readonly AccessEntry[] }
  /** the address of a dashboard with a longer history than the hour that the console shows */
  readonly dashboard?: string | undefined
}

export interface SiteOptions {
  /** decides which browsers may use the site @default all browsers may */
  readonly login?: Login | undefined
  /** host names under which the page may be opened, besides `localhost` and IP addresses */
  readonly names: readonly string[]
  /** the only nodes that the page can connect to */
  readonly nodes: () => readonly PeerAddresses[]
  /** Returns what the page needs to connect. @param holder - the peer id of the page's key */
  readonly session: (holder: string) => Promise<ConsoleSession>
  /** a directory with the user's own page, which is served instead of the console @default the console's directory */
  readonly page?: string | undefined
}

interface ServedFile {
  readonly type: string
  readonly bytes: Uint8Array
  zipped: Promise<Uint8Array> | undefined
}

/** the maximum number of HTTP connections that the server keeps open, not counting WebSockets. One browser opens six */
export const HTTP_CONNECTIONS_MAX = 1_024
/** how long a new connection may stay silent, in ms. Browsers may connect a few seconds before their first request */
const FIRST_BYTE_TIMEOUT_MS = 10_000
/**
 * How long a connection may stay open without a new request, in ms. This time includes sending the previous response,
 * so it must be enough for the largest file over a slow link.
 */
const REQUEST_TIMEOUT_MS = 120_000
/** a placeholder origin, against which the path of a request is parsed as a URL */
const BASE = 'http://console'
/** The build writes the page to this folder, which is next to the folder of this module, bundled or not. */
const FOLDER = fileURLToPath(new URL('../web/console/', MODULE_URL))
/** files of the build whose names contain a hash of their content */
const HASHED = /^part-[A-Z\d]{8}\.js$/
/** the content types by file extension. Files with other extensions aren't served */
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.png': 'image/png'
}

/**
 * Returns the SHA-256 of each file of the console, as hexadecimal digits by file name. A user can compare these hashes
 * with the files that a node serves.
 */
export async function consoleHashes (): Promise<ReadonlyMap<string, string>> {
  return new Map(
    [...await filesIn(FOLDER)].sort(([a], [b]) => a < b ? -1 : 1).map(([name, { bytes }]) => [
      name,
      createHash('sha256').update(bytes).digest('hex')
    ])
  )
}

export class ConsoleSite {
  readonly #options: SiteOptions
  readonly #server: Server
  readonly #pipes: Pipes
  /**
   * Closes idle connections. A request doesn't exempt its connection from this, because anyone can send a request. A
   * request only restarts the connection's timeout.
   */
  readonly #silent = new SilentConnections({
    most: HTTP_CONNECTIONS_MAX,
    firstByteMs: FIRST_BYTE_TIMEOUT_MS,
    timeoutMs: REQUEST_TIMEOUT_MS,
    clock: systemClock
  })
  #files: Promise<ReadonlyMap<string, ServedFile>> | undefined

  constructor (options: SiteOptions) {
    this.#options = options
    this.#pipes = new Pipes(options.nodes)
    this.#server = createServer((request, response) => {
      this.#silent.add(request.socket)
      this.#answer(request, response).catch((err: Error) => {
        response.writeHead(err instanceof InvalidArgumentError ? 400 : 503, {
          'content-type': 'text/plain; charset=utf-8'
        }).end(`${err.message}\n`)
      })
    })
    this.#server.on('connection', socket => {
      this.#silent.add(socket)
    })
    this.#server.on('upgrade', (request: IncomingMessage, socket, head) => {
      const peerId = /^ws\/(\w+)$/.exec(this.#pathIn(request)?.pathname ?? '')?.[1]
      if (this.#pipes.open(request, socket, head, this.#isFromOwnPage(request) ? peerId : undefined)) {
        this.#silent.delete(request.socket)
      }
    })
  }

  /**
   * Starts to serve. Returns the port.
   *
   * @param port - the port to listen on, or 0 for any free port
   * @throws {InvalidArgumentError} if the port can't be used, or there is no page in the directory
   */
  async listen (port: number, host: string | undefined): Promise<number> {
    this.#files ??= this.#read()
    await this.#files
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', err => {
        reject(new InvalidArgumentError(`Could not serve the console on port ${port}: ${err.message}`, { cause: err }))
      })
      this.#server.listen(port, host, resolve)
    })

    return (this.#server.address() as AddressInfo).port
  }

  async stop (): Promise<void> {
    if (this.#server.listening) {
      const closed = new Promise(resolve => {
        this.#server.close(resolve)
      })
      this.#pipes.closeAll()
      this.#server.closeAllConnections()
      await closed
    }
  }

  async #read (): Promise<ReadonlyMap<string, ServedFile>> {
    const { page } = this.#options

    return new Map([...await filesIn(FOLDER), ...page == null ? [] : await filesIn(page)])
  }

  async #answer (request: IncomingMessage, response: ServerResponse): Promise<void> {
    const reject = (status: number, text: string): void => {
      response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(`${text}\n`)
    }
    const host = request.headers.host ?? ''
    if (!this.#isOwn(host)) {
      reject(
        421,
        `This console isn't served as ${host}: open it by an IP address, as localhost, or by a name that its server was given.`
      )
      return
    }
    Object.entries(headersFor(host)).forEach(([name, value]) => {
      response.setHeader(name, value)
    })
    const path = this.#pathIn(request)
    const file = path == null ? undefined : (await this.#files)?.get(path.pathname || 'index.html')
    const { login } = this.#options
    // Only a request for a page starts a login. A browser that is still open from an earlier run of this server may
    // request other files. Such a request shouldn't make the server print a new sign-in code in the user's terminal.
    if (login != null && path == null && request.url?.split('?')[0]?.endsWith('/') === true) {
      await login.answer(request, response)
    } else if (path == null) {
      reject(401, 'This browser is not signed in. Open the link that the command has printed.')
    } else if (request.method !== 'GET') {
      reject(405, 'The console is read-only.')
    } else if (file != null) {
      const isZipped = /\bgzip\b/.test(request.headers['accept-encoding'] ?? '')
      if (HASHED.test(path.pathname)) {
        response.setHeader('cache-control', 'private, max-age=31536000, immutable')
      }
      if (isZipped) {
        file.zipped ??= promisify(gzip)(file.bytes, { level: 9 })
      }
      response.writeHead(200, { 'content-type': file.type, ...isZipped ? { 'content-encoding': 'gzip' } : {} })
        .end(isZipped ? await file.zipped : file.bytes)
    } else if (path.pathname === 'session') {
      const session = await this.#options.session(path.searchParams.get('for') ?? '')
      response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(session))
    } else {
      reject(404, 'The console has no such page.')
    }
  }

  /**
   * Returns the part of a request's URL after the page's path. Returns undefined if the request is for another path, or
   * lacks the cookie of a signed-in browser.
   */
  #pathIn (
    request: IncomingMessage
  ): { readonly pathname: string, readonly searchParams: URLSearchParams } | undefined {
    const { url = '' } = request
    const { login } = this.#options
    const prefix = login?.path ?? '/'
    if (!URL.canParse(url, BASE) || login?.admits(request) === false) {
      return undefined
    }
    const { pathname, searchParams } = new URL(url, BASE)

    return pathname.startsWith(prefix) ? { pathname: pathname.slice(prefix.length), searchParams } : undefined
  }

  /**
   * Returns true if a request's host is a name of this server. This prevents DNS rebinding: an attacker can point the
   * name of their site to this machine, and browsers would then let their page read the responses.
   */
  #isOwn (host: string): boolean {
    const name = nameIn(host)

    return name === 'localhost' || isIP(name) !== 0 || this.#options.names.includes(name)
  }

  /**
   * Returns false for a request from a page of another site. A proxy may have replaced the Host header, so an origin
   * with a configured name needn't match that header.
   */
  #isFromOwnPage ({ headers: { host = '', origin = '' } }: IncomingMessage): boolean {
    const from = URL.canParse(origin) ? new URL(origin).host : ''

    return this.#isOwn(host) && this.#isOwn(from) && (from === host || this.#options.names.includes(nameIn(from)))
  }
}

/** Returns the name or address in `name:port`, without the brackets of an IPv6 address. */
function nameIn (host: string): string {
  return host.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1').toLowerCase()
}

/**
 * Reads the files of a page, by name. Browsers can only request these files.
 *
 * @throws {InvalidArgumentError} if there is no page
 */
async function filesIn (folder: string): Promise<Map<string, ServedFile>> {
  const names = await readdir(folder).catch((): string[] => [])
  if (!names.includes('index.html')) {
    throw new InvalidArgumentError(`There is no page in ${folder}: it has no index.html`)
  }

  return new Map(
    await Promise.all(
      names.filter(name => TYPES[extname(name)] != null).map(async name =>
        [name, { type: TYPES[extname(name)]!, bytes: await readFile(join(folder, name)), zipped: undefined }] as const
      )
    )
  )
}

/**
 * Returns the security headers of every response. With them, the page runs only its own scripts, connects only to this
 * server, and can't be embedded in another page.
 */
function headersFor (host: string): Record<string, string> {
  return {
    'content-security-policy': [
      "default-src 'none'",
      "script-src 'self'",
      "worker-src 'self'",
      `connect-src 'self' ws://${host} wss://${host}`,
      "style-src 'self'",
      "img-src 'self'",
      "base-uri 'none'",
      "form-action 'none'",
      "frame-ancestors 'none'",
      "require-trusted-types-for 'script'",
      'trusted-types console'
    ].join('; '),
    'cross-origin-opener-policy': 'same-origin',
    'cross-origin-resource-policy': 'same-origin',
    'x-content-type-options': 'nosniff',
    'referrer-policy': 'no-referrer',
    'cache-control': 'no-store'
  }
}
