/**
 * Completes a takeover. A node that joins under the name of an unreachable member only starts that member's drain. Once
 * the others have stated that they hold all of its segments, the new node removes it, with the checks that an
 * operator's removal has to pass. Until then the new node isn't ready, and the member can still return with its data.
 */
import { NodeNeededError } from '../base/errors.js'
import { KeyedJob } from '../actors/runtime/keyed-job.js'
import { partOf } from './state/catalog-state.js'
import { members } from './state/members.js'
import { shell } from '../base/shell.js'
import type { WorkOutcome } from '../actors/runtime/keyed-job.js'
import type { Clock } from '../base/clock.js'
import type { Logger } from '../base/log.js'
import type { CatalogActor } from './catalog.js'
import type { MemberRecord } from './state/members-state.js'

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

export class Takeover extends KeyedJob<string> {
  readonly #options: TakeoverOptions
  /** why each predecessor couldn't be removed at the last attempt, by peer id */
  readonly #obstacles = new Map<string, NodeNeededError>()
  #complainAtMs: number | undefined

  constructor (options: TakeoverOptions) {
    super('takeover', { everyMs: LOOK_EVERY_MS, concurrency: 1, retry: RETRY }, options)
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
            `with: ${shell`catenary node remove ${name} --force --accept-loss`}`
      }`
    })
  }

  get #predecessors (): MemberRecord[] {
    const { catalog, self } = this.#options

    return [...partOf(catalog.state, members).members.values()].filter(({ replacedBy }) => replacedBy === self)
  }

  protected due (): string[] {
    const { peers, repairer, clock, log } = this.#options
    const predecessors = this.#predecessors.map(({ peerId }) => peerId)
    if (predecessors.length === 0 || repairer.missing.soon > 0) {
      predecessors.forEach(peerId => this.pauses.reset(peerId))
      this.#complainAtMs = undefined
      return []
    }
    this.#complainAtMs ??= clock.nowMs() + PATIENCE_MS
    if (clock.nowMs() >= this.#complainAtMs) {
      this.#complainAtMs = Infinity
      this.unready.forEach(reason => {
        log.error('this node is not ready: %s', reason)
      })
    }

    // a member that has returned is about to cancel the takeover, but may hand its segments over before it has done so
    return predecessors.filter(peerId => !peers.isUp(peerId))
  }

  protected async work (peerId: string, signal: AbortSignal): Promise<WorkOutcome> {
    const { client, log } = this.#options
    try {
      await client.cluster.remove(peerId, { signal })
    } catch (err) {
      if (!(err instanceof NodeNeededError)) {
        throw err
      }
      this.#obstacles.set(peerId, err)
      return 'unfinished'
    }
    log('took over from %s, and removed it from the cluster', peerId)

    return 'done'
  }

  protected describe (peerId: string): string {
    return `remove ${peerId}, which this node replaces`
  }
}
