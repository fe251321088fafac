/**
 * Evaluates the alert rules for one node without Prometheus. It understands the terms that compare a series, or its
 * growth, with a number. The others are about the machine's disk and CPU.
 */
import { parse } from 'yaml'

const TERM = /^(?:(increase|rate|max by \(.*\) )\()?(\w+)(?:\{(.*)\})?(?:\[(\w+)\])?\)? > (\d+)$/
const UNIT_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000 }

interface Term {
  readonly metric: string
  readonly label: string
  /** for a counter, the time over which its growth counts */
  readonly windowMs: number | undefined
  readonly above: number
}

interface Rule {
  readonly name: string
  readonly terms: readonly Term[]
  readonly forMs: number
}

export class AlertRules {
  readonly #rules: readonly Rule[]
  /** since when each rule's condition has been true */
  readonly #pending = new Map<Rule, number>()
  readonly #counters = new Map<Term, { last: number, readonly steps: Array<{ atMs: number, amount: number }> }>()

  /** @param yaml - a file of Prometheus's rules */
  constructor (yaml: string) {
    const { groups } = parse(yaml) as { groups: Array<{ rules: Array<{ alert: string, expr: string, for?: string }> }> }
    this.#rules = groups.flatMap(({ rules }) => rules).map(rule => ({
      name: rule.alert,
      forMs: msOf(rule.for) ?? 0,
      terms: rule.expr.split(' or ').flatMap(term => {
        const [, , metric, label = '', window, above] = TERM.exec(term) ?? []
        return metric == null ? [] : { metric, label, windowMs: msOf(window), above: Number(above) }
      })
    }))
  }

  /** names of the rules that are never evaluated */
  get ignored (): string[] {
    return this.#rules.filter(({ terms }) => terms.length === 0).map(({ name }) => name)
  }

  /** Returns the alerts that fire. `metrics` is the node's answer to a scrape, and empty if it gave none. */
  firing (metrics: string, nowMs: number): string[] {
    const lines = metrics.split('\n')

    return this.#rules.filter(rule => {
      if (rule.terms.filter(term => this.#valueOf(term, lines, nowMs) > term.above).length === 0) {
        this.#pending.delete(rule)
        return false
      }
      this.#pending.set(rule, this.#pending.get(rule) ?? nowMs)
      return nowMs - this.#pending.get(rule)! >= rule.forMs
    }).map(({ name }) => name)
  }

  #valueOf (term: Term, lines: readonly string[], nowMs: number): number {
    const { metric, label, windowMs } = term
    const values = lines.filter(line => line.split(/[ {]/, 1)[0] === metric && line.includes(label))
      .map(line => Number(line.split(' ').at(-1)))
    if (windowMs == null) {
      return Math.max(0, ...values)
    }
    const counter = this.#counters.get(term) ?? { last: 0, steps: [] }
    this.#counters.set(term, counter)
    const total = values.reduce((sum, value) => sum + value, 0)
    if (lines.length > 1 && total !== counter.last) {
      // a counter starts at 0 again when its node restarts
      counter.steps.push({ atMs: nowMs, amount: total < counter.last ? total : total - counter.last })
      counter.last = total
    }

    return counter.steps.reduce((sum, { atMs, amount }) => sum + (nowMs - atMs < windowMs ? amount : 0), 0)
  }
}

function msOf (duration: string | undefined): number | undefined {
  return duration == null ? undefined : Number.parseInt(duration) * UNIT_MS[duration.at(-1)!]!
}
