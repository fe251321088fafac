/** A pod of a StatefulSet: its node is restarted until the pod is deleted, at any address, with the same volume. */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { NodeProcess } from '../../../src/cli/testnet/node-process.js'
import type { Watched } from './watcher.js'

/** delay before a container that exited is restarted */
const RESTART_MS = 1_000
const LOOK_EVERY_MS = 50
const READY_TIMEOUT_MS = 120_000
const HTTP_PORT = 9464

export interface PodOptions {
  /** for its volume and its log */
  readonly folder: string
  /** the node's command line but for `--data` */
  readonly args: readonly string[]
  /** what starts a process in its network */
  readonly command: readonly string[]
}

export class Pod implements Watched {
  readonly name: string
  readonly data: string
  /** how its container ended, for each unrequested exit */
  readonly deaths: string[] = []
  /** where it is, or was last */
  address = ''
  readonly #process: NodeProcess
  #isWanted = false
  #running = Promise.resolve()

  constructor (name: string, { folder, args, command }: PodOptions) {
    this.name = name
    this.data = join(folder, name)
    // its name is the machine's, as far as the node can see
    const named = ['unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', name]
    this.#process = new NodeProcess(name, {
      data: this.data,
      settings: args,
      logFile: `${this.data}.log`,
      command: [...command, ...named]
    })
  }

  /** its name until it has served */
  get peerId (): string {
    return this.#process.peerId
  }

  /** `address`: where it is from now on. Doesn't wait for it to serve. */
  start (address: string): void {
    this.address = address
    this.#isWanted = true
    this.#running = this.#keepRunning()
  }

  /** SIGTERM lets it shut down cleanly, as when a pod is deleted; SIGKILL is the end of its machine. */
  async end (signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    this.#isWanted = false
    if (signal === 'SIGTERM') {
      await this.#process.stop()
    } else {
      await this.#process.kill(signal)
    }
    await this.#running
  }

  async loseVolume (): Promise<void> {
    await rm(this.data, { recursive: true, force: true })
  }

  /** Resolves when it takes part. @throws with its output if that takes too long */
  async untilReady (signal: AbortSignal): Promise<void> {
    const giveUpAt = performance.now() + READY_TIMEOUT_MS
    let reasons = ''
    while (performance.now() < giveUpAt) {
      signal.throwIfAborted()
      const answer = await fetch(`http://${this.address}:${HTTP_PORT}/readyz`).catch((err: unknown) => err as Error)
      if (answer instanceof Response && answer.ok && this.#process.addresses.length > 0) {
        return
      }
      reasons = answer instanceof Response ? (await answer.text()).trim() : answer.message
      await delay(LOOK_EVERY_MS)
    }
    throw new Error(`${this.name} is not ready after ${READY_TIMEOUT_MS} ms: ${[reasons, ...this.deaths].join('; ')}`)
  }

  async #keepRunning (): Promise<void> {
    while (this.#isWanted) {
      let how = 'ended while it served'
      try {
        await this.#process.start()
        await this.#process.exited
      } catch (err) {
        how = (err as Error).message
      }
      if (this.#isWanted) {
        this.deaths.push(how)
        await delay(RESTART_MS)
      }
    }
  }
}
