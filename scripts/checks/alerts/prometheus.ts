/** A Prometheus of one's own, that scrapes nodes once a second and knows the alert rules. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { freePorts } from '../../../src/node/start/free-ports.js'
import type { ChildProcess } from 'node:child_process'

const RULES = new URL('../../../../deploy/grafana/alerts.yml', import.meta.url)
const PATIENCE_MS = 120_000
const LOOK_EVERY_MS = 500

export class Prometheus {
  readonly #folder: string
  readonly #port: number
  readonly #child: ChildProcess

  private constructor (folder: string, port: number, child: ChildProcess) {
    this.#folder = folder
    this.#port = port
    this.#child = child
  }

  /**
   * @param targets - URLs of the nodes' health and metrics
   * @param isHasty - alerts fire as soon as their condition holds, regardless of their `for` duration
   */
  static async start (targets: readonly string[], isHasty: boolean): Promise<Prometheus> {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-prometheus-'))
    const rules = await readFile(RULES, 'utf8')
    await writeFile(join(folder, 'alerts.yml'), isHasty ? rules.replaceAll(/^ +for: .*\n/gm, '') : rules)
    await writeFile(
      join(folder, 'prometheus.yml'),
      JSON.stringify({
        global: { scrape_interval: '1s', evaluation_interval: '1s' },
        scrape_configs: [{
          job_name: 'catenary',
          static_configs: [{ targets: targets.map(url => new URL(url).host) }]
        }],
        rule_files: ['alerts.yml']
      })
    )
    const [port = 0] = await freePorts(1)
    const child = spawn('prometheus', [
      `--config.file=${folder}/prometheus.yml`,
      `--storage.tsdb.path=${folder}/data`,
      `--web.listen-address=127.0.0.1:${port}`
    ], { stdio: 'ignore' })

    return new Prometheus(folder, port, child)
  }

  /** What it answers to a query that gives one number; undefined if it gives none. */
  async ask (query: string): Promise<number | undefined> {
    const response = await fetch(`http://127.0.0.1:${this.#port}/api/v1/query?${new URLSearchParams({ query })}`)
    const { data } = await response.json() as { data: { result: Array<{ value: [number, string] }> } }
    const value = data.result[0]?.value[1]

    return value == null ? undefined : Number(value)
  }

  /** Asks until the answer is right. @throws with the last one if it isn't for long */
  async until (query: string, isRight: (answer: number | undefined) => boolean): Promise<void> {
    const giveUpAt = performance.now() + PATIENCE_MS
    let answer: number | undefined
    do {
      answer = await this.ask(query).catch(() => undefined)
      if (isRight(answer)) {
        console.log(`${query} is ${answer}`)
        return
      }
      await delay(LOOK_EVERY_MS)
    } while (performance.now() < giveUpAt)
    throw new Error(`${query} is ${answer}, which is not right`)
  }

  async fires (alert: string): Promise<void> {
    await this.until(`count(ALERTS{alertname="${alert}",alertstate="firing"})`, count => count != null && count > 0)
  }

  async stop (): Promise<void> {
    if (this.#child.exitCode == null) {
      const ended = once(this.#child, 'exit')
      this.#child.kill()
      await ended
    }
    await rm(this.#folder, { recursive: true, force: true })
  }
}
