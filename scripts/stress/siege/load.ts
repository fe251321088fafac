import type { Stream } from '../../../src/api/surface.js'

/** One writer, one append after the other, and one reader that follows. */
export class Load {
  readonly #stop = new AbortController()
  readonly #done: Promise<string[]>
  #times: number[] = []
  #written = 0
  #read = 0

  constructor (stream: Stream) {
    this.#done = Promise.all([this.#write(stream), this.#follow(stream)]).then(found => found.flat())
  }

  /** How long each append took meanwhile, in ms. */
  async during (work: () => Promise<void>): Promise<number[]> {
    this.#times = []
    await work()

    return this.#times
  }

  /** What went wrong. */
  async stop (): Promise<string[]> {
    this.#stop.abort()

    return await this.#done
  }

  async #write (stream: Stream): Promise<string[]> {
    while (!this.#stop.signal.aborted) {
      const startedMs = performance.now()
      try {
        await stream.append(`line ${this.#written}`)
      } catch (err) {
        return [`the writer failed: ${(err as Error).message}`]
      }
      this.#written++
      this.#times.push(performance.now() - startedMs)
    }

    return []
  }

  async #follow (stream: Stream): Promise<string[]> {
    try {
      for await (const { data } of stream.stream({ from: 0, follow: true, signal: this.#stop.signal })) {
        if (Buffer.from(data).toString() !== `line ${this.#read}`) {
          return [`the reader got ${Buffer.from(data).toString()} instead of line ${this.#read}`]
        }
        this.#read++
      }
    } catch (err) {
      return this.#stop.signal.aborted ? [] : [`the reader failed: ${(err as Error).message}`]
    }

    return []
  }
}
