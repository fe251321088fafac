import { lruCache } from '../../../base/lru-cache.js'
import { isTombstone, parseFrame } from '../../../chain/index.js'
import { expiryOf, stateIn } from './key-state.js'
import type { Height } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { Link } from '../../logins/signed-link.js'
import type { ServedKey } from './served-key.js'

/** how long after a link's signature its key may be created, in ms. It also allows for a signer's slow clock */
const CREATION_MS_MAX = 60_000
const REMEMBERED_MAX = 16_384

/** When a key has begun, in ms since 1970. */
interface Beginning {
  /** the time of its oldest remaining record, so it wasn't created later */
  readonly createdMs: number
  /** when the previous key of the same name has ended. It is searched for once a link needs it */
  previousEndedMs?: number
}

/**
 * Keeps a link from opening a later key of the same name. A link is for the key that has existed when it was signed, or
 * else for the next one, if that is created within a minute. Only in that minute does the answer depend on the records
 * of an earlier key, which an erasure or a trim may have removed.
 */
export class LinkScope {
  /** by the partition, the first height and the name of a key. Any writer can claim any first height */
  readonly #beginnings = lruCache<string, Beginning>(REMEMBERED_MAX)
  /** when the last trimmed segment was sealed, by the partition and its first kept height */
  readonly #trimmedMs = lruCache<string, number>(REMEMBERED_MAX)

  /** Returns true if a link is for the key that was created at a height. */
  async covers ({ signedMs }: Link, key: ServedKey, created: Height, signal: AbortSignal): Promise<boolean> {
    const name = `${key.partition.id} ${created} ${key.selection.selector[0]![0]!.digest}`
    const beginning = this.#beginnings.get(name) ?? await beginningOf(key, created, signal)
    if (beginning == null) {
      return false
    }
    this.#beginnings.set(name, beginning)
    if (beginning.createdMs <= signedMs) {
      return true
    }
    if (beginning.createdMs > signedMs + CREATION_MS_MAX) {
      return false
    }
    beginning.previousEndedMs ??= await this.#endOfPrevious(key, created, signal)

    return Math.floor(beginning.previousEndedMs) <= signedMs
  }

  /** Returns when the key before a height was deleted, erased or expired, in ms since 1970; 0 if there was none. */
  async #endOfPrevious (key: ServedKey, created: Height, signal: AbortSignal): Promise<number> {
    const { blocks: [last], horizon } = await key.findNewest({ from: 0, to: created, limit: 1 }, signal)
    if (last != null) {
      return endBy(last)
    }
    if (horizon === 0) {
      return 0
    }
    // Any of the trimmed records may have been a tombstone of this key.
    const name = `${key.partition.id} ${horizon}`
    const trimmedMs = this.#trimmedMs.get(name) ?? await endOfTrimmed(key.partition, signal)
    this.#trimmedMs.set(name, trimmedMs)

    return trimmedMs
  }
}

/** Returns undefined if the key's records have just been removed. */
async function beginningOf (key: ServedKey, created: Height, signal: AbortSignal): Promise<Beginning | undefined> {
  const oldest = await key.findOldest(created, signal)

  return oldest && { createdMs: oldest.timestamp / 1000 }
}

/** Returns when the key with this last record has ended, in ms since 1970. */
function endBy (last: StreamRecord): number {
  const state = isTombstone(last.data) ? undefined : stateIn(last)
  const expiryMs = state == null ? Infinity : expiryOf(state)

  return expiryMs === Infinity ? last.timestamp / 1000 : expiryMs
}

/** Returns when the last trimmed segment was sealed, in ms since 1970. */
async function endOfTrimmed (partition: Partition, signal: AbortSignal): Promise<number> {
  const { number } = (await partition.provenDescriptor(signal)).firstKept!
  const [seal] = await partition.seals(number - 1, number, signal)

  return parseFrame(seal!.frameBytes).timestamp / 1000
}
