import type { Run } from '../../../chain/heights.js'
import type { GroupPause } from './types.js'

/** A member's session, as the coordinator knows it: not part of the committed state. */
export interface Session {
  credit: number
  /** number of blocks that it holds */
  held: number
  heardMs: number
  /** false from a change of coordinator until the session contacts the new one */
  isAttached: boolean
  /** it was notified that the source has ended */
  hasEnded: boolean
  /** the pause that it was notified of */
  toldPause?: GroupPause
  /**
   * the part of the source that it has begun to read: reserved for it for a while, so that not every member reads every
   * frame
   */
  claim?: FrameClaim
}

/** Consecutive blocks, and since when they are reserved for a session. */
export interface FrameClaim extends Run {
  readonly sinceMs: number
}
