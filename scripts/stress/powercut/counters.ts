/** A stream whose keys are updated and compacted all the time, so that power cuts interrupt every step of that. */
import { setTimeout as delay } from 'node:timers/promises'
import { toText } from '../../../src/chain/index.js'
import type { Client, Stream } from '../../../src/api/surface.js'

const KEYS = 200
const VALUE_BYTES = 1_000
const PAUSE_MS = 100

export class Counters {
  /** compactions that were committed */
  compactions = 0
  readonly #stream: Stream
  /** the last value of each key that was acknowledged, and the last one that was sent */
  readonly #values = new Map<string, { acked: number, sent: number }>()
  readonly #ending = new AbortController()
  readonly #running: Promise<void>

  private constructor (stream: Stream) {
    this.#stream = stream
    this.#running = this.#run()
  }

  static async start (client: Client, replication: number, segmentBytes: number): Promise<Counters> {
    return new Counters(await client.createStream('counters', { compact: true, replication, segmentBytes }))
  }

  async stop (): Promise<void> {
    this.#ending.abort()
    await this.#running
  }

  /** Compacts the stream once more, and describes each key that has lost its value or has several. */
  async wrong (): Promise<string[]> {
    await this.#stream.compact()
    const read = new Map<string, number[]>()
    for await (const block of this.#stream.stream()) {
      const key = toText(block.parts().key!)
      read.set(key, [...read.get(key) ?? [], Number(block.text())])
    }

    return [...this.#values].flatMap(([key, { acked, sent }]) => {
      const [value = 0, ...more] = read.get(key) ?? []
      return value >= acked && value <= sent && more.length === 0
        ? []
        : `the compacted stream has [${
          read.get(key)?.join(', ') ?? ''
        }] for ${key}, whose value ${acked} was acknowledged`
    })
  }

  /** Writes all keys once, and then ever fewer of them, so that old survivors must stay. */
  async #run (): Promise<void> {
    const { signal } = this.#ending
    for (let round = 1; !signal.aborted; round++) {
      await Promise.all(Array.from({ length: Math.max(10, KEYS - 2 * round) }, async (_, index) => {
        const key = `key ${index}`
        const value = { acked: 0, ...this.#values.get(key), sent: round }
        this.#values.set(key, value)
        await this.#stream.append({ key, value: `${round}`.padEnd(VALUE_BYTES) }).then(() => {
          value.acked = round
        }, () => {/* it may or may not have been written */})
      }))
      await this.#stream.compact({ signal }).then(() => this.compactions++, () => {/* the power has failed */})
      await delay(PAUSE_MS)
    }
  }
}
