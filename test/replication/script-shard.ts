/** One shard of a script: its core, and a disk on which nothing is safe until the script syncs it. */
import { createShard, step } from '../../src/replication/index.js'
import type { Certificate, Frame } from '../../src/chain/index.js'
import type { HardState, Outbound, Ready, ShardEvent, ShardInit, ShardState } from '../../src/replication/index.js'

/** What a segment is opened with: all that its shards have in common. */
export type SegmentInit = Omit<
  ShardInit,
  'self' | 'hardState' | 'frames' | 'justOpened' | 'certificate' | 'seed' | 'nowMs'
>

export class ScriptShard {
  readonly self: number
  readonly init: SegmentInit
  core: ShardState
  running = true
  /** as reads see it */
  frames: Frame[] = []
  #hard: HardState
  #certificate?: Certificate
  #markedCommitEnd?: number
  #durable: Frame[] = []
  #staged: Ready[] = []
  /** with the operating system, not on disk: their hard states and certificates are */
  #written: Ready[] = []

  constructor (self: number, init: SegmentInit, hard: HardState, nowMs: number) {
    this.self = self
    this.init = init
    this.#hard = hard
    this.core = this.#create(true, nowMs)
  }

  /** Steps the core and stages what it writes. */
  step (event: ShardEvent): Ready {
    const ready = step(this.core, event)
    if (ready.cut != null) {
      cut(this.frames, ready.cut)
    }
    this.frames.push(...ready.write)
    if (ready.writeId !== 0) {
      this.#staged.push(ready)
    }

    return ready
  }

  /**
   * Makes durable what is staged, up to a write. Returns its id and what may leave now; undefined if there is nothing.
   */
  sync (upTo = Infinity): { writeId: number, outbound: Outbound[] } | undefined {
    const outbound = this.write(upTo)?.outbound ?? []
    const done = this.#written.filter(ready => ready.writeId <= upTo)
    const last = done.at(-1)
    if (last == null) {
      return undefined
    }

    this.#written = this.#written.slice(done.length)
    for (const ready of done) {
      if (ready.cut != null) {
        cut(this.#durable, ready.cut)
      }
      this.#durable.push(...ready.write)
    }

    return { writeId: last.writeId, outbound }
  }

  /** As `sync`, but the log is only given to the operating system: durability `interval`. */
  write (upTo = Infinity): { writeId: number, outbound: Outbound[] } | undefined {
    const done = this.#staged.filter(ready => ready.writeId <= upTo)
    const last = done.at(-1)
    if (last == null) {
      return undefined
    }

    this.#staged = this.#staged.slice(done.length)
    this.#written.push(...done)
    for (const ready of done) {
      this.#hard = ready.hardState ?? this.#hard
      this.#certificate = ready.certificate ?? this.#certificate
    }

    return { writeId: last.writeId, outbound: done.flatMap(ready => ready.sendAfterSync) }
  }

  /**
   * The process dies. What it wrote survives, synced or not; with `power`, only what was synced, and
   * if there was more, and the stream's durability allowed for that, the shard is in doubt.
   */
  crash (power: boolean): void {
    if (!power) {
      this.sync()
    } else if (this.core.settings.lazy && this.#written.length !== 0) {
      this.#hard = { ...this.#hard, doubt: this.#hard.epoch }
    }
    this.running = false
    this.#staged = []
    this.#written = []
    this.frames = [...this.#durable]
  }

  /** What it knows to be decided and on disk is in its database from now on. */
  mark (): void {
    this.#markedCommitEnd = Math.min(this.core.commitEnd, this.core.syncedEnd)
  }

  restart (nowMs: number): void {
    this.running = true
    this.core = this.#create(false, nowMs)
  }

  #create (justOpened: boolean, nowMs: number): ShardState {
    return createShard({
      ...this.init,
      self: this.self,
      hardState: this.#hard,
      frames: this.frames,
      markedCommitEnd: this.#markedCommitEnd,
      justOpened,
      certificate: this.#certificate,
      seed: this.self,
      nowMs
    })
  }
}

function cut (frames: Frame[], height: number): void {
  while (frames.length !== 0 && (frames.at(-1) as Frame).height >= height) {
    frames.pop()
  }
}
