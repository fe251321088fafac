/**
 * Lets the nodes that write one key take turns. The node that has written last knows the key's state, so its next
 * append would always come before that of a node which has to read the state first. It doesn't learn that others fail.
 * So it leaves them a gap: after each turn if it has recently met another writer, and otherwise after a long streak.
 */

/** A gap is as long as this many appends. Another node needs a refusal, a search and an append. */
const GAP_APPENDS = 3
/** An append that has waited for an election says nothing about what others need, so a gap is at most this, in ms. */
const GAP_MS_MAX = 250
/** A streak without a gap is long once it has this many appends, and has lasted this many ms. */
const STREAK = { appends: 16, ms: 120 }
/** how long a key counts as shared after another node has written it, in ms */
const SHARED_MS = 1_000

export class KeyPace {
  #sharedUntilMs = -Infinity
  #gapEndMs = -Infinity
  #streakBeganMs = 0
  #streakAppends = 0

  /** Returns true if another node has recently written the key, so that the known state is probably outdated. */
  isShared (nowMs: number): boolean {
    return nowMs < this.#sharedUntilMs
  }

  metOther (nowMs: number): void {
    this.#sharedUntilMs = nowMs + SHARED_MS
  }

  appended (beganMs: number, nowMs: number): void {
    if (beganMs >= this.#gapEndMs || this.#streakAppends === 0) {
      this.#streakBeganMs = beganMs
      this.#streakAppends = 0
    }
    this.#streakAppends++
    this.#gapEndMs = nowMs + Math.min(GAP_MS_MAX, GAP_APPENDS * (nowMs - beganMs))
  }

  /** Returns how long the node has to wait before its next turn, in ms. */
  takeGap (nowMs: number): number {
    const isLong = this.#streakAppends >= STREAK.appends && nowMs - this.#streakBeganMs >= STREAK.ms
    if (!isLong && !this.isShared(nowMs)) {
      return 0
    }
    this.#streakAppends = 0

    return Math.max(0, Math.ceil(this.#gapEndMs - nowMs))
  }
}
