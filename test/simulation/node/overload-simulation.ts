/**
 * Nodes with a CPU limit get more appends than they can handle. Nothing fails, so no master may change and no
 * connection may be lost, and after the load, latency must return to its usual value.
 */
import { Patience } from '../../../src/protocols/replicate/patience.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { CalmCluster } from './calm-cluster.js'
import { PERIOD_MS, SimCpu } from './sim-cpu.js'
import { must } from './violation.js'
import type { Stream } from '../../../src/api/surface.js'
import type { BrokenNode, NodeOutcome } from './world.js'

const MACHINES = 3
const PARTITIONS = 6
const [CORES_MIN, CORES_MAX] = [0.12, 0.3]
/** the longest time for which a collection of garbage stops a node, in ms */
const STALL_MS_MAX = 2_000
const LOAD_MS = 8_000
/** how long after the load's last call latency must be usual, in ms */
const RECOVERY_MS = 5_000
/** appends whose mean latency is compared, and by what factor it may differ */
const SAMPLES = 5
const USUAL_FACTOR = 3

export class OverloadSimulation extends CalmCluster {
  readonly #mistakes: readonly BrokenNode[]

  constructor (seed: number, trace?: (line: string) => void, mistakes: readonly BrokenNode[] = []) {
    super(seed, MACHINES, { trace, moves: false })
    this.#mistakes = mistakes
  }

  async run (): Promise<NodeOutcome> {
    const { graceMs } = Object.getOwnPropertyDescriptors(Patience.prototype)
    if (this.#mistakes.includes('no-patience')) {
      Object.defineProperty(Patience.prototype, 'graceMs', { get: () => 0 })
    }
    try {
      return await this.outcomeOf(async () => {
        await this.#run()
      })
    } finally {
      Object.defineProperties(Patience.prototype, { graceMs })
    }
  }

  async #run (): Promise<void> {
    await this.pass(1_500)
    const { partitions } = await this.until(
      this.operator.createStream('orders', { content: 'bytes', partitions: PARTITIONS })
    )
    await this.until(Promise.all(partitions.map(async partition => await partition.append('first'))))
    const limits = this.lives.map(({ process }) => {
      const cores = CORES_MIN + (CORES_MAX - CORES_MIN) * random(this.random)
      process.cpu = new SimCpu(cores, this.random)
      return { cpu: process.cpu, cores }
    })
    const usualMs = await this.#latencyMs(partitions[0]!)
    // a node that has used its budget waits for the next period, also without load
    const limitMs = USUAL_FACTOR * usualMs + PERIOD_MS
    const [masters, connections] = [this.#masters(), this.#connectionsOfNodes()]

    for (const { cpu, cores } of limits) {
      cpu.collectionMsMax = cores * STALL_MS_MAX * random(this.random)
    }
    const endMs = this.timeline.nowMs + LOAD_MS
    await this.until(Promise.all(Array.from({ length: randomInteger(this.random, 6, 40) }, async () => {
      while (this.timeline.nowMs < endMs) {
        await partitions[randomInteger(this.random, 0, PARTITIONS)]!.append('flood')
      }
    })))
    for (const { cpu } of limits) {
      cpu.collectionMsMax = 0
    }

    let latencyMs = Infinity
    for (
      const lastMs = this.timeline.nowMs + RECOVERY_MS;
      latencyMs > limitMs && this.timeline.nowMs < lastMs;
    ) {
      latencyMs = await this.#latencyMs(partitions[0]!)
    }
    must(this.#masters() === masters, () => `without a fault, the masters were ${masters}, and are ${this.#masters()}`)
    must(
      this.#connectionsOfNodes().every(connection => connections.includes(connection)),
      () => 'without a fault, nodes have lost their connection'
    )
    must(
      latencyMs <= limitMs,
      () => `after the load, an append takes ${Math.round(latencyMs)} ms instead of ${Math.round(usualMs)}`
    )
  }

  async #latencyMs (stream: Stream): Promise<number> {
    const beganMs = this.timeline.nowMs
    for (let count = 0; count < SAMPLES; count++) {
      await this.until(stream.append('sample'))
    }

    return (this.timeline.nowMs - beganMs) / SAMPLES
  }

  /** Describes what each node is master of, and in which epoch. */
  #masters (): string {
    return this.lives.map(({ core }) =>
      [...core!.owners].filter(({ role }) => role === 'master')
        .map(({ segment, epoch }) => `${segment.slice(-4)} in epoch ${epoch}`).join(', ')
    ).join('; ')
  }

  #connectionsOfNodes (): unknown[] {
    return this.network.connections.filter(connection =>
      this.lives.filter(({ host }) => connection.has(host)).length === 2
    )
  }
}
