/**
 * Names as Kubernetes serves them for a headless service whose pods are found before they are ready, by a dnsmasq of
 * one's own.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { Resolver } from 'node:dns/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { ChildProcess } from 'node:child_process'

const SERVICE_PORT = '_catenary._tcp'
const PORT = 4001
const LOOK_EVERY_MS = 10

export class NameServer {
  readonly #file: string
  readonly #address: string
  readonly #service: string
  #child: ChildProcess | undefined

  /**
   * @param folder - for its configuration
   * @param address - of this machine, to serve at
   * @param service - full name of the headless service
   */
  constructor (folder: string, address: string, service: string) {
    this.#file = join(folder, 'names.conf')
    this.#address = address
    this.#service = service
  }

  /** Sets the pods that exist from now on, with their addresses. */
  async serve (pods: ReadonlyMap<string, string>): Promise<void> {
    await this.stop()
    const records = [...pods].flatMap(([pod, address]) => [
      `host-record=${this.nameOf(pod)},${address}`,
      `host-record=${this.#service},${address}`,
      `srv-host=${SERVICE_PORT}.${this.#service},${this.nameOf(pod)},${PORT},0,${Math.floor(100 / pods.size)}`
    ])
    const options = [
      `listen-address=${this.#address}`,
      'bind-interfaces',
      'no-resolv',
      'no-hosts',
      'user=root',
      `local=/${this.#service}/`
    ]
    await writeFile(this.#file, `${[...options, ...records].join('\n')}\n`)
    this.#child = spawn('dnsmasq', ['--keep-in-foreground', `--conf-file=${this.#file}`, '--pid-file'], {
      stdio: ['ignore', 'ignore', 'inherit']
    })
    await this.#untilAnswering()
  }

  nameOf (pod: string): string {
    return `${pod}.${this.#service}`
  }

  async stop (): Promise<void> {
    const child = this.#child
    this.#child = undefined
    if (child != null && child.exitCode == null) {
      const ended = once(child, 'exit')
      child.kill('SIGKILL')
      await ended
    }
  }

  async #untilAnswering (): Promise<void> {
    const resolver = new Resolver({ timeout: 100, tries: 1 })
    resolver.setServers([this.#address])
    while (this.#child?.exitCode == null) {
      const code = await resolver.resolve4(this.#service).then(
        () => undefined,
        (err: unknown) => (err as NodeJS.ErrnoException).code
      )
      if (code == null || code === 'ENOTFOUND' || code === 'ENODATA') {
        return
      }
      await delay(LOOK_EVERY_MS)
    }
    throw new Error(`dnsmasq ended with ${this.#child.exitCode}`)
  }
}
