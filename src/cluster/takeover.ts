/**
 * Completes a takeover. A node that joins under the name of an unreachable member only starts that member's drain. Once
 * the others have stated that they hold all of its segments, the new node removes it, with the checks that an
 * operator's removal has to pass. Until then the new node isn't ready, and the member can still return with its data.
 */
import { Backoff } from '../base/backoff.js'
import { NodeNeededError } from '../base/errors.js'
import { Job } from '../actors/runtime/job.js'
import { partOf } from './state/catalog-state.js'
import { members } from './state/members.js'
import type { Clock } from '../base/clock.js'
import type { Logger } from '../base/log.js'
import type { CatalogActor } from './catalog.js'
import type { MemberRecord } from './state/members.js'

const LOOK_EVERY_MS = 500
/** pauses between attempts, each of which lists the member's segments on every node */
const RETRY = { firstMs: 500, maxMs: 10_000 }
/** how long a takeover may take after the last copy before it is logged as an error, in ms */
const PATIENCE_MS = 60_000

export interface TakeoverOptions {
  /** peer id of this node */
  readonly self: string
  readonly catalog: Pick<CatalogActor, 'state'>
  readonly peers: { isUp(peerId: string): boolean }
  readonly repairer: { readonly missing: { readonly soon: number } }
  /** the node's own client */
  readonly client: { readonly cluster: { remove(peerId: string, options: { signal: AbortSignal }): Promise<void> } }
  readonly clock: Clock
  readonly log: Logger
}

export class Takeover extends Job {
  readonly #options: TakeoverOptions
  readonly #backoff = new Backoff(RETRY)
  /** why each predecessor couldn't be removed at the last attempt, by peer id */
  readonly #obstacles = new Map<string, NodeNeededError>()
  #retryAtMs = 0
  #complainAtMs: number | undefined

  constructor (options: TakeoverOptions) {
    super('takeover', LOOK_EVERY_MS, options)
    this.#options = options
  }

  /** reasons why the node isn't ready: one for each member that it is still taking over from */
  get unready (): readonly string[] {
    return this.#predecessors.map(({ peerId, name }) => {
      const obstacle = this.#obstacles.get(peerId)
      return `it is still taking over from ${peerId}${
        obstacle == null
          ? ''
          : `: ${obstacle.segments.join('; ')}. If only that node had the data, start it again, or give the data up ` +
            `with: catenary node remove ${name} --force --accept-loss`
      }`
    })
  }

  get #predecessors (): MemberRecord[] {
    const { catalog, self } = this.#options

    return [...partOf(catalog.state, members).members.values()].filter(({ replacedBy }) => replacedBy === self)
  }

  protected async run (signal: AbortSignal): Promise<void> {
    const { peers, repairer, client, clock, log } = this.#options
    const predecessors = this.#predecessors
    if (predecessors.length === 0 || clock.nowMs() < this.#retryAtMs) {
      return
    }
    if (repairer.missing.soon > 0) {
      this.#backoff.reset()
      this.#complainAtMs = undefined
      return
    }

    // a member that has returned is about to cancel the takeover, but may hand its segments over before it has done so
    for (const { peerId } of predecessors.filter(({ peerId }) => !peers.isUp(peerId))) {
      try {
        await client.cluster.remove(peerId, { signal })
        log('took over from %s, and removed it from the cluster', peerId)
      } catch (err) {
        if (err instanceof NodeNeededError) {
          this.#obstacles.set(peerId, err)
        } else if (!signal.aborted) {
          log('could not remove %s yet, which this node replaces: %e', peerId, err)
        }
      }
    }
    this.#retryAtMs = clock.nowMs() + this.#backoff.next()
    this.#complainAtMs ??= clock.nowMs() + PATIENCE_MS
    if (clock.nowMs() >= this.#complainAtMs) {
      this.#complainAtMs = Infinity
      this.unready.forEach(reason => {
        log.error('this node is not ready: %s', reason)
      })
    }
  }
}
