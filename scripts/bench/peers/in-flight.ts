import type { Producer } from '../load/connection.js'

/** the most unacknowledged bytes, which only limits large records */
const BYTES_MAX = 16 * 1024 * 1024

export interface InFlightOptions {
  /** the most unacknowledged records */
  readonly recordsMax: number
  /** Hands a record to the peer's client, which may keep it. */
  readonly send: (record: Buffer) => void
  readonly onAck?: ((count: number) => void) | undefined
}

/** Limits the unacknowledged records of a peer's client, which has no such limit itself. */
export class InFlight implements Producer {
  readonly #options: InFlightOptions
  #count = 0
  #countMax = 0
  #failure: Error | undefined
  #waiting: PromiseWithResolvers<void> & { readonly count: number } | undefined

  constructor (options: InFlightOptions) {
    this.#options = options
  }

  write (record: Buffer): boolean {
    this.#countMax = Math.min(this.#options.recordsMax, BYTES_MAX / record.length)
    this.#count++
    // The loads reuse their buffer.
    this.#options.send(Buffer.from(record))

    return this.#count < this.#countMax
  }

  acknowledge (count: number): void {
    this.#count -= count
    this.#options.onAck?.(count)
    if (this.#waiting != null && this.#count <= this.#waiting.count) {
      this.#waiting.resolve()
    }
  }

  fail (err: Error): void {
    this.#failure ??= err
    this.#waiting?.reject(err)
  }

  async drained (): Promise<void> {
    await this.#untilAtMost(this.#countMax / 2)
  }

  async flush (): Promise<void> {
    await this.#untilAtMost(0)
  }

  async close (): Promise<void> {/* The connection owns the client. */}

  async #untilAtMost (count: number): Promise<void> {
    if (this.#failure != null) {
      throw this.#failure
    }
    if (this.#count > count) {
      this.#waiting = { ...Promise.withResolvers<void>(), count }
      await this.#waiting.promise
    }
  }
}
