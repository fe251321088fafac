/**
 * `npm run bench:cores`: shows how three machines scale with their cells, on a computer that may have only two cores.
 * It prints a line of JSON for each row, with the medians of all runs. It needs Linux, and an idle computer.
 *
 * `cpu` is CPU time in µs per record, and `scaling` compares a row with that of the first number of `--cells`.
 *
 * - `one`: all cells run, and only each machine's first cell has load. `busiest` is the CPU time per record of the
 *   busiest thread. `ceiling` is the rate at which that thread would fill a core, computed for all cells. It leaves out
 *   what cells share: disk, network and memory. `otherCores` is what the cells without load use together.
 * - `all`: all cells have load. The rate only shows the scaling on a computer with five cores for each cell.
 * - `slow`: all cells have load, and each busy thread is limited to `--share` of a core. So only more threads can raise
 *   the rate. Below a share of 0.2, runs differ by a factor of two.
 * - `idle`: the cores and the memory of one cell before any load, once the work of the start is done.
 *
 * `all` and `slow` are left out if the slow cores wouldn't fit into the real ones.
 */
import { rmSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { CellMachine } from '../../test/cluster/cell-machine.js'
import { scriptArguments } from '../script-arguments.js'
import { ReplayedTopic } from './cores/replayed-topic.js'
import { coresOf, onSlowCores, watchThreads } from './cores/threads.js'
import { memoryOf } from './harness/processes.js'
import { median } from './harness/statistics.js'
import type { ThreadUse } from './cores/threads.js'

const MACHINES = 3
/** the part of the real cores that the slow ones may take. The load and the other threads need the rest */
const SLOW_CORES_SHARE = 0.65
/** how long a new cluster may need to announce and check its streams, for each cell of a machine */
const SETTLE_MS_PER_CELL = 8_000
const SETTLE_MS_MIN = 32_000

type RowFigures = Readonly<Record<string, number>>

interface CoresScene {
  readonly cells: number
  readonly topic: ReplayedTopic
  readonly pids: readonly number[]
  /** the processes of the machines' first cells */
  readonly firstPids: readonly number[]
}

const options = scriptArguments('Measures how three nodes scale with their cells.', cli =>
  cli
    .option('cells', { type: 'string', default: '1,2,4', describe: 'The numbers of cells' })
    .option('rows', { type: 'string', default: 'one,all,slow,idle', describe: 'What to measure' })
    .option('runs', { ...numberOption({ min: 1, max: 99, whole: true }, 'Runs of each number of cells'), default: 3 })
    .option('size', { ...numberOption({ min: 1, max: 100_000, whole: true }, 'Bytes of a record'), default: 100 })
    .option('partitions', { ...numberOption({ min: 1, max: 1_024, whole: true }, 'Partitions'), default: 24 })
    .option('share', { ...numberOption({ min: 0.05, max: 1 }, 'The speed of a slow core'), default: 0.2 })
    .option('warm', { ...numberOption({ min: 0, max: 600 }, 'Seconds of warm-up for each cell'), default: 28 })
    .option('seconds', { ...numberOption({ min: 1, max: 600 }, 'Seconds of each measurement'), default: 12 }))
const rows = options.rows.split(',')
const results: Array<{ readonly row: string, readonly cells: number, readonly figures: RowFigures }> = []

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => process.exit(1))
}
for (let run = 0; run < options.runs; run++) {
  for (const cells of options.cells.split(',')) {
    await withMachines(Number(cells), measureRows)
  }
}
printMedians()

async function withMachines (cells: number, work: (scene: CoresScene) => Promise<void>): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-cores-'))
  const machines = await CellMachine.create(folder, MACHINES)
  const cleanUp = (): void => {
    for (const machine of machines) {
      void machine.process.kill('SIGKILL')
    }
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  }
  process.on('exit', cleanUp)
  await Promise.all(machines.map(async machine => await machine.start(cells)))
  await Promise.all(machines.map(async machine => await machine.until('/readyz')))
  const running = await Promise.all(machines.map(async machine => await machine.cells()))
  const topic = new ReplayedTopic(machines[0]!.host, options.size)
  await topic.create(options.partitions, MACHINES * cells)
  await work({
    cells,
    topic,
    pids: running.flat().map(({ pid }) => pid),
    firstPids: running.map(([first]) => first!.pid)
  })
  process.off('exit', cleanUp)
  cleanUp()
}

async function measureRows (scene: CoresScene): Promise<void> {
  const { cells, topic, pids } = scene
  const note = (row: string, figures: RowFigures): void => {
    results.push({ row, cells, figures })
    console.error(lineOf({ row, cells, ...figures }))
  }
  await delay(Math.max(SETTLE_MS_MIN, SETTLE_MS_PER_CELL * cells))
  if (rows.includes('idle')) {
    const threads = await watchThreads(pids, options.seconds)
    note('idle', { cellCores: coresOf(threads) / pids.length, cellMiB: await averageMiB(pids) })
  }
  if (rows.includes('one')) {
    note('one', await measureFirstCells(scene))
  }
  const fits = MACHINES * cells * options.share <= SLOW_CORES_SHARE * availableParallelism()
  if (fits && (rows.includes('all') || rows.includes('slow'))) {
    // Each process compiles its own code.
    const warmCells = Number(rows.includes('one'))
    await topic.during(cell => cell >= warmCells, async () => await delay(1000 * options.warm * (cells - warmCells)))
    const { threads, busiestCores, figures } = await sampleLoad(scene, () => true, 1)
    const busy = threads.filter(({ cores }) => cores > busiestCores / 3)
    note('all', { ...figures, busyThreads: busy.length, cellMiB: await averageMiB(pids) })
    if (rows.includes('slow')) {
      const slow = await onSlowCores(busy, options.share, async () => await sampleLoad(scene, () => true, 3))
      note('slow', slow.figures)
    }
  }
}

async function measureFirstCells (scene: CoresScene): Promise<RowFigures> {
  const { threads, busiestCores, figures } = await sampleLoad(scene, cell => cell === 0, options.warm)
  const loaded = (await scene.topic.leaders()).filter(({ cell }) => cell === 0).flatMap(({ partitions }) => partitions)
  const loadedCores = coresOf(threads.filter(({ pid }) => scene.firstPids.includes(pid)))

  return {
    ...figures,
    cpu: 1e6 * loadedCores / figures.perSecond,
    busiest: 1e6 * busiestCores / figures.perSecond,
    ceiling: figures.perSecond / busiestCores * options.partitions / loaded.length,
    otherCores: coresOf(threads) - loadedCores
  }
}

/** Puts load on some cells, and measures after a warm-up. */
async function sampleLoad (
  { topic, pids }: CoresScene,
  isLoaded: (cell: number) => boolean,
  warmSeconds: number
): Promise<{ threads: ThreadUse[], busiestCores: number, figures: Record<'perSecond' | 'cpu' | 'refused', number> }> {
  return await topic.during(isLoaded, async () => {
    await delay(1000 * warmSeconds)
    const { records, refused } = topic
    const beganMs = performance.now()
    const threads = await watchThreads(pids, options.seconds)
    const perSecond = (topic.records - records) * 1000 / (performance.now() - beganMs)

    return {
      threads,
      busiestCores: Math.max(...threads.map(({ cores }) => cores)),
      figures: { perSecond, cpu: 1e6 * coresOf(threads) / perSecond, refused: topic.refused - refused }
    }
  })
}

async function averageMiB (pids: readonly number[]): Promise<number> {
  const uses = await Promise.all(pids.map(memoryOf))

  return uses.reduce((sum, { anonymousBytes }) => sum + anonymousBytes, 0) / pids.length / 1024 ** 2
}

function printMedians (): void {
  for (const [row, ofRow] of Map.groupBy(results, result => result.row)) {
    let firstRate: number | undefined
    for (const [cells, runs] of Map.groupBy(ofRow, result => result.cells)) {
      const names = Object.keys(runs[0]!.figures)
      const medians = Object.fromEntries(names.map(name => [name, median(runs.map(({ figures }) => figures[name]!))]))
      const rate = medians['ceiling'] ?? medians['perSecond']
      firstRate ??= rate
      console.log(lineOf({ row, cells, ...medians, scaling: rate == null ? undefined : rate / firstRate! }))
    }
  }
}

function lineOf (fields: object): string {
  return JSON.stringify(fields, (_, value: unknown) => typeof value === 'number' ? Number(value.toPrecision(3)) : value)
}
