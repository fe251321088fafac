/**
 * What a node remembers about a key. It is only a guess, because other nodes write too. It is right if the master
 * accepts an append under its condition.
 */
import { stateIn } from './key-state.js'
import { stateOfLatest } from './served-key.js'
import type { ListCondition } from '../write/list-appends.js'
import type { ProducerHeaders } from '../write/write-headers.js'
import type { KeyState } from './key-state.js'
import type { ServedKey } from './served-key.js'

/** A node forgets a key's producers once it knows more than this, and searches for them again. */
const PRODUCERS_MAX = 64
/** A node that has missed more of a key's records than this searches for the producers again. */
const MISSED_RECORDS_MAX = 32

export class KnownKey {
  /** the state in the key's latest record, even if it has expired; undefined if the key is absent or deleted */
  state: KeyState | undefined
  /** the last requests of some producers, by their names. It is undefined for a producer without any */
  readonly producers = new Map<string, ProducerHeaders | undefined>()

  /** the condition that the key still has this state */
  get condition (): ListCondition {
    return this.state == null ? { ifAbsent: true } : { ifHeight: this.state.height }
  }

  /** Applies the state that directly follows the known one. */
  advance (state: KeyState | undefined): void {
    if (state?.created !== this.state?.created) {
      this.producers.clear()
    }
    if (state?.producer != null && this.producers.has(state.producer.name)) {
      this.producers.set(state.producer.name, state.producer)
    }
    this.state = state
  }

  /** Reads the key's present state. @throws {HttpError} if its latest record has none */
  async refresh (key: ServedKey): Promise<void> {
    const from = this.producers.size > 0 ? this.state?.height : undefined
    let blocks = from == null ? [] : (await key.findNewest({ from, limit: MISSED_RECORDS_MAX })).blocks
    if (blocks.length === 0) {
      blocks = (await key.findNewest({ from: 0, limit: 1 })).blocks
    }
    const latest = stateOfLatest(blocks[0])
    if (blocks.at(-1)?.height !== from) {
      this.producers.clear()
    }
    for (const state of blocks.toReversed().map(stateIn).filter(one => one != null)) {
      this.advance(state)
    }
    this.advance(latest)
  }

  /**
   * Searches for the last requests of the producers that aren't known yet.
   *
   * @param keys - by the name of each producer, the key as its own client has opened it, who pays for the search
   */
  async findProducers (keys: ReadonlyMap<string, ServedKey>): Promise<void> {
    const { state, producers } = this
    if (state == null) {
      return
    }
    if (producers.size > PRODUCERS_MAX) {
      producers.clear()
    }
    const unknown = [...keys].filter(([name]) => !producers.has(name))
    const found = await Promise.all(unknown.map(async ([name, key]) => await key.findProducer(name, state)))
    for (const [index, [name]] of unknown.entries()) {
      producers.set(name, found[index])
    }
  }
}
