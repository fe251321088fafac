import type { Run } from '../../../chain/heights.js'
import type { GroupPause } from './types.js'

/** A member's session, as the coordinator knows it: not part of the committed state. */
export interface Session {
  credit: number
  /** the number of blocks that the member holds */
  held: number
  heardMs: number
  /** false while the session is only known from the group's stream, because it hasn't contacted this coordinator yet */
  isAttached: boolean
  /** true if the member was notified that the source has ended */
  hasEnded: boolean
  /** the pause of which the member was last notified */
  toldPause?: GroupPause
  /**
   * The frames that the member has begun to read. Their remaining blocks are reserved for the member for a while, so
   * that not every member has to read every frame.
   */
  claim?: FrameClaim
}

/** Consecutive blocks, and since when they are reserved for a session. */
export interface FrameClaim extends Run {
  readonly sinceMs: number
}
