/**
 * A stream of secrets, some of which are erased while things go wrong, and some requests are taken back. A node that
 * states that data is gone no longer has it on its disk. In the end all nodes state so, and all other data still
 * exists.
 */
import { Client } from '../../../src/api/surface.js'
import { CatenaryError, ErasureDueError, StreamNotFoundError } from '../../../src/base/errors.js'
import { wireConnector } from '../../../src/client/wire-connector.js'
import { isIn } from '../../../src/chain/heights.js'
import { CATALOG_NAME } from '../../../src/chain/index.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { judgeOptions } from './blame.js'
import { peerIdOf, signerOf, verify } from './keys.js'
import { SimHost } from './sim-network.js'
import { SimProcess } from './sim-process.js'
import { must } from './violation.js'
import { leftInCluster } from '../../cluster/erasure-reports.js'
import type { Stream } from '../../../src/api/surface.js'
import type { ClusterFile } from '../../../src/node/start/cluster-file.js'
import type { Harm } from './harm.js'
import type { World } from './world.js'

const PAUSE_MS = 30
const SECRET_BYTES = 3_000
/** pause between two reads from a node that is starting, and how long they go on, in ms */
const PROBE_PAUSE_MS = 1
const PROBE_MS = 300
const NAME = 'secrets'

export class SimErasures {
  readonly #world: World
  readonly #harm: Harm
  readonly #process: SimProcess
  readonly #client: Client
  /** what was acknowledged, by height */
  readonly #secrets = new Map<number, string>()
  /** heights of requests that succeeded */
  readonly #erased = new Set<number>()
  readonly #canceled = new Set<number>()
  #isStopping = false
  #work: Promise<void> = Promise.resolve()

  constructor (world: World, harm: Harm) {
    this.#world = world
    this.#harm = harm
    this.#process = new SimProcess('eraser', world.timeline, world.random, { offsetMicros: 0 })
    const peerId = peerIdOf(400)
    const host = new SimHost(world.network, peerId, this.#process)
    world.network.attach(host)
    this.#client = new Client(wireConnector(signerOf(peerId), host, verify, async () => {}), {
      ...judgeOptions(world),
      peers: world.machines.map(({ peerId }) => ({ peerId, addresses: [] })),
      requestTimeoutMs: 500,
      deadlineMs: 5_000,
      clock: this.#process
    })
  }

  start (): void {
    this.#work = this.#run().catch((err: unknown) => {
      this.#world.fail(err)
    })
  }

  end (): void {
    this.#process.kill()
  }

  /** Stops requesting erasures, and checks their results. No more faults may happen. */
  async finish (cluster: ClusterFile): Promise<void> {
    this.#isStopping = true
    await this.#work
    const stream = await this.#open()
    await this.#untilGone(stream)
    await this.#eraseWhileAway(stream, cluster)
    await this.#untilGone(stream)

    const found = new Set(
      await this.#insist(async () => {
        const texts: string[] = []
        for await (const { data } of stream.stream()) {
          texts.push(textOf(data))
        }
        return texts
      })
    )
    for (const [height, secret] of this.#secrets) {
      const isErased = this.#erased.has(height)
      must(
        found.has(secret) !== isErased,
        () => `${secret} ${isErased ? 'was erased, and is there' : 'is gone, but no erasure covers it'}`
      )
    }
    this.#world.coverage.count('blocks erased', this.#erased.size)
    this.end()
  }

  /** Waits until all nodes state that the data is gone, and checks each statement against the disk. */
  async #untilGone (stream: Stream): Promise<void> {
    let isGone = false
    while (!isGone) {
      const report = await this.#insist(async () => await stream.erasures.report())
      const listed = await this.#insist(async () => await stream.erasures.list())
      const due = listed.filter(erasure => erasure.due != null)
      const lacking = [...this.#erased].find(height => !due.some(({ ranges }) => isIn(ranges, height)))
      must(lacking == null, () => `the erasure of ${this.#secrets.get(lacking!)} was accepted, and isn't due`)
      for (const { peerId, asOf, places } of report.statements) {
        const own = places.filter(({ isOwn }) => isOwn)
        if (own.length === 0) {
          this.#checkDisk(peerId, due.filter(erasure => erasure.due! < asOf).flatMap(({ ranges }) => ranges))
        }
        // as the runbook asks of an operator: a file without a valid header may belong to any stream
        for (const [, path] of own.map(({ detail }) => detail).join(' ').matchAll(/ (quarantined\/\S+)/g)) {
          this.#world.machines.find(machine => machine.peerId === peerId)!.disk.files.delete(path!)
        }
      }
      isGone = leftInCluster(report).length === 0
      await this.#process.delay(PAUSE_MS * 10)
    }
  }

  /** Erases the oldest secret while a node is away, which must not serve it when it returns. */
  async #eraseWhileAway (stream: Stream, cluster: ClusterFile): Promise<void> {
    const { machines, random: generator } = this.#world
    const [height] = this.#untouched
    // the others have to be a majority of every segment's shards
    if (height == null || machines.length < 3) {
      return
    }
    const machine = machines[randomInteger(generator, 0, machines.length)]!
    // The shards of a data directory that was lost just before the faults ended may not have been replaced yet.
    while (!await this.#harm.mayStop(machine, [NAME, CATALOG_NAME])) {
      await this.#process.delay(PAUSE_MS * 10)
    }
    machine.die(true)
    await this.#insist(async () => await stream.erase([height], { delayMs: 0 }))
    this.#erased.add(height)
    machine.start(cluster)

    for (let isHidden = false, endMs = this.#process.nowMs() + PROBE_MS; !isHidden && this.#process.nowMs() < endMs;) {
      try {
        for await (const batch of stream.frames({ from: height, until: height + 1, node: machine.peerId })) {
          isHidden = batch.node === machine.peerId
          must(
            !isHidden || [...batch.records()].length === 0,
            () => `${machine.name} serves ${this.#secrets.get(height)}, which was erased while it was away`
          )
        }
      } catch (err) {
        ignored(err)
      }
      await this.#process.delay(PROBE_PAUSE_MS)
    }
  }

  /** heights of the secrets that no request names */
  get #untouched (): number[] {
    return [...this.#secrets.keys()].filter(height => !this.#erased.has(height) && !this.#canceled.has(height))
  }

  #checkDisk (peerId: string, ranges: ReadonlyArray<{ readonly from: number, readonly to: number }>): void {
    const machine = this.#world.machines.find(machine => machine.peerId === peerId)!
    for (const [height, secret] of this.#secrets) {
      if (isIn(ranges, height)) {
        for (const [path, { memory, size }] of machine.disk.files) {
          must(
            !memory.subarray(0, size).includes(secret),
            () => `${machine.name} states that ${secret} is gone, and has it in ${path}`
          )
        }
      }
    }
  }

  async #run (): Promise<void> {
    const stream = await this.#open()
    for (let number = 0; !this.#isStopping; number++) {
      const secret = `secret-${number};`
      await stream.append(Buffer.from(secret.padEnd(SECRET_BYTES, '.'))).then(({ height }) => {
        this.#secrets.set(height, secret)
      }).catch(ignored)
      if (random(this.#world.random) < 0.2) {
        await this.#erase(stream)
      }
      await this.#process.delay(PAUSE_MS * random(this.#world.random))
    }
  }

  async #erase (stream: Stream): Promise<void> {
    const heights = this.#untouched
    const height = heights[randomInteger(this.#world.random, 0, heights.length)]
    if (height == null) {
      return
    }
    if (random(this.#world.random) < 0.3) {
      this.#canceled.add(height)
      const erasure = (await this.#insist(async () => await stream.erase([height])))[0]!
      await this.#insist(async () => {
        const listed = await stream.erasures.list()
        if (listed.find(({ height }) => height === erasure.height)?.canceled == null) {
          await stream.erasures.cancel(erasure.height)
        }
      })
    } else {
      await this.#insist(async () => await stream.erase([height], { delayMs: 0 }))
      this.#erased.add(height)
    }
  }

  async #open (): Promise<Stream> {
    return await this.#insist(async () =>
      await this.#client.openStream(NAME).catch(async (err: unknown) => {
        if (err instanceof StreamNotFoundError) {
          return await this.#client.createStream(NAME, { content: 'bytes', segmentBytes: 64 * 1024 })
        }
        throw err
      })
    )
  }

  async #insist<T> (ask: () => Promise<T>): Promise<T> {
    while (true) {
      try {
        return await ask()
      } catch (err) {
        this.#world.trace?.(`eraser: ${String(err)}`)
        ignored(err)
      }
      await this.#process.delay(PAUSE_MS)
    }
  }
}

function textOf (data: Uint8Array): string {
  const text = Buffer.from(data).toString('latin1')

  return text.slice(0, text.indexOf(';') + 1)
}

function ignored (err: unknown): void {
  if (!(err instanceof CatenaryError) || err instanceof ErasureDueError || err.name === 'InvariantError') {
    throw err
  }
}
