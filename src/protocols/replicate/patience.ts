/**
 * Decides how long another node counts as alive without a message. After a late message, the next message may be later
 * still, no matter which of the two nodes was slow. So each late message increases the time that this node waits. The
 * nodes of an overloaded cluster therefore wait long for each other, while a calm cluster detects a failure quickly
 * (docs/decisions/0069-slow-is-not-dead.md).
 */

/**
 * the longest time between two messages for which the second message doesn't count as late, in ms. It is a quarter of
 * the shortest election timeout
 */
const USUAL_GAP_MS = 150
/** the upper limit of the expected gap between two messages, in ms, however late a node is */
const GAP_MS_MAX = 2_500
/** Another node may be silent for this many times the longest recent gap between its messages. */
const GAPS_TOLERATED = 4
/**
 * One late message increases the expected gap by at most this factor. A single outage says little about the future,
 * whereas overload causes many late messages.
 */
const GROWTH_MAX = 3
/** The expected gap between messages shrinks by this factor with each heartbeat, which halves it in seven seconds. */
const DECAY = 0.99
/**
 * Each open shard beyond this number lengthens the expected gap, because garbage collections and periodic checks stall
 * a node with thousands of shards without warning. The other nodes have about as many shards as this node.
 */
const FEW_SHARDS = 1_000
/** by how much each shard beyond `FEW_SHARDS` lengthens the expected gap, in ms */
const GAP_MS_PER_SHARD = 0.5
/**
 * The shortest gap between two messages that an overloaded node expects, in ms. The other nodes probably have the same
 * load, and may stall without warning.
 */
const OVERLOADED_GAP_MS = 1_000

/** How short of CPU time a node is, as `Pressure` reports it. */
export interface Shortage {
  readonly isOverloaded: boolean
  readonly isStarved: boolean
}

export class Patience {
  #gapMs = USUAL_GAP_MS

  /**
   * how long the other node counts as alive after its last message before any timeout begins, in ms. It is 0 if that
   * node's messages have been punctual
   */
  get graceMs (): number {
    return GAPS_TOLERATED * (this.#gapMs - USUAL_GAP_MS)
  }

  /** Records the time between two consecutive messages from the other node. */
  observe (gapMs: number): void {
    this.#gapMs = Math.max(this.#gapMs, Math.min(gapMs, GROWTH_MAX * this.#gapMs, GAP_MS_MAX))
  }

  /** Call this once per heartbeat, with the number of this node's open shards and its shortage of CPU time. */
  decay (shards: number, shortage?: Shortage): void {
    const expectedMs = usualGapMsOf(shortage) + Math.max(0, shards - FEW_SHARDS) * GAP_MS_PER_SHARD
    this.#gapMs = Math.max(Math.min(expectedMs, GAP_MS_MAX), this.#gapMs * DECAY)
  }
}

function usualGapMsOf (shortage: Shortage | undefined): number {
  if (shortage?.isStarved === true) {
    return GAP_MS_MAX // With a tenth of a core, a node can stall for longer than any earlier message has suggested.
  }

  return shortage?.isOverloaded === true ? OVERLOADED_GAP_MS : USUAL_GAP_MS
}
