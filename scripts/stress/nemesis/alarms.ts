/** Collects what would call an operator: error lines in the nodes' logs, and alerts. */
import { createReadStream, readFileSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { AlertRules } from './alert-rules.js'
import { examplesOf } from './line-checker.js'
import type { Watched } from './watcher.js'

const RULES = new URL('../../../../deploy/grafana/alerts.yml', import.meta.url)
const SCRAPE_TIMEOUT_MS = 1_000
/** how long after a fault's end a node may still report it, in ms */
const AFTERMATH_MS = 60_000

/** An injected fault that needs a person, so that nodes are right to report it. */
export interface Explanation {
  /** the affected nodes: they may report it, and others may if they name one of them */
  readonly nodes: readonly Watched[]
  readonly pattern: RegExp
}

export class Alarms {
  /** number of error lines and alerts that a fault explains */
  explained = 0
  readonly #nodes: ReadonlyArray<{ node: Watched, url: string, rules: AlertRules, firing: string[], readBytes: number }>
  /** each with the time until which it applies */
  readonly #explanations = new Map<Explanation, number>()
  readonly #unexplained = new Set<string>()

  /** @param httpServers - each node's `HOST:PORT` for metrics */
  constructor (nodes: readonly Watched[], httpServers: readonly string[]) {
    const yaml = readFileSync(RULES, 'utf8')
    this.#nodes = nodes.map((node, index) => (
      { node, url: `http://${httpServers[index]}/metrics`, rules: new AlertRules(yaml), firing: [], readBytes: 0 }
    ))
  }

  get wrong (): string[] {
    return examplesOf([...this.#unexplained])
  }

  /** Accepts reports of a fault from now on. Returns a function to call when the fault has ended. */
  expect (explanation: Explanation): () => void {
    this.#explanations.set(explanation, Infinity)

    return () => {
      this.#explanations.set(explanation, performance.now() + AFTERMATH_MS)
    }
  }

  /** Reads the new lines of the logs, and scrapes the metrics. */
  async look (): Promise<void> {
    await Promise.all(this.#nodes.map(async watched => {
      const { node, url, rules, readBytes } = watched
      const added = await buffer(createReadStream(`${node.data}.log`, { start: readBytes }))
      const complete = added.subarray(0, added.lastIndexOf('\n') + 1)
      watched.readBytes += complete.length
      for (const [, error] of complete.toString().matchAll(/^\S+Z (error .*)$/gm)) {
        this.#judge(node, error!)
      }

      const metrics = await fetch(url, { signal: AbortSignal.timeout(SCRAPE_TIMEOUT_MS) })
        .then(async response => await response.text()).catch(() => '')
      const firing = rules.firing(metrics, performance.now())
      for (const name of firing.filter(name => !watched.firing.includes(name))) {
        // the sender of invalid data is a label of its metric
        this.#judge(node, `alert ${[name, ...metrics.match(/sender="\w+"/g) ?? []].join(' ')}`)
      }
      watched.firing = firing
    }))
  }

  #judge (reporter: Watched, text: string): void {
    const isExplained = [...this.#explanations].some(([{ nodes, pattern }, untilMs]) =>
      performance.now() < untilMs && pattern.test(text) &&
      nodes.some(node => node === reporter || text.includes(node.peerId))
    )
    if (isExplained) {
      this.explained++
    } else {
      this.#unexplained.add(`${reporter.name}: ${text}`)
    }
  }
}
