/**
 * Gossip and DHT without libraries: a record reaches every reachable node, and is judged there as it would be by a
 * real one.
 */
import { random } from '../../../src/replication/random.js'
import { falsifiedTail } from './lies.js'
import type { ContentDirectory, TailCheck, News, RecordHandler } from '../../../src/directory/ports.js'
import type { SimHost } from './sim-network.js'

/** chance that a gossiped record doesn't reach a node */
const GOSSIP_LOSS = Number(process.env.CATENARY_TEST_GOSSIP_LOSS ?? 0.2)

/** Returns the tails that a node announces; a malicious node announces false ones. */
async function asTold (record: Uint8Array, { network, peerId }: SimHost): Promise<Uint8Array> {
  return network.liars.has(peerId) ? await falsifiedTail(record, network.random) : record
}

export class SimNews implements News {
  #handler: RecordHandler | undefined

  constructor (
    readonly host: SimHost,
    readonly others: () => Iterable<SimNews>,
    readonly world: { readonly gossipLoss?: number }
  ) {}

  async publish (told: Uint8Array): Promise<void> {
    const { network, peerId } = this.host
    const { gossipLoss = GOSSIP_LOSS } = this.world
    const record = await asTold(told, this.host)
    for (const other of this.others()) {
      const to = other.host
      if (other !== this && random(network.random) >= gossipLoss && !network.isCut(peerId, to.peerId)) {
        const copy = Uint8Array.from(record)
        to.process.plan(network.lag(peerId, to.peerId), () => {
          Promise.resolve(other.#handler?.(copy, peerId)).catch((err: unknown) => {
            throw err
          })
        })
      }
    }
  }

  onRecord (handler: RecordHandler): void {
    this.#handler = handler
  }
}

export class SimContent implements ContentDirectory {
  readonly #records = new Map<string, Uint8Array>()
  readonly #provided = new Set<string>()
  #check: TailCheck | undefined

  constructor (readonly host: SimHost, readonly others: () => Iterable<SimContent>) {}

  checkBy (judge: TailCheck): void {
    this.#check = judge
  }

  async putTail (told: Uint8Array, signal: AbortSignal): Promise<number> {
    const record = await asTold(told, this.host)
    const reached = await this.#reached(signal)
    const taken = await Promise.all(reached.map(async other => await other.#take(Uint8Array.from(record))))

    return taken.filter(Boolean).length
  }

  async getTail (stream: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    let best: { readonly record: Uint8Array, readonly number: number, readonly epoch: number } | undefined
    for (const other of await this.#reached(signal)) {
      const record = other.#records.get(stream)
      const tail = record == null ? undefined : (await this.#check?.(record))?.tail
      if (
        record != null && tail != null &&
        (best == null || tail.number > best.number || (tail.number === best.number && tail.epoch > best.epoch))
      ) {
        best = { record, number: tail.number, epoch: tail.epoch }
      }
    }

    return best?.record
  }

  async provide (segment: string): Promise<void> {
    this.#provided.add(segment)
  }

  async withdraw (segment: string): Promise<void> {
    this.#provided.delete(segment)
  }

  async prune (isPurged: (stream: string) => boolean): Promise<void> {
    ;[...this.#records.keys()].filter(isPurged).forEach(stream => this.#records.delete(stream))
  }

  async isProvided (segment: string): Promise<boolean> {
    return this.#provided.has(segment)
  }

  async findProviders (segment: string, signal: AbortSignal): Promise<Array<{ peerId: string, addresses: string[] }>> {
    const reached = await this.#reached(signal)

    return reached.filter(other => other.#provided.has(segment)).map(other => ({
      peerId: other.host.peerId,
      addresses: []
    }))
  }

  async #take (record: Uint8Array): Promise<boolean> {
    const judgement = await this.#check?.(record)
    if (judgement?.standing !== 'good' || judgement.tail == null) {
      return false
    }
    this.#records.set(judgement.tail.stream, record)

    return true
  }

  /** Those that answer now, one round trip later. */
  async #reached (signal: AbortSignal): Promise<SimContent[]> {
    const { network, peerId, process } = this.host
    await process.delay(2 * network.lag(peerId, peerId), signal)
    signal.throwIfAborted()

    return [...this.others()].filter(({ host }) =>
      host.process.alive && !host.process.isStopped && !network.isCut(peerId, host.peerId) &&
      !network.isCut(host.peerId, peerId)
    )
  }
}
