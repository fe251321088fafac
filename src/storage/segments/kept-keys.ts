import type { StreamId } from '../../chain/index.js'

/** The place of a key index whose segment has no data on this node. The file may still have to be built. */
export interface KeptKeyFile {
  readonly stream: StreamId
  readonly number: number
  /** without the extension */
  readonly path: string
}

/** Lists the key indexes that outlive their segments, by the part of a segment's hash that their names contain. */
export class KeptKeys {
  readonly #files = new Map<string, KeptKeyFile>()
  readonly #byStream = new Map<StreamId, Map<string, KeptKeyFile>>()

  get streams (): Iterable<StreamId> {
    return this.#byStream.keys()
  }

  get (key: string): KeptKeyFile | undefined {
    return this.#files.get(key)
  }

  add (key: string, file: KeptKeyFile): void {
    const ofStream = this.#byStream.get(file.stream) ?? new Map<string, KeptKeyFile>()
    this.#byStream.set(file.stream, ofStream.set(key, file))
    this.#files.set(key, file)
  }

  delete (key: string): void {
    const file = this.#files.get(key)
    if (file == null) {
      return
    }
    this.#files.delete(key)
    const ofStream = this.#byStream.get(file.stream)!
    ofStream.delete(key)
    if (ofStream.size === 0) {
      this.#byStream.delete(file.stream)
    }
  }

  /** Yields the keys of a stream's files whose segments have the numbers `[from, to)`. */
  *between (stream: StreamId, from: number, to: number): Generator<string, void, undefined> {
    for (const [key, { number }] of this.#byStream.get(stream) ?? []) {
      if (number >= from && number < to) {
        yield key
      }
    }
  }
}
