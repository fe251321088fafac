import type { AckedBatch } from '../../api/surface.js'
import type { Output } from './terminal.js'

/** maximum number of tokens waiting to be printed; beyond it, reading pauses */
const WAITING_MAX = 10_000

/** Counts acknowledged blocks, and prints their tokens in order. */
export class ProgressCounter {
  blocks = 0
  /** heights of the first and the last block */
  first: number | undefined
  last: number | undefined
  readonly #output: Output
  readonly #withTokens: boolean
  readonly #onCount: (count: number) => void
  #lastAcked: AckedBatch | undefined
  /** lines of blocks that were acknowledged before earlier ones, by sequence */
  readonly #early = new Map<number, string>()
  #nextSequence = 1
  #waiting = 0
  #printed: Promise<void> = Promise.resolve()

  constructor (output: Output, withTokens: boolean, onCount: (count: number) => void) {
    this.#output = output
    this.#withTokens = withTokens
    this.#onCount = onCount
  }

  /** token of the last block */
  get lastToken (): string | undefined {
    return this.#lastAcked?.token(this.#lastAcked.count - 1)
  }

  add (acked: AckedBatch): void {
    this.blocks += acked.count
    this.first ??= acked.height
    this.last = acked.height + acked.count - 1
    this.#lastAcked = acked
    this.#onCount(this.blocks)
    if (this.#withTokens) {
      this.#print(acked.count, () => Array.from({ length: acked.count }, (_, index) => this.#lineOf(acked, index)))
    }
  }

  /**
   * Counts a frame of a stream with partitions. Only the blocks before the first unacknowledged one count, so tokens
   * are printed in the order of the input.
   *
   * @param inOrder - the number of those blocks
   */
  addOfPartition (acked: AckedBatch, partition: number, inOrder: number): void {
    if (this.#withTokens) {
      acked.sequences().forEach((sequence, index) => {
        this.#early.set(sequence, this.#lineOf(acked, index, partition))
      })
      const lines: string[] = []
      for (; this.#early.has(this.#nextSequence); this.#early.delete(this.#nextSequence++)) {
        lines.push(this.#early.get(this.#nextSequence)!)
      }
      if (lines.length > 0) {
        this.#print(lines.length, () => lines)
      }
    }
    this.blocks = inOrder
    this.#onCount(this.blocks)
  }

  /** Waits while the reader of the tokens is far behind. */
  async room (): Promise<void> {
    if (this.#waiting > WAITING_MAX) {
      await this.#printed
    }
  }

  async flushed (): Promise<void> {
    await this.#printed
  }

  #print (count: number, lines: () => readonly string[]): void {
    this.#waiting += count
    this.#printed = this.#printed.then(async () => {
      await this.#output.write(`${lines().join('\n')}\n`)
      this.#waiting -= count
    })
    // reported by `room` and `flushed`
    this.#printed.catch(() => {})
  }

  #lineOf (acked: AckedBatch, index: number, partition?: number): string {
    const { token, height, timestamp, provisional } = acked.result(index)

    return this.#output.isJson ? JSON.stringify({ token, partition, height, timestamp, provisional }) : token
  }
}
