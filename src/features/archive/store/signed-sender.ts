/**
 * Signs requests for S3, and sends them with `node:http`. `fetch` would take several times the CPU for an upload, and
 * buffer all of it.
 */
import http from 'node:http'
import https from 'node:https'
import { AwsV4Signer } from 'aws4fetch'
import { onAbort, unlessAborted } from '../../../base/abort.js'
import type { HttpRequest, HttpResponse, HttpSender } from './bucket-client.js'

/**
 * How long an idle connection is kept, in ms. Servers keep idle connections for longer, so an upload never uses a
 * connection that the server has closed.
 */
const IDLE_MS = 4_000

export type Environment = Readonly<Record<string, string | undefined>>

interface Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string | undefined
}

export class SignedSender implements HttpSender {
  readonly #region: string
  readonly #env: Environment
  readonly #protocol: typeof http | typeof https
  readonly #agent: http.Agent
  /** the keys that the signer derives from the secret, one for each day and secret */
  readonly #derived = new Map<string, ArrayBuffer>()
  #provider: Promise<() => Promise<Credentials>> | undefined

  constructor (endpoint: URL, region: string, env: Environment) {
    this.#region = region
    this.#env = env
    this.#protocol = endpoint.protocol === 'http:' ? http : https
    this.#agent = new this.#protocol.Agent({ keepAlive: true, timeout: IDLE_MS, proxyEnv: env })
  }

  async send ({ method, url, headers = {}, body }: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    const { accessKeyId, secretAccessKey, sessionToken } = await this.#credentials()
    if (this.#derived.size > 1) {
      this.#derived.clear()
    }
    const signed = await new AwsV4Signer({
      method,
      url,
      headers,
      accessKeyId,
      secretAccessKey,
      ...sessionToken == null ? {} : { sessionToken },
      service: 's3',
      region: this.#region,
      cache: this.#derived
    }).sign().catch(() => {
      throw new Error('the request could not be signed')
    })
    signal.throwIfAborted()

    const request = this.#protocol.request(url, {
      method,
      headers: Object.fromEntries(signed.headers),
      agent: this.#agent
    })
    const { promise, resolve, reject } = Promise.withResolvers<http.IncomingMessage>()
    let response: http.IncomingMessage | undefined
    request.on('error', reject).on('response', message => {
      response = message
      resolve(message)
    })
    onAbort(signal, () => {
      // A finished request isn't destroyed, so that the next request can reuse its connection.
      if (response?.readableEnded !== true || !request.writableFinished) {
        request.destroy()
      }
    })
    write(request, body, signal).catch(reject)
    const message = await promise

    return { status: message.statusCode!, header: name => message.headers[name]?.toString(), chunks: message }
  }

  close (): void {
    this.#agent.destroy()
  }

  async #credentials (): Promise<Credentials> {
    const [accessKeyId, secretAccessKey, sessionToken] = ['ACCESS_KEY_ID', 'SECRET_ACCESS_KEY', 'SESSION_TOKEN']
      .map(name => this.#env[`AWS_${name}`]?.trim() || undefined)
    if (accessKeyId != null && secretAccessKey != null) {
      if (/[^!-~]/.test(accessKeyId + (sessionToken ?? ''))) {
        throw new Error('AWS_ACCESS_KEY_ID or AWS_SESSION_TOKEN contains a space or an invalid character')
      }
      return { accessKeyId, secretAccessKey, sessionToken }
    }

    // The provider caches credentials until shortly before they expire.
    this.#provider ??= import('@aws-sdk/credential-provider-node').then(({ defaultProvider }) => defaultProvider())
    try {
      return await (await this.#provider)()
    } catch (err) {
      throw new Error(
        `found no credentials (${
          (err as Error).message
        }). Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give this machine a role`
      )
    }
  }
}

async function write (request: http.ClientRequest, body: HttpRequest['body'], signal: AbortSignal): Promise<void> {
  for await (const chunk of body ?? []) {
    // Each write is awaited, because the chunk's memory may be reused afterwards. A failed write is reported by the
    // request's `error` event.
    await unlessAborted(new Promise(resolve => request.write(chunk, resolve)), signal)
  }
  request.end()
}
