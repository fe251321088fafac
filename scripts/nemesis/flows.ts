/**
 * A group of twenty members and three pipelines over one stream, in processes that are killed and stalled independently
 * while faults are injected into nodes. Afterwards each block must have been acknowledged once and handled at least
 * once, in the order of its key, and each target must be what the pipeline's map makes of the source.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { open, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { decodeGroupBlock } from '../../src/groups/codec.js'
import { heightsOf } from '../../src/chain/heights.js'
import { Dice } from './dice.js'
import { FLOW_GROUP, FLOW_PIPELINES, FLOW_SOURCE, mapOf } from './flow-options.js'
import type { ChildProcess } from 'node:child_process'
import type { Client, Stream } from '../../src/client/index.js'
import type { FlowOptions } from './flow-options.js'

const RUNNER = fileURLToPath(new URL('flow-runner.js', import.meta.url))
const RUNNERS = 4
const KEYS = 50
const SEGMENT_BYTES = 256 * 1024
const WRITE_EVERY_MS = 10
/** between two things that are done to a runner */
const CALM_MS_MAX = 3_000
/** some stalls are longer than a lease */
const STALL_MS_MAX = 8_000
/** time limit for completing all blocks after the last fault, in ms */
const DONE_MS = 120_000
const LOOK_EVERY_MS = 500

export interface FlowReport {
  readonly handled: number
  readonly kills: number
  readonly stalls: number
  /** the longest time in which no member began with a block */
  readonly longestSilenceMs: number
  readonly wrong: readonly string[]
}

export class Flows {
  readonly #client: Client
  readonly #options: FlowOptions
  readonly #log: string
  readonly #dice: Dice
  readonly #source: Stream
  readonly #runners: ChildProcess[] = []
  readonly #wrong: string[] = []
  readonly #ending = new AbortController()
  #working: Promise<unknown> = Promise.resolve()
  #kills = 0
  #stalls = 0

  private constructor (client: Client, source: Stream, options: FlowOptions, folder: string, seed: number) {
    this.#client = client
    this.#source = source
    this.#options = options
    this.#log = join(folder, 'runners.log')
    this.#dice = new Dice(seed)
  }

  static async start (
    client: Client,
    { cluster, peers, folder, seed }: Pick<FlowOptions, 'cluster' | 'peers'> & {
      readonly folder: string,
      readonly seed: number
    }
  ): Promise<Flows> {
    const source = await client.createStream(FLOW_SOURCE, { content: 'records', segmentBytes: SEGMENT_BYTES })
    for (const name of FLOW_PIPELINES) {
      await client.createStream(name, { segmentBytes: SEGMENT_BYTES })
    }
    const file = join(folder, 'handled.log')
    await writeFile(file, '')
    const flows = new Flows(client, source, { cluster, peers, file }, folder, seed)
    for (let index = 0; index < RUNNERS; index++) {
      flows.#runners.push(await flows.#run(index))
    }
    flows.#working = Promise.all([flows.#write(), flows.#torment()]).catch((err: unknown) => {
      flows.#wrong.push(String(err))
    })

    return flows
  }

  /** Ends the faults of runners. Resolves when all blocks are completed and checked. */
  async finish (): Promise<FlowReport> {
    this.#ending.abort()
    await this.#working
    await this.#untilDone().catch((err: unknown) => {
      this.#wrong.push((err as Error).message)
    })
    this.kill()
    const notes = (await readFile(this.#options.file, 'utf8')).split('\n').filter(line => line !== '').map(line =>
      line.split(' ')
    )
    const handled = notes.map(([atMs, , height]) => ({ atMs: Number(atMs), height: Number(height) }))
    await this.#checkGroup(handled)
    for (const name of FLOW_PIPELINES) {
      const target = await this.#client.openStream(name)
      await target.pipeline(name).verify({ map: mapOf(name) }).catch((err: unknown) => {
        this.#wrong.push(`pipeline ${name}: ${(err as Error).message}`)
      })
    }
    const times = handled.map(({ atMs }) => atMs).sort((a, b) => a - b)

    return {
      handled: handled.length,
      kills: this.#kills,
      stalls: this.#stalls,
      longestSilenceMs: times.reduce((longest, atMs, index) => Math.max(longest, atMs - (times[index - 1] ?? atMs)), 0),
      wrong: this.#wrong
    }
  }

  kill (): void {
    this.#ending.abort()
    this.#runners.forEach(runner => {
      runner.kill('SIGKILL')
    })
  }

  async #run (index: number): Promise<ChildProcess> {
    const log = await open(this.#log, 'a')
    try {
      const runner = spawn(process.execPath, [
        RUNNER,
        JSON.stringify({ ...this.#options, pipeline: FLOW_PIPELINES[index] })
      ], { stdio: ['ignore', log.fd, log.fd, 'ipc'] })
      runner.once('exit', (code, signal) => {
        if (signal !== 'SIGKILL') {
          this.#wrong.push(`runner ${index + 1} ended with ${code ?? signal}`)
        }
      })

      return runner
    } finally {
      await log.close()
    }
  }

  async #torment (): Promise<void> {
    while (!this.#ending.signal.aborted) {
      await this.#wait(this.#dice.between(0, CALM_MS_MAX))
      const index = this.#dice.below(RUNNERS)
      const runner = this.#runners[index]!
      if (this.#dice.next() < 0.5) {
        this.#kills++
        runner.kill('SIGKILL')
        await once(runner, 'exit')
        this.#runners[index] = await this.#run(index)
      } else {
        this.#stalls++
        runner.kill('SIGSTOP')
        await this.#wait(this.#dice.between(0, STALL_MS_MAX))
        runner.kill('SIGCONT')
      }
    }
  }

  async #write (): Promise<void> {
    for (let n = 0; !this.#ending.signal.aborted; n++) {
      const writer = this.#source.writer()
      try {
        for (; !this.#ending.signal.aborted; n++) {
          writer.write({ key: `key ${n % KEYS}`, value: `${n}` })
          await this.#wait(WRITE_EVERY_MS)
          await writer.drained()
        }
      } catch (err) {
        process.stderr.write(`the jobs' writer: ${(err as Error).message}\n`)
      } finally {
        await writer.close().catch(() => {/* the target's content is compared below */})
      }
    }
  }

  async #untilDone (): Promise<void> {
    const { end } = await this.#source.tail()
    const group = this.#source.group(FLOW_GROUP.name)
    let why = ''
    for (const giveUpAt = Date.now() + DONE_MS; Date.now() < giveUpAt; await delay(LOOK_EVERY_MS)) {
      const { lagBlocks, paused } = await group.info()
      const places = await Promise.all(
        FLOW_PIPELINES.map(async name => (await (await this.#client.openStream(name)).pipeline(name).info()).upTo)
      )
      if (lagBlocks === 0 && places.every(upTo => upTo >= end)) {
        return
      }
      why = `${lagBlocks} blocks are left to the group${
        paused === '' ? '' : `, which is paused: ${paused}`
      }, and the pipelines are at ${places.join(', ')} of ${end}`
    }
    throw new Error(`not done after ${DONE_MS} ms: ${why}`)
  }

  async #checkGroup (handled: ReadonlyArray<{ readonly atMs: number, readonly height: number }>): Promise<void> {
    const acknowledged = new Map<number, number>()
    const { stream } = await this.#source.group(FLOW_GROUP.name).info()
    for await (const { data } of (await this.#client.openStream(stream)).stream()) {
      for (const command of decodeGroupBlock(data).commands) {
        for (const height of command.type === 'acked' ? heightsOf(command.runs) : []) {
          acknowledged.set(height, (acknowledged.get(height) ?? 0) + 1)
        }
      }
    }
    const firstMs = new Map<number, number>()
    for (const { height, atMs } of handled) {
      firstMs.set(height, Math.min(firstMs.get(height) ?? Infinity, atMs))
    }

    const before = new Map<string, number>()
    for await (const block of this.#source.stream()) {
      const { height } = block
      const key = Buffer.from(block.record().key!).toString()
      const atMs = firstMs.get(height) ?? Infinity
      const problem = acknowledged.get(height) !== 1
        ? `was acknowledged ${acknowledged.get(height) ?? 0} times`
        : atMs === Infinity
        ? 'was handled by no member'
        : atMs < (before.get(key) ?? 0)
        ? `was handled before the one before it of ${key}`
        : undefined
      if (problem != null) {
        this.#wrong.push(`block ${height} of ${FLOW_SOURCE} ${problem}`)
      }
      before.set(key, atMs)
    }
  }

  async #wait (ms: number): Promise<void> {
    await delay(ms, undefined, { signal: this.#ending.signal }).catch(() => {/* it ends */})
  }
}
