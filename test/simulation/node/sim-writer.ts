/**
 * A writer with a name that a program starts again and again, after whatever became of the last one: it begins
 * somewhere at or before what was acknowledged, writes what it wrote then in other frames, and goes on.
 */
import { ProducerForgottenError, SequenceGapError } from '../../../src/base/errors.js'
import { randomInteger } from '../../../src/replication/random.js'
import { Violation } from './violation.js'
import type { AckedBatch, Stream } from '../../../src/api/surface.js'
import type { Acknowledged } from './sim-reads.js'
import type { World } from './world.js'

/** a value, and how many bytes its block has */
interface Numbered {
  readonly value: string
  readonly bytes: number
  acknowledged?: Acknowledged
}

export class SimWriter {
  readonly #world: World
  readonly #name: string
  /** by sequence, from 1 */
  #blocks: Numbered[] = []
  #generation = 0
  #isBusy = false

  constructor (world: World, name: string) {
    this.#world = world
    this.#name = name
  }

  /** the current writer, for the history: after a name is given up, another writer uses it */
  get writer (): string {
    return `${this.#name}~${this.#generation}`
  }

  /** False: the one before still runs. */
  async write (stream: Stream, added: readonly Numbered[]): Promise<boolean> {
    if (this.#isBusy) {
      return false
    }

    const { random } = this.#world
    this.#isBusy = true
    this.#blocks.push(...added)
    const known = this.#blocks.findLastIndex(({ acknowledged }) => acknowledged != null) + 1
    const lastSequence = randomInteger(random, Math.max(0, known - 8), known + 1)
    const parts: AckedBatch[] = []
    const writer = stream.writer({
      name: this.writer,
      lastSequence,
      onAck: part => {
        parts.push(part)
      }
    })
    try {
      const flushed: Array<Promise<void>> = []
      for (const { value, bytes } of this.#blocks.slice(lastSequence)) {
        const data = Buffer.alloc(bytes)
        data.write(value)
        writer.write(data)
        if (randomInteger(random, 0, 2) === 0) {
          flushed.push(writer.flush())
        }
      }
      await Promise.all([...flushed, writer.flush()])
      this.#take(lastSequence, parts)
    } catch (err) {
      if (err instanceof SequenceGapError && this.#world.losses.values.size === 0) {
        throw new Violation(
          `${this.writer} began at ${lastSequence} of ${known} that were acknowledged: ${err.message}`
        )
      }
      if (err instanceof SequenceGapError || err instanceof ProducerForgottenError) {
        this.#generation++
        this.#blocks = []
      }
      throw err
    } finally {
      writer.abort()
      this.#isBusy = false
    }

    return true
  }

  /** What was acknowledged before is where it was. */
  #take (lastSequence: number, parts: readonly AckedBatch[]): void {
    const results = parts.flatMap(part => Array.from({ length: part.count }, (_, index) => part.result(index)))
    if (results.length !== this.#blocks.length - lastSequence) {
      throw new Violation(
        `${this.writer} wrote ${this.#blocks.length - lastSequence} blocks, and ${results.length} were acknowledged`
      )
    }
    for (const [index, { token, height, timestamp }] of results.entries()) {
      const block = this.#blocks[lastSequence + index]!
      if (
        block.acknowledged != null && block.acknowledged.token !== token && !this.#world.losses.values.has(block.value)
      ) {
        throw new Violation(`${block.value} was acknowledged at ${block.acknowledged.height}, and then at ${height}`)
      }
      block.acknowledged = { value: block.value, token, height, timestamp }
    }
  }

  /** Where it stands, if that was acknowledged. */
  placeOf (value: string): Acknowledged | undefined {
    return this.#blocks.find(block => block.value === value)?.acknowledged
  }
}
