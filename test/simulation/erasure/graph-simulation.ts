/**
 * Follows one erasure through a random graph of pipelines and transactions, which may have cycles. The workers, the
 * officer and an operator act in any order, and the officer also searches where the report doesn't ask her to. A seed
 * determines the whole run. It checks the invariants `gone` and `ends` of `erasure-simulation.ts`.
 */
import { CatenaryError } from '../../../src/base/errors.js'
import { reportLines } from '../../../src/chain/index.js'
import { randomInteger } from '../../../src/replication/random.js'
import { VirtualCluster } from '../../cluster/virtual-cluster.js'
import { BrokenInvariant } from './erasure-simulation.js'
import type { Client, ErasureReport, Stream, StreamRecord } from '../../../src/api/surface.js'
import type { Random } from '../../../src/replication/random.js'

const ROOT = 'orders'
const TARGETS = ['work', 'retry', 'mails'] as const
const SECRET = 'ada@example.com'
const REFERENCE = 'ada'
/** the numbers of operations after the erasure. More would mostly find the record by chance, and hide a fault */
const STEPS = [0, 1, 2, 4, 6]
/** A record is copied at most this often, so that cycles end. Each copy adds one character. */
const HOPS_MAX = 4
/** how long a worker runs, in ms. That is less than one search of the nodes takes, so the two can overlap */
const WORK_MS = 500
const DELAY_MS = 10_000
const GRACE_MS = 30_000
/** how often the officer follows the report after the last operation, and the pause in between, in ms */
const END = { rounds: 16, everyMs: 15_000 }

interface Edge {
  readonly from: string
  readonly to: string
  readonly kind: 'pipeline' | 'transactions'
}

export class GraphSimulation {
  readonly #seed: number
  readonly #random: Random
  readonly #trace: (line: string) => void
  /** the streams that aren't removed */
  readonly #streams = new Map<string, Stream>()
  #edges: readonly Edge[] = []
  #cluster!: VirtualCluster
  #client!: Client

  /** The number is an operation's weight. */
  readonly #operations: ReadonlyArray<readonly [number, () => Promise<void>]> = [
    [2, async () => await this.#work(this.#pick(this.#edges))],
    [5, async () => await this.#overtake(this.#pick(this.#edges))],
    [1, async () => await this.#erase(this.#pick(TARGETS), 'ada', REFERENCE, this.#pick([0, DELAY_MS]))],
    [1, async () => await this.#erase(this.#pick([ROOT, ...TARGETS]), 'bob', 'bob')],
    [1, async () => await this.#lose(this.#pick([ROOT, ...TARGETS]))],
    [1, async () => await this.#undelete()],
    [1, async () => await this.#wait(this.#pick([1_000, 5_000, 20_000]))]
  ]

  constructor (seed: number, trace: (line: string) => void) {
    this.#seed = seed
    this.#random = { seed: Math.imul(seed + 1, 0x9e3779b1) >>> 0 }
    this.#trace = trace
  }

  /** @throws {BrokenInvariant} or the error of an operation that should have worked */
  async run (): Promise<void> {
    this.#cluster = await VirtualCluster.start(1, { seed: this.#seed })
    try {
      this.#client = await this.#cluster.operator()
      await this.#connect()
      await this.#append('ada', SECRET)
      await this.#spread()
      await this.#erase(ROOT, 'ada', REFERENCE, this.#pick([0, 0, DELAY_MS]))
      const weighted = this.#operations.flatMap(([weight, run]) => Array.from({ length: weight }, () => run))
      for (let left = this.#pick(STEPS); left > 0; left--) {
        await this.#pick(weighted)()
        await this.#checkedReport()
      }
      await this.#finish()
    } finally {
      await this.#cluster.stop()
    }
  }

  /** Creates the streams, and lets Bob's record pass each edge, so that the catalog knows them all. */
  async #connect (): Promise<void> {
    const partitions = this.#pick([1, 1, 2])
    const names: string[] = [ROOT, ...TARGETS]
    for (const name of names) {
      this.#streams.set(name, await this.#client.createStream(name, { partitions, compression: 'none' }))
    }
    const tree = TARGETS.map((to, index) => ({ from: this.#pick([names[index]!, ...names.slice(0, index + 1)]), to }))
    const more = Array.from({ length: this.#pick([0, 1, 2, 3]) }, () => ({
      from: this.#pick(names),
      to: this.#pick(names)
    }))
    this.#edges = [...tree, ...more.filter(({ from, to }) => from !== to)]
      .map(edge => ({ ...edge, kind: this.#pick(['pipeline', 'transactions', 'transactions'] as const) }))
    this.#trace(`partitions: ${partitions}`)
    await this.#append('bob', 'bob')
    for (const edge of this.#edges) {
      await this.#work(edge)
    }
  }

  /** Copies Ada's record along some of the edges. Their sources may lose it afterwards. */
  async #spread (): Promise<void> {
    const edges = this.#edges.slice(0, 1 + randomInteger(this.#random, 0, this.#edges.length))
    for (const edge of edges) {
      await this.#work(edge)
    }
    for (const { from } of edges.filter(() => this.#pick([true, false, false]))) {
      await this.#lose(from)
    }
  }

  /** The officer searches an edge's target, and then the record moves there from the edge's source. */
  async #overtake (edge: Edge): Promise<void> {
    await this.#erase(edge.to, 'ada', REFERENCE)
    await this.#work(edge)
    await this.#lose(edge.from)
  }

  /** Takes Ada's record out of a stream in a way that the officer doesn't know of. */
  async #lose (name: string): Promise<void> {
    const ways = [
      async () => await this.#trim(name),
      async () => await this.#erase(name, 'ada', 'another'),
      async () => await this.#remove(name, this.#pick([0, GRACE_MS]))
    ]
    const way = name === ROOT ? ways[0]! : this.#pick(ways)
    await way()
  }

  /** Does what the report asks, until it is done. */
  async #finish (): Promise<void> {
    let report = await this.#checkedReport()
    for (let round = 0; report.state !== 'done'; round++) {
      if (round === END.rounds) {
        throw new BrokenInvariant('ends', reportLines(report).join('\n'))
      }
      const asked = report.places.filter(({ state }) => state === 'action').map(({ name }) => name.split('/')[0]!)
      for (const name of new Set(asked)) {
        await this.#erase(name, 'ada', REFERENCE)
      }
      await this.#wait(END.everyMs)
      report = await this.#checkedReport()
    }
  }

  async #checkedReport (): Promise<ErasureReport> {
    const report = await this.#streams.get(ROOT)!.erasures.report({ reference: REFERENCE })
    const files = report.state === 'done' ? this.#cluster.filesWith(SECRET) : []
    if (files.length > 0) {
      throw new BrokenInvariant('gone', [...reportLines(report), ...files].join('\n'))
    }

    return report
  }

  async #append (key: string, value: string): Promise<void> {
    this.#trace(`append ${key}`)
    await this.#streams.get(ROOT)!.append({ key, value: `${value}:` })
  }

  async #work ({ from, to, kind }: Edge): Promise<void> {
    const source = this.#streams.get(from)
    const target = this.#streams.get(to)
    if (source == null || target == null) {
      return
    }
    this.#trace(`${kind} from ${from} to ${to}`)
    const stop = new AbortController()
    const { signal } = stop
    const partition = randomInteger(this.#random, 0, target.partitions.length)
    const running = kind === 'pipeline'
      ? source.pipe(target, { name: `from-${from}`, map: copyOf, signal })
      : source.group(`to-${to}`, { from: 'start' }).consume(async delivery => {
        const copy = copyOf(delivery.record)
        await this.#client.transaction(transaction => {
          if (copy != null) {
            transaction.append(target, copy, { partition })
          }
          transaction.ack(delivery)
        })
      }, { signal })
    // A worker fails if its next records are trimmed.
    const ended = running.catch(ignoreRefusal)
    await this.#cluster.sleep(WORK_MS)
    stop.abort()
    await ended
  }

  async #erase (name: string, key: string, reference: string, delayMs = 0): Promise<void> {
    this.#trace(`erase ${key} in ${name} as ${reference}, after ${delayMs} ms`)
    await this.#streams.get(name)?.eraseKey(key, { reference, delayMs })
  }

  async #trim (name: string): Promise<void> {
    this.#trace(`trim ${name}`)
    await this.#streams.get(name)?.trim({ before: 'end' })
  }

  async #remove (name: string, graceMs: number): Promise<void> {
    this.#trace(`remove ${name} for ${graceMs} ms`)
    await this.#streams.get(name)?.remove({ graceMs })
    this.#streams.delete(name)
  }

  async #undelete (): Promise<void> {
    for (const { name } of await this.#client.listRemoved()) {
      this.#trace(`undelete ${name}`)
      await this.#client.undeleteStream(name).then(stream => this.#streams.set(name, stream), ignoreRefusal)
    }
  }

  async #wait (ms: number): Promise<void> {
    this.#trace(`wait ${ms} ms`)
    await this.#cluster.sleep(ms)
  }

  #pick<T> (choices: readonly T[]): T {
    return choices[randomInteger(this.#random, 0, choices.length)]!
  }
}

function copyOf (record: StreamRecord): { key: string, value: string } | undefined {
  const value = `${record.text()}+`

  return value.split(':')[1]!.length > HOPS_MAX ? undefined : { key: record.key()!, value }
}

function ignoreRefusal (err: unknown): void {
  if (!(err instanceof CatenaryError)) {
    throw err
  }
}
