/** Drives a real Chromium by its DevTools protocol. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { WebSocket } from 'ws'
import { eventually } from '../cluster/eventually.js'
import type { ChildProcess } from 'node:child_process'

const AXE = fileURLToPath(new URL('../../../node_modules/axe-core/axe.min.js', import.meta.url))
const NAMES = ['chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable']
/** characters of the page's text that an error contains */
const SHOWN = 1_500

interface Reply {
  readonly id?: number
  readonly method?: string
  readonly params?: Record<string, unknown>
  readonly result?: unknown
  readonly error?: { readonly message: string }
}

/** Returns the path of an installed Chromium or Chrome; undefined if there is none. */
export function findChromium (): string | undefined {
  return (process.env.PATH ?? '').split(delimiter).flatMap(folder => NAMES.map(name => join(folder, name))).find(
    existsSync
  )
}

/** A window of a browser. The first one starts and stops it. */
export class Chromium {
  readonly #process: ChildProcess
  readonly #profile: string
  readonly #socket: WebSocket
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>()
  /** what pages have written to their console, and uncaught errors */
  readonly messages: string[] = []
  #session = ''
  #sent = 0

  private constructor (process: ChildProcess, profile: string, socket: WebSocket) {
    this.#process = process
    this.#profile = profile
    this.#socket = socket
    socket.on('message', (data: Buffer) => {
      this.#receive(JSON.parse(data.toString()) as Reply)
    })
  }

  static async start (path: string): Promise<Chromium> {
    const profile = await mkdtemp(join(tmpdir(), 'catenary-chromium-'))
    const child = spawn(path, [
      '--headless=new',
      '--remote-debugging-port=0',
      `--user-data-dir=${profile}`,
      '--disable-gpu',
      '--disable-dev-shm-usage',
      '--no-first-run',
      '--no-proxy-server',
      '--hide-scrollbars',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      '--host-resolver-rules=MAP console.example 127.0.0.1 , MAP * ~NOTFOUND , EXCLUDE 127.0.0.1',
      // it refuses to run as root with a sandbox
      ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
      'about:blank'
    ], { stdio: ['ignore', 'ignore', 'pipe'] })
    for await (const line of createInterface({ input: child.stderr })) {
      const [url] = /ws:\/\/\S+/.exec(line) ?? []
      if (url != null) {
        child.stderr.resume()
        return await Chromium.#open(child, profile, url)
      }
    }

    throw new Error(`${path} ended before it could be driven`)
  }

  static async #open (process: ChildProcess, profile: string, url: string): Promise<Chromium> {
    const socket = new WebSocket(url)
    await once(socket, 'open')
    const window = new Chromium(process, profile, socket)
    await window.#attach()

    return window
  }

  /** Opens another window, which is as visible as the first. It closes with the browser. */
  async another (): Promise<Chromium> {
    return await Chromium.#open(this.#process, this.#profile, this.#socket.url)
  }

  /** Returns the process ids of all windows' pages. */
  async pages (): Promise<number[]> {
    return (await this.#processes()).flatMap(({ type, id }) => type === 'renderer' ? [id] : [])
  }

  /** Returns the CPU time that the running processes of the browser have taken, in ms. */
  async cpuMs (): Promise<number> {
    return (await this.#processes()).reduce((sum, { cpuTime }) => sum + cpuTime * 1000, 0)
  }

  async #processes (): Promise<
    ReadonlyArray<{ readonly type: string, readonly id: number, readonly cpuTime: number }>
  > {
    return (await this.#call<{ processInfo: [] }>('SystemInfo.getProcessInfo', {}, '')).processInfo
  }

  async #attach (): Promise<void> {
    const { targetId } = await this.send<{ targetId: string }>('Target.createTarget', {
      url: 'about:blank',
      newWindow: true
    })
    const { sessionId } = await this.send<{ sessionId: string }>('Target.attachToTarget', { targetId, flatten: true })
    this.#session = sessionId
    await Promise.all(['Page', 'Runtime', 'Log'].map(async domain => {
      await this.send(`${domain}.enable`)
    }))
  }

  async send<T = unknown> (method: string, params: object = {}): Promise<T> {
    return await this.#call(method, params, this.#session)
  }

  async #call<T> (method: string, params: object, sessionId: string): Promise<T> {
    const id = ++this.#sent
    const reply = Promise.withResolvers<unknown>()
    this.#pending.set(id, reply)
    this.#socket.send(JSON.stringify({ id, method, params, ...sessionId === '' ? {} : { sessionId } }))

    return await reply.promise as T
  }

  async open (url: string): Promise<void> {
    await this.send('Page.navigate', { url })
  }

  /** Runs code in the page, and returns its result, awaited. */
  async run<T> (code: string): Promise<T> {
    const { result, exceptionDetails: failed } = await this.send<
      { result: { value: T }, exceptionDetails?: { text: string, exception?: { description?: string } } }
    >(
      'Runtime.evaluate',
      { expression: code, awaitPromise: true, returnByValue: true, userGesture: true }
    )
    if (failed != null) {
      throw new Error(failed.exception?.description ?? failed.text)
    }

    return result.value
  }

  /** Returns the page's text once it contains this one. */
  async textWith (wanted: string | RegExp): Promise<string> {
    let text = ''
    try {
      return await eventually(`the page shows ${String(wanted)}`, async () => {
        text = await this.run<string>('document.body?.innerText ?? ""')
        return (typeof wanted === 'string' ? text.includes(wanted) : wanted.test(text)) && text
      })
    } catch (err) {
      throw new Error(`${(err as Error).message}. It shows:\n${text.slice(0, SHOWN)}`, { cause: err })
    }
  }

  /** Returns the rules of accessibility that the page violates, each with the elements that do. */
  async violations (): Promise<ReadonlyArray<readonly string[]>> {
    if (!await this.run<boolean>("'axe' in globalThis")) {
      await this.run(`${await readFile(AXE, 'utf8')};0`)
    }
    return await this.run(
      "axe.run({ resultTypes: ['violations'] }).then(({ violations }) => violations.map(({ id, nodes }) => [id, ...nodes.map(({ html }) => html)]))"
    )
  }

  /** Shows the page at this size, in this color scheme. */
  async show (width: number, height: number, scheme: 'dark' | 'light'): Promise<void> {
    await this.send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false })
    await this.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value: scheme }] })
  }

  /** Returns a picture of the page. */
  async picture (options: object = {}): Promise<Buffer> {
    const { data } = await this.send<{ data: string }>('Page.captureScreenshot', options)

    return Buffer.from(data, 'base64')
  }

  async stop (): Promise<void> {
    const closed = once(this.#process, 'close')
    this.#socket.close()
    this.#process.kill()
    await closed
    await rm(this.#profile, { recursive: true, force: true, maxRetries: 10 })
  }

  #receive ({ id, method, params, result, error }: Reply): void {
    const reply = this.#pending.get(id ?? 0)
    if (id != null && reply != null) {
      this.#pending.delete(id)
      error == null ? reply.resolve(result) : reply.reject(new Error(error.message))
    } else if (
      method === 'Runtime.exceptionThrown' || method === 'Log.entryAdded' || method === 'Runtime.consoleAPICalled'
    ) {
      this.messages.push(JSON.stringify(params))
    }
  }
}
