/** Memory that codecs and packs reuse in this thread, because its size would make allocating it slow. */
import { dropSlab } from '../../base/protobuf-writer.js'
import { nativeCodecs } from '../platform/native.js'

const all: WorkingMemory[] = []

/** Only create it once, in a module. */
export class WorkingMemory {
  #bytes = new Uint8Array(0)

  constructor () {
    all.push(this)
  }

  /** Returns memory that is valid until the next call. */
  take (length: number): Uint8Array {
    if (this.#bytes.length < length) {
      this.wipe()
      this.#bytes = new Uint8Array(length)
    }

    return this.#bytes.subarray(0, length)
  }

  wipe (): void {
    this.#bytes.fill(0)
    this.#bytes = new Uint8Array(0)
  }
}

/**
 * Overwrites all working memory. It still has records and salts of earlier calls, which an erasure must destroy too.
 */
export function wipeWorkingMemory (): void {
  all.forEach(memory => memory.wipe())
  nativeCodecs?.wipe()
  dropSlab()
}
