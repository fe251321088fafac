/**
 * Bounds how many reads of one key search concurrently for a caller with a quota. A search only counts once it is done.
 * So all requests of a burst would otherwise begin within the quota, and the caller's other reads would have to wait
 * for the excess. The turns are per key, so that the requests of one link don't queue in front of those of other links.
 */
import { Turns } from '../../../base/turns.js'
import type { TakenTurn } from '../../../base/turns.js'

/** Each such part of a quota allows one concurrent search, so that a large quota can serve many readers of a key. */
const BYTES_PER_SECOND_PER_SEARCH = 64 * 1024

export class SearchTurns {
  readonly #turns = new Turns<string>()
  #taken = 0

  /**
   * Takes a turn, which can also be ended before it is ready.
   *
   * @param name - names the caller and the key
   * @param bytesPerSecond - the caller's quota
   */
  take (name: string, bytesPerSecond: number): TakenTurn {
    const queues = Math.ceil(bytesPerSecond / BYTES_PER_SECOND_PER_SEARCH)
    this.#taken++
    const { ready, end } = this.#turns.take([`${this.#taken % queues} ${name}`])

    return { ready, end: ready == null ? end : () => void ready.then(end) }
  }
}
