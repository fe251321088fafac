/**
 * Three nodes with cells, under load. In the scenario `cells`, they have 2, 3 and 4 cells, and whole nodes and single
 * cells are killed or frozen. In `resize`, they go from 1 to 4 to 2 cells. Afterwards everything that was acknowledged
 * is looked for, and no segment may ever have had two shards on one node.
 */
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from '../../../src/api/connect.js'
import { cellsIn } from '../../../src/storage/cell-folders.js'
import { OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { CellMachine, hasEnded } from '../../../test/cluster/cell-machine.js'
import { eventually } from '../../../test/cluster/eventually.js'
import { UNOPTIMIZED } from '../../../test/cluster/process-cluster.js'
import { Dice } from './dice.js'
import { startedInside } from './inside-options.js'
import { textOf } from './report.js'
import { say, underLoad } from './under-load.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { RunningCell } from '../../../test/cluster/cell-machine.js'
import type { PastFault } from './torment.js'
import type { Changing } from './under-load.js'

const UNEQUAL_CELLS = [2, 3, 4]
/** Many faults last longer than the repair delay, so that segments have to find other shards. */
const SETTINGS = ['--repair-delay', '5s']
const HOLD_MS_MAX = 12_000
/** streams without load, so that each of twelve cells has something to master */
const QUIET_STREAMS = 20
const MOVE_MS = 240_000

class CellScenario implements Changing {
  readonly past: PastFault[] = []
  readonly operatorKey = join(options.folder, OPERATOR_KEY_FILE)
  operator!: Client
  readonly #dice = new Dice(options.seed)
  readonly #cells = new Map<CellMachine, RunningCell[]>()
  /** the node of every cell that has ever run, by peer id */
  readonly #machineOf = new Map<string, CellMachine>()

  get nodes (): RunningCell[] {
    return [...this.#cells.values()].flat()
  }

  get peers (): string[] {
    return machines.flatMap(machine => machine.process.addresses)
  }

  /** Starts or restarts a node, and waits until it has exactly this many cells. */
  async start (machine: CellMachine, count: number): Promise<void> {
    await machine.start(count, ...SETTINGS)
    const hasCount = async (): Promise<boolean> => (await cellsIn(machine.data)).length === count - 1
    await eventually(`${machine.name} has the directories of ${count} cells`, hasCount, MOVE_MS)
    await machine.until('/readyz')
    const cells = await machine.cells()
    this.#cells.set(machine, cells)
    for (const { peerId } of cells) {
      this.#machineOf.set(peerId, machine)
    }
  }

  /** Injects the next kind of fault, and undoes it. */
  async disturb (): Promise<void> {
    const kinds = ['kill node', 'kill cell', 'freeze cell']
    const kind = kinds[this.past.length % kinds.length]!
    const machine = this.#dice.pick(machines)
    const cells = this.#cells.get(machine)!
    const victim = kind === 'kill node' ? cells[0]! : this.#dice.pick(cells.slice(1))
    await this.#note(kind, victim.name, async () => {
      process.kill(victim.pid, kind === 'freeze cell' ? 'SIGSTOP' : 'SIGKILL')
      await delay(this.#dice.between(500, HOLD_MS_MAX))
      if (kind === 'freeze cell') {
        process.kill(victim.pid, 'SIGCONT')
        return
      }
      for (const { name, pid } of cells) {
        await eventually(`${name} ends with its node`, async () => await hasEnded(pid))
      }
      await this.start(machine, cells.length)
    })
  }

  /** Restarts one node after the other, and waits until each cell number has its share of the masters. */
  async resize (count: number): Promise<void> {
    for (const machine of machines) {
      await this.#note(`restart with ${count} cells`, machine.name, async () => {
        await machine.until('/can-stop?reserve=true')
        await this.start(machine, count)
      })
    }
    await this.#note('balance', `${count} cells`, async () => {
      let counts: number[] = []
      await eventually('each cell masters its share', async () => {
        await delay(1_000)
        interrupted.throwIfAborted()
        counts = await masterships(count)
        const average = counts.reduce((sum, some) => sum + some, 0) / count
        return counts.every(some => Math.abs(some - average) <= average / 2)
      }, MOVE_MS).finally(() => say(`masterships by cell number: ${counts.join(' ')}`))
    })
  }

  /** Returns the segments whose descriptors name a node twice. */
  async doubled (): Promise<string[]> {
    const wrong: string[] = []
    let checked = 0
    for (const stream of await this.#allStreams()) {
      for (const { number, shards } of (await stream.info()).segments) {
        const nodes = shards.map(({ peerId }) => this.#machineOf.get(peerId)!.name)
        checked++
        if (new Set(nodes).size < nodes.length) {
          wrong.push(`segment ${number} of ${stream.name} is on ${nodes.join(', ')}`)
        }
      }
    }
    say(`${wrong.length} of ${checked} descriptors name a node twice`)

    return wrong
  }

  async #allStreams (): Promise<Stream[]> {
    const { cluster } = (await this.operator.status()).flatMap(({ status }) => status ?? [])[0]!
    const names = (await this.operator.listStreams()).map(({ name }) => name)

    return await Promise.all([cluster, ...names].map(async name => await this.operator.openStream(name)))
  }

  async #note (kind: string, detail: string, work: () => Promise<void>): Promise<void> {
    interrupted.throwIfAborted()
    const fromMs = Date.now()
    await work()
    this.past.push({ kind, detail, fromMs, toMs: Date.now() })
    say(`${kind}: ${detail}, ${((Date.now() - fromMs) / 1000).toFixed(1)} s`)
  }
}

const { options, interrupted } = startedInside()
const isResize = options.scenario === 'resize'
const machines = await CellMachine.create(options.folder, UNEQUAL_CELLS.length, { command: UNOPTIMIZED })
try {
  process.exitCode = await runScenario(new CellScenario())
} finally {
  await Promise.all(machines.map(async machine => await machine.process.stop()))
}

/** Returns the masterships by cell number. It adds up the nodes, because the balancer lets them differ by five. */
async function masterships (cells: number): Promise<number[]> {
  const counts = Array.from({ length: cells }, () => 0)
  for (const machine of machines) {
    const { text } = await machine.get('/metrics')
    for (const [, cell, count] of text.matchAll(/^catenary_masterships\{cell="(\d+)"\} (\d+)/gm)) {
      counts[Number(cell)]! += Number(count)
    }
  }

  return counts
}

async function runScenario (scenario: CellScenario): Promise<number> {
  await Promise.all(
    machines.map(async (machine, at) => await scenario.start(machine, isResize ? 1 : UNEQUAL_CELLS[at]!))
  )
  const { peers, operatorKey: keyFile } = scenario
  await using operator = await connect({ peers, keyFile, requestTimeoutMs: 15_000, deadlineMs: 120_000 })
  scenario.operator = operator
  for (let count = 0; count < QUIET_STREAMS; count++) {
    const stream = await operator.createStream(`quiet-${count}`, { content: 'bytes' })
    await stream.append('first')
  }

  const fromMs = Date.now()
  const load = { ...options, on: 'loopback', isLight: true, signal: interrupted }
  const loaded = await underLoad(scenario, load, async goesOn => {
    if (isResize) {
      await scenario.resize(4)
      await scenario.resize(2)
      await goesOn()
      return
    }
    while (Date.now() < fromMs + options.minutes * 60_000) {
      await scenario.disturb()
      await goesOn()
    }
  })
  const minutes = Math.round((Date.now() - fromMs) / 6_000) / 10
  const report = { ...loaded, minutes, wrong: [...loaded.wrong, ...await scenario.doubled()] }
  process.stdout.write(`${options.json ? JSON.stringify(report) : textOf(report)}\n`)

  return report.wrong.length === 0 ? 0 : 1
}
