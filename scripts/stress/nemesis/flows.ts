/**
 * A group of twenty members and three pipelines over one stream, in processes that are killed and stalled independently
 * while faults are injected into nodes. Afterwards each block must have been acknowledged once and handled at least
 * once, in the order of its key, and each target must be what the pipeline's map makes of the source.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeGroupBlock } from '../../../src/features/groups/rules/codec.js'
import { heightsOf } from '../../../src/chain/heights.js'
import { FLOW_GROUP, FLOW_PIPELINES, FLOW_SOURCE, mapOf } from './flow-options.js'
import { runnerCommand, Runners } from './runners.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { FlowOptions } from './flow-options.js'
import type { Workload, WorkloadOptions } from './runners.js'

const KEYS = 50
const SEGMENT_BYTES = 256 * 1024
const WRITE_EVERY_MS = 10

export async function startFlows (
  client: Client,
  { cluster, peers, folder, seed }: WorkloadOptions
): Promise<Workload> {
  const source = await client.createStream(FLOW_SOURCE, { content: 'records', segmentBytes: SEGMENT_BYTES })
  for (const name of FLOW_PIPELINES) {
    await client.createStream(name, { content: 'bytes', segmentBytes: SEGMENT_BYTES })
  }
  const file = join(folder, 'handled.log')
  await writeFile(file, '')
  const runners = new Runners({
    folder,
    seed,
    commandOf: index =>
      runnerCommand('flow-runner.js', { cluster, peers, file, pipeline: FLOW_PIPELINES[index] } satisfies FlowOptions),
    source,
    recordOf: n => ({ key: `key ${n % KEYS}`, value: `${n}` }),
    writeEveryMs: WRITE_EVERY_MS
  })
  await runners.start()

  return new Flows(client, source, runners, file)
}

class Flows implements Workload {
  readonly #client: Client
  readonly #source: Stream
  readonly #runners: Runners
  readonly #file: string
  readonly #wrong: string[] = []

  constructor (client: Client, source: Stream, runners: Runners, file: string) {
    this.#client = client
    this.#source = source
    this.#runners = runners
    this.#file = file
  }

  async finish (): ReturnType<Workload['finish']> {
    await this.#runners.finish(async () => await this.#whatIsLeft())
    const notes = (await readFile(this.#file, 'utf8')).split('\n').filter(line => line !== '').map(line =>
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
    const silenceMs = times.reduce((longest, atMs, index) => Math.max(longest, atMs - (times[index - 1] ?? atMs)), 0)

    return {
      summary: `${handled.length} blocks were handled by members of a group; ${this.#runners.summary}; ` +
        `the longest silence of all members took ${silenceMs} ms`,
      wrong: [...this.#runners.wrong, ...this.#wrong]
    }
  }

  get wrong (): readonly string[] {
    return this.#runners.wrong
  }

  kill (): void {
    this.#runners.kill()
  }

  async #whatIsLeft (): Promise<string | undefined> {
    const { end } = await this.#source.tail()
    const { lagRecords, paused } = await this.#source.group(FLOW_GROUP.name).info()
    const places = await Promise.all(
      FLOW_PIPELINES.map(async name => (await (await this.#client.openStream(name)).pipeline(name).info()).upTo)
    )
    if (lagRecords === 0 && places.every(upTo => Number(upTo) >= end)) {
      return undefined
    }
    const pause = paused === '' ? '' : `, which is paused: ${paused}`

    return `${lagRecords} blocks are left to the group${pause}, and the pipelines are at ${places.join(', ')} of ${end}`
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
      const key = Buffer.from(block.parts().key!).toString()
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
}
