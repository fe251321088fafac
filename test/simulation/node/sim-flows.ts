/**
 * A pipeline and a group over one stream, each run by processes that die and are followed by others. In the end the
 * target has what the map makes of each block, once and in order, and the group has taken each block for done once.
 */
import { Client } from '../../../src/api/surface.js'
import { CatenaryError } from '../../../src/base/errors.js'
import { wireConnector } from '../../../src/client/wire-connector.js'
import { decodeGroupBlock } from '../../../src/features/groups/rules/codec.js'
import { heightsOf } from '../../../src/chain/heights.js'
import { random } from '../../../src/replication/random.js'
import { judgeOptions } from './blame.js'
import { peerIdOf, signerOf, verify } from './keys.js'
import { oneOf } from './machine.js'
import { valueOf } from './losses.js'
import { SimHost } from './sim-network.js'
import { SimProcess } from './sim-process.js'
import { must } from './violation.js'
import type { GroupOptions, Stream, StreamRecord } from '../../../src/api/surface.js'
import type { World } from './world.js'

const RUNNERS = 2
const GROUP = { from: 'start', sessionTimeoutMs: 2_000 } as const
/** how many groups hand out all blocks one after the other */
const STRICT_PART = 0.5
/** longest life of a runner, while there are faults */
const LIFE_MS = 1_500
const PAUSE_MS = 100
/** how often one stands still instead, and for how long at most: longer than a lease, too */
const STALLED_PART = 0.4
const STALL_MS_MAX = 3_000
/** a runner's work ends after this time at most, while there are faults, and begins again */
const WORK_MS_MAX = 2_000
/** how long runners wait for an answer: some for longer than a lease */
const PATIENCE_MS = [500, 3_000]

/** What the pipeline makes of a block: nothing of every fourth or so. */
function mapped (value: string): string | undefined {
  return value.endsWith('3') || value.endsWith('7') ? undefined : `made of ${value}`
}

export class SimFlows {
  readonly #world: World
  readonly #source: string
  readonly #target: string
  readonly #running = new Set<SimProcess>()
  readonly #group: GroupOptions
  /** blocks that a member began with, in the order in which they were first begun */
  readonly #begun = new Set<number>()
  #isStopping = false
  /** runners no longer die */
  #isCalm = false
  #runs = 0

  constructor (world: World, source: string) {
    this.#world = world
    this.#source = source
    this.#target = `${source}-made`
    this.#group = { ...GROUP, order: random(world.random) < STRICT_PART ? 'strict' : 'any' }
  }

  start (): void {
    for (let index = 0; index < RUNNERS; index++) {
      this.#live()
    }
  }

  /** Stops killing runners. Resolves when all is done that `source` has. */
  async finish (source: Stream): Promise<void> {
    this.#isCalm = true
    const { client, process } = this.#runner('looking')
    const end = await this.#insist(process, async () => (await source.tail()).end)
    const target = await this.#insist(process, async () => await client.openStream(this.#target))
    const group = (await this.#insist(process, async () => await client.openStream(this.#source))).group(
      'counted',
      this.#group
    )
    await this.#insist(process, async () => await this.#isDone(target, end))
    await this.#insist(process, async () => (await group.info()).lagRecords === 0)
    this.#isStopping = true

    const values = await valuesIn(source)
    const expected = values.flatMap(({ value }) => mapped(value) ?? [])
    const made = (await valuesIn(target)).map(({ whole }) => whole)
    const index = expected.findIndex((value, at) => made[at] !== value)
    must(
      index === -1 && made.length === expected.length,
      () =>
        `the pipeline has made ${made.length} blocks of ${expected.length}, and the first that is wrong is ${index}: ${
          made[index]
        }, not ${expected[index]}`
    )

    const { stream } = await group.info()
    const acknowledged = new Map<number, number>()
    for await (const { data } of (await client.openStream(stream)).stream()) {
      for (const command of decodeGroupBlock(data).commands) {
        for (const height of command.type === 'acked' ? heightsOf(command.runs) : []) {
          acknowledged.set(height, (acknowledged.get(height) ?? 0) + 1)
        }
      }
    }
    const wrong = values.find(({ height }) => acknowledged.get(height) !== 1)
    must(
      wrong == null,
      () => `the group has taken block ${wrong?.height} for done ${acknowledged.get(wrong!.height) ?? 0} times`
    )
    const begun = this.#group.order === 'strict' ? [...this.#begun] : []
    const early = begun.findIndex((height, index) => height < begun[index - 1]!)
    must(early === -1, () => `block ${begun[early - 1]} was begun before block ${begun[early]}, and all have an order`)
    this.#world.coverage.count('blocks piped', made.length)
    this.#world.coverage.count('blocks consumed', values.length)
    this.end()
  }

  end (): void {
    this.#isStopping = true
    this.#running.forEach(process => {
      process.kill()
    })
  }

  async #isDone (target: Stream, end: number): Promise<boolean> {
    const names = await target.pipelines()
    // one that died before its first note has none
    const infos = await Promise.allSettled(names.map(async name => await target.pipeline(name).info()))

    return infos.some(info => info.status === 'fulfilled' && Number(info.value.upTo) >= end)
  }

  /** One runner after the other, each with a key of its own. */
  #live (): void {
    if (this.#isStopping) {
      return
    }
    const { client, process } = this.#runner(`runner ${this.#runs}`)
    const { random: generator, broken } = this.#world
    const name = broken.has('new-name') ? `made-${this.#runs}` : 'made'
    const work = async (what: string, run: (signal?: AbortSignal) => Promise<void>): Promise<void> => {
      while (process.alive) {
        await run(this.#isCalm ? undefined : process.timeout(random(generator) * WORK_MS_MAX)).catch((err: unknown) => {
          this.#world.trace?.(`${process.name}, ${what}: ${String(err)}`)
          if (
            !(err instanceof CatenaryError) ||
            ['InvariantError', 'InternalError', 'BrokenChainError', 'PipelineStoppedError'].includes(err.name)
          ) {
            this.#world.fail(err)
          }
        })
        await process.delay(PAUSE_MS)
      }
    }
    const map = ({ data }: StreamRecord): string | undefined => mapped(valueOf(data))
    work('pipe', async signal => {
      const source = await client.openStream(this.#source)
      const target = await client.openStream(this.#target).catch(async () =>
        await client.createStream(this.#target, { content: 'bytes', segmentBytes: 64 * 1024 })
      )
      await source.pipe(target, { name, map, signal })
    }).catch((err: unknown) => {
      this.#world.fail(err)
    })
    work('consume', async signal => {
      await (await client.openStream(this.#source)).group('counted', this.#group).consume(
        async ({ record: { height } }) => {
          this.#begun.add(height)
          await process.delay(random(generator) * 5)
        },
        { concurrency: 8, signal }
      )
    }).catch((err: unknown) => {
      this.#world.fail(err)
    })

    this.#trouble(process)
  }

  /** A runner dies after a while, and another one follows, or it stands still for a while. */
  #trouble (process: SimProcess): void {
    const { random: generator, timeline, coverage } = this.#world
    timeline.plan(random(generator) * LIFE_MS, () => {
      if (this.#isCalm || this.#isStopping) {
        return
      }
      if (random(generator) < STALLED_PART) {
        coverage.count('runners stalled')
        process.stop()
        timeline.plan(random(generator) * STALL_MS_MAX, () => {
          process.goOn()
          this.#trouble(process)
        })
        return
      }
      coverage.count('runners killed')
      process.kill()
      this.#running.delete(process)
      timeline.plan(random(generator) * PAUSE_MS, () => {
        this.#live()
      })
    })
  }

  #runner (name: string): { readonly client: Client, readonly process: SimProcess } {
    const { network, timeline, random, machines } = this.#world
    const process = new SimProcess(name, timeline, random, { offsetMicros: 0 })
    const peerId = peerIdOf(200 + this.#runs++)
    const host = new SimHost(network, peerId, process)
    network.attach(host)
    this.#running.add(process)
    const client = new Client(wireConnector(signerOf(peerId), host, verify, async () => {}), {
      ...judgeOptions(this.#world),
      peers: machines.map(({ peerId }) => ({ peerId, addresses: [] })),
      requestTimeoutMs: oneOf(this.#world, PATIENCE_MS)!,
      deadlineMs: 5_000,
      clock: process
    })

    return { client, process }
  }

  async #insist<T> (process: SimProcess, ask: () => Promise<T>): Promise<Exclude<T, false>> {
    while (true) {
      const answer = await ask().catch((err: unknown) => {
        this.#world.trace?.(`${process.name}: ${String(err)}`)
        return false as const
      })
      if (answer !== false) {
        return answer as Exclude<T, false>
      }
      await process.delay(PAUSE_MS)
    }
  }
}

async function valuesIn (
  stream: Stream
): Promise<Array<{ readonly value: string, readonly whole: string, readonly height: number }>> {
  const values = []
  for await (const { data, height } of stream.stream()) {
    values.push({ value: valueOf(data), whole: Buffer.from(data).toString(), height })
  }

  return values
}
