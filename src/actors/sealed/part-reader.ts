import type { Frame, Height, Pack } from '../../chain/index.js'

/**
 * How a `PartReader` reads one segment. `State` is whatever the caller has to look up again after each `await`, such as
 * the segment's store.
 */
export interface PartSource<State> {
  /**
   * Like `SegmentStore.readPacks`. Returns undefined if the reader doesn't want packs (compressed frames), or if none
   * are stored from this height on.
   */
  packs(state: State, from: Height): Promise<Array<Pack | Frame>> | undefined
  /**
   * Returns frames from a height on, up to the frame that reaches `until`. If the frames have to be loaded first, it
   * returns a promise instead, which resolves when they are loaded.
   */
  frames(state: State, from: Height, until: Height): readonly Uint8Array[] | Promise<void>
}

/**
 * Reads a segment as its stored packs where that is possible, and as plain frames elsewhere. A pack can only be sent
 * whole. So a read that begins inside a pack gets frames up to the end of that pack, and packs from there on.
 */
export class PartReader<State> {
  readonly #source: PartSource<State>
  readonly #until: Height
  /**
   * set if the read continues at a height where no pack begins. The next read then gets plain frames, up to this height
   */
  #framesUntil: Height | undefined

  /** @param until - the height at which the read ends */
  constructor (source: PartSource<State>, until: Height) {
    this.#source = source
    this.#until = until
  }

  /**
   * Returns the next frames immediately, or a promise of the next stored parts. If the promise resolves with undefined,
   * nothing was read yet: call this method again. Look `state` up again for that call, because the segment's store may
   * have changed during the wait.
   */
  read (state: State, from: Height): readonly Uint8Array[] | Promise<Array<Pack | Frame> | undefined> {
    const stored = this.#framesUntil == null ? this.#source.packs(state, from) : undefined
    if (stored != null) {
      return this.#ifBeginningAt(from, stored)
    }
    const pieces = this.#source.frames(state, from, Math.min(this.#until, this.#framesUntil ?? Infinity))
    if (pieces instanceof Promise) {
      return pieces.then(() => undefined)
    }
    this.#framesUntil = undefined

    return pieces
  }

  async #ifBeginningAt (from: Height, stored: Promise<Array<Pack | Frame>>): Promise<Array<Pack | Frame> | undefined> {
    const parts = await stored
    const [first] = parts
    if (first?.height === from) {
      return parts
    }
    this.#framesUntil = first?.end ?? this.#until

    return undefined
  }
}
