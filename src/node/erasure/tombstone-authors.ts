/** Decides whose tombstones of erasures a reader with the option `authors` accepts, besides those of its authors. */
import { NotAllowedError } from '../../base/errors.js'
import { mayEraseCopies } from './copy-erasers.js'
import type { Access } from '../../access/access.js'
import type { Height, StreamId, Timestamp } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'

const NEVER = 0
const ALWAYS = Number.MAX_SAFE_INTEGER
/** A tombstone is written before its request, but the two get their times from different nodes. */
const CLOCK_DIFFERENCE_MICROS = 60_000_000

export interface TombstoneAuthorsOptions {
  readonly access: Pick<Access, 'check'>
  readonly catalog: CatalogActor
}

/** What matters of a partition's due erasures. It is kept, because they have to be read from the disk. */
interface Requesters {
  /** the number of erasures that were read */
  count: number
  /** the time of each key's last request */
  readonly lastAt: Map<string, Timestamp>
  /** the requests with which nodes have erased copies, in their order */
  readonly ofNodes: Array<{ readonly height: Height, readonly requestedAt: Timestamp }>
}

export class TombstoneAuthors {
  readonly #options: TombstoneAuthorsOptions
  readonly #requesters = new Map<StreamId, Requesters>()

  constructor (options: TombstoneAuthorsOptions) {
    this.#options = options
  }

  /**
   * Returns the time up to which a peer's tombstones count in a partition. If the peer may no longer erase, its last
   * request decides. The end of a grant would otherwise make all keys unreadable that the peer has erased.
   */
  async mayEraseUntil (stream: StreamId, peer: string): Promise<Timestamp> {
    if (await this.#hasPermission(stream, peer) || mayEraseCopies(this.#options.catalog, stream, peer)) {
      return ALWAYS
    }
    const { lastAt, ofNodes } = this.#requestersOf(stream)
    const recent = this.#options.catalog.erasuresOf(stream).findLast(({ by }) => by === peer)
    const last = Math.max(recent?.requestedAt ?? NEVER, lastAt.get(peer) ?? NEVER, this.#lastForNode(ofNodes, peer))

    return last === NEVER ? NEVER : last + CLOCK_DIFFERENCE_MICROS
  }

  async #hasPermission (stream: StreamId, peer: string): Promise<boolean> {
    try {
      await this.#options.access.check(peer, 'erase', { stream })
      return true
    } catch (err) {
      if (err instanceof NotAllowedError) {
        return false
      }
      throw err
    }
  }

  /**
   * Returns the time of the last request that may belong to a node's tombstone. Any node's request counts, because
   * another node erases the copy if the tombstone's author fails. For a removed node, that is at most the next request.
   */
  #lastForNode (ofNodes: Requesters['ofNodes'], peer: string): Timestamp {
    if (!this.#isOrWasNode(peer)) {
      return NEVER
    }
    const removedAt = this.#options.catalog.removedAt(peer) ?? Infinity
    const request = ofNodes.find(({ height }) => height > removedAt) ?? ofNodes.at(-1)

    return request?.requestedAt ?? NEVER
  }

  #isOrWasNode (peer: string): boolean {
    const { catalog } = this.#options

    return catalog.member(peer) != null || catalog.removedAt(peer) != null
  }

  #requestersOf (stream: StreamId): Requesters {
    const { catalog } = this.#options
    const count = catalog.erasedSummaryOf(stream)?.count ?? 0
    const known: Requesters = this.#requesters.get(stream) ?? { count: 0, lastAt: new Map(), ofNodes: [] }
    for (; known.count < count; known.count++) {
      const { by, height, requestedAt } = catalog.dueErasures.request(stream, known.count)
      known.lastAt.set(by, Math.max(requestedAt, known.lastAt.get(by) ?? NEVER))
      if (this.#isOrWasNode(by)) {
        known.ofNodes.push({ height, requestedAt })
      }
    }
    if (count > 0) {
      this.#requesters.set(stream, known)
    }

    return known
  }
}
