/**
 * Finds nodes in an existing etcd: `etcd:http://HOST:2379/PREFIX`, with further hosts after commas. Each node stores
 * its addresses there under a lease, and reads those of the others in each search. It is used for discovery only: a
 * cluster isn't affected if etcd is down, empty or has lost its leases, and the nodes appear again within one lease
 * period after its return.
 *
 * Requests go to its HTTP gateway one at a time, so there are no watches that could be compacted or interrupted.
 * We make them ourselves, because the client library `etcd3` is no longer maintained.
 */
import { request as requestPlain } from 'node:http'
import { request as requestOverTls } from 'node:https'
import { text as textOf } from 'node:stream/consumers'
import { fromString as bytesFromString } from 'uint8arrays/from-string'
import { toString as bytesToString } from 'uint8arrays/to-string'
import { Job } from '../actors/runtime/job.js'
import { systemClock } from '../base/clock.js'
import { withTimeout } from '../base/deadline.js'
import { InvalidArgumentError, UnreachableError } from '../base/errors.js'
import { isAddress } from './addresses.js'
import { readText } from '../base/files/read-text.js'
import type { Logger } from '../base/log.js'
import type { PeerSource } from './peer-source.js'

/** how long a stopped node stays on the list, in seconds */
const LEASE_SECONDS = 30
const ASK_TIMEOUT_MS = 3_000
const LAST_WORD_TIMEOUT_MS = 1_000
/** maximum number of nodes to read */
const NODES_MAX = 1_000
/** etcd's answer to a name and password while authentication is disabled */
const NO_AUTHENTICATION = 'authentication is not enabled'
/** etcd's answer to a client certificate with a common name while authentication is enabled */
const COMMON_NAME = 'CommonName of client'
const COMMON_NAME_ADVICE =
  "With authentication, etcd's HTTP gateway refuses a client certificate that has a common name. Use one without a CN, and log in with CATENARY_ETCD_USER"
/** The log gets this many characters of an error, which may be a proxy's whole page. */
const REASON_LENGTH_MAX = 200

/** PEM files for an etcd with TLS. They are read for each connection, so that they can be renewed while a node runs. */
export interface EtcdTlsOptions {
  /** certificates of the authorities that signed etcd's certificate @default those that Node.js trusts */
  readonly ca?: string
  /** the client's certificate, for an etcd that requires one; needs `key` @default none */
  readonly cert?: string
  /** the private key of `cert` @default none */
  readonly key?: string
}

export interface EtcdOptions {
  readonly log: Logger
  /** `user:password` @default as in the URL, or none */
  readonly credentials?: string
  readonly tls?: EtcdTlsOptions
  /** @default 30 */
  readonly leaseSeconds?: number
}

/** @throws {InvalidArgumentError} if the text doesn't contain an etcd URL with a prefix */
export function etcdSource (
  text: string,
  { log, credentials, tls, leaseSeconds = LEASE_SECONDS }: EtcdOptions
): PeerSource {
  const urls = text.slice('etcd:'.length).split(',').map(url => URL.canParse(url) ? new URL(url) : undefined)
  const prefix = decodeURIComponent(urls.at(-1)?.pathname ?? '').replace(/\/+$/, '')
  const [first] = urls
  if (first == null || prefix === '' || urls.some(url => url == null || !/^https?:$/.test(url.protocol))) {
    throw new InvalidArgumentError(
      'invalid etcd address: expected a URL with a prefix for the keys, such as etcd:http://127.0.0.1:2379/catenary/orders'
    )
  }

  const hosts = urls.map(url => url!.origin)
  const written = first.username === ''
    ? undefined
    : `${decodeURIComponent(first.username)}:${decodeURIComponent(first.password)}`
  const etcd = new Etcd(hosts, credentials ?? written, tls)
  const registration = new Registration(etcd, { prefix, leaseSeconds, log })

  return {
    name: `etcd:${hosts.join(',')}${prefix}`,
    look: async signal => {
      // all keys with the prefix: up to the first key after them
      const { kvs = [] } = await etcd.ask<{ kvs?: Array<{ value?: string }> }>('kv/range', {
        key: base64(`${prefix}/`),
        range_end: base64(`${prefix}0`),
        limit: NODES_MAX
      }, signal)

      return kvs.flatMap(({ value }) => addressesIn(value ?? ''))
    },
    announce: addresses => {
      registration.announce(addresses)
    },
    stop: async () => {
      await registration.end()
    }
  }
}

/** Keeps this node's addresses in etcd while it runs. */
class Registration extends Job {
  readonly #etcd: Etcd
  readonly #options: { readonly prefix: string, readonly leaseSeconds: number, readonly log: Logger }
  #key: string | undefined
  #value = ''
  #lease: string | undefined
  #trouble = ''

  constructor (etcd: Etcd, options: { readonly prefix: string, readonly leaseSeconds: number, readonly log: Logger }) {
    super('keeping a place in etcd', options.leaseSeconds * 1000 / 3, { clock: systemClock, log: options.log })
    this.#etcd = etcd
    this.#options = options
  }

  announce (addresses: readonly string[]): void {
    const peerId = addresses[0]?.replace(/^.*\/p2p\//, '')
    if (peerId == null) {
      return
    }
    const isFirst = this.#key == null
    this.#key = base64(`${this.#options.prefix}/${peerId}`)
    this.#value = base64(JSON.stringify(addresses))
    if (isFirst) {
      this.start()
    } else {
      this.wake()
    }
  }

  /** Removes the addresses, if etcd is reachable. */
  async end (): Promise<void> {
    await this.stop()
    if (this.#lease != null) {
      await this.#etcd.ask('lease/revoke', { ID: this.#lease }, AbortSignal.timeout(LAST_WORD_TIMEOUT_MS))
        .catch((err: unknown) => {
          this.#options.log.trace('could not revoke the lease in etcd, which will expire: %e', err)
        })
    }
  }

  protected async run (signal: AbortSignal): Promise<void> {
    const { log } = this.#options
    try {
      await this.#register(signal)
      if (this.#trouble !== '') {
        log('registered in etcd again')
      }
      this.#trouble = ''
    } catch (err) {
      const { message } = err as Error
      if (!signal.aborted && message !== this.#trouble) {
        log('could not register in etcd: %s', message)
        this.#trouble = message
      }
    }
  }

  async #register (signal: AbortSignal): Promise<void> {
    if (this.#lease != null) {
      // the answer for an expired lease has no TTL
      const { result } = await this.#etcd.ask<{ result?: { TTL?: string } }>(
        'lease/keepalive',
        { ID: this.#lease },
        signal
      )
      if (result?.TTL == null) {
        this.#lease = undefined
      }
    }
    this.#lease ??=
      (await this.#etcd.ask<{ ID: string }>('lease/grant', { TTL: this.#options.leaseSeconds }, signal)).ID
    const key = this.#key
    const value = this.#value
    const lease = this.#lease
    // write only if the stored value differs
    await this.#etcd.ask('kv/txn', {
      compare: [{ key, target: 'LEASE', lease }, { key, target: 'VALUE', value }],
      failure: [{ requestPut: { key, value, lease } }]
    }, signal)
  }
}

/** A client of etcd's HTTP gateway. */
class Etcd {
  readonly #hosts: readonly string[]
  readonly #credentials: string | undefined
  readonly #tls: EtcdTlsOptions
  #token: string | undefined

  constructor (hosts: readonly string[], credentials: string | undefined, tls: EtcdTlsOptions = {}) {
    this.#tls = tls
    this.#hosts = hosts
    this.#credentials = credentials
  }

  /** Sends a request to the hosts in turn until one carries it out. @throws an error with the reason of each host */
  async ask<T> (path: string, question: object, signal: AbortSignal): Promise<T> {
    try {
      return await this.#askOne<T>(path, question, signal)
    } catch (err) {
      if (this.#credentials == null || !(err instanceof Refusal)) {
        throw err
      }
    }
    // etcd forgets tokens when it restarts and after some minutes; or authentication was just enabled
    await this.#signIn(signal)

    return await this.#askOne<T>(path, question, signal)
  }

  async #signIn (signal: AbortSignal): Promise<void> {
    const [name, ...rest] = this.#credentials!.split(':')
    this.#token = undefined
    try {
      this.#token =
        (await this.#askOne<{ token: string }>('auth/authenticate', { name, password: rest.join(':') }, signal)).token
    } catch (err) {
      if (!(err as Error).message.includes(NO_AUTHENTICATION)) {
        throw err
      }
    }
  }

  async #askOne<T> (path: string, question: object, signal: AbortSignal): Promise<T> {
    const failures: Error[] = []
    for (const host of this.#hosts) {
      try {
        return await withTimeout(systemClock, ASK_TIMEOUT_MS, signal, async signal => {
          const { status, body } = await this.#post(`${host}/v3/${path}`, JSON.stringify(question), signal)
          if (status !== 200) {
            throw new Refusal(`${host} refuses ${path} with the status ${status}: ${reasonIn(body)}`)
          }
          const answer = parsed<T>(body)
          if (answer == null) {
            throw new Error('the answer is not JSON: is it an etcd?')
          }

          return answer
        })
      } catch (err) {
        signal.throwIfAborted()
        // Even a status below 500 may only concern this host: newer versions use one for a learner.
        if (err instanceof Refusal) {
          failures.push(err)
          continue
        }
        // the error for a host with several addresses has no message of its own
        const { message, code, reason } = err as NodeJS.ErrnoException & { /** of OpenSSL */ readonly reason?: string }
        failures.push(
          new Error(`${host}: ${reason ?? (message === '' ? code ?? 'unreachable' : message)}`, { cause: err })
        )
      }
    }
    const reasons = failures.map(({ message }) => message).join('; ')
    if (failures.some(failure => failure instanceof Refusal)) {
      throw new Refusal(reasons.includes(COMMON_NAME) ? `${reasons}. ${COMMON_NAME_ADVICE}` : reasons)
    }

    throw new UnreachableError('etcd', reasons, { cause: failures[0] })
  }

  async #post (
    url: string,
    body: string,
    signal: AbortSignal
  ): Promise<{ readonly status: number | undefined, readonly body: string }> {
    const headers = {
      'content-type': 'application/json',
      'content-length': Buffer.byteLength(body),
      ...this.#token == null ? {} : { authorization: this.#token }
    }
    const isPlain = url.startsWith('http:')
    const tls = isPlain ? {} : await this.#readTls()

    return await new Promise((resolve, reject) => {
      const request = (isPlain ? requestPlain : requestOverTls)(
        url,
        { method: 'POST', headers, signal, ...tls },
        response => {
          textOf(response).then(body => {
            resolve({ status: response.statusCode, body })
          }, reject)
        }
      )
      request.once('error', reject)
      request.end(body)
    })
  }

  async #readTls (): Promise<{ [K in keyof EtcdTlsOptions]: Buffer }> {
    const { ca, cert, key } = this.#tls
    const read = async (file: string): Promise<Buffer> => Buffer.from(await readText(file))

    return {
      ...ca == null ? {} : { ca: await read(ca) },
      ...cert == null ? {} : { cert: await read(cert) },
      ...key == null ? {} : { key: await read(key) }
    }
  }
}

function parsed<T> (text: string): T | undefined {
  try {
    return JSON.parse(text) as T
  } catch {
    // a proxy's page, or an incomplete answer
    return undefined
  }
}

/** Returns the reason in the body of an error. Some errors are plain text, and some have their message in `error`. */
function reasonIn (body: string): string {
  const answer = parsed<{ readonly message?: unknown, readonly error?: { readonly message?: unknown } } | null>(body)
  const message = answer?.message ?? answer?.error?.message ?? answer?.error
  const reason = typeof message === 'string' ? message : body

  return reason.slice(0, REASON_LENGTH_MAX).replaceAll(/\s+/g, ' ').trim()
}

/** An error that etcd returned. */
class Refusal extends Error {}

function addressesIn (value: string): string[] {
  try {
    const addresses = JSON.parse(bytesToString(bytesFromString(value, 'base64pad'))) as unknown
    return Array.isArray(addresses) ? addresses.filter(isAddress) : []
  } catch {
    // another application's value under this prefix
    return []
  }
}

function base64 (text: string): string {
  return bytesToString(bytesFromString(text), 'base64pad')
}
