/**
 * Holds the blocks that are leased to one member, and decides which of them the handler gets next.
 *
 * A block passes through three stages. At first, only its height is known, as a `Part` of a lease. When its frame has
 * been read, it belongs to a `Piece`. Only when it is next in line does it get an object of its own, a `Delivery`. In
 * an ordered group, a delivery then waits until the previous block of its key is settled.
 *
 * This file uses neither a clock nor the network.
 */
import { BlockKind, keysOf } from '../../../chain/index.js'
import { countOf, isIn, runsOf, without } from '../../../chain/heights.js'
import { NO_KEY } from '../rules/key-index.js'
import { StreamRecord } from '../../../client/read/stream-record.js'
import { Delivery } from './delivery.js'
import type { BlockCursor, Frame, Height, SegmentId } from '../../../chain/index.js'
import type { Run } from '../../../chain/heights.js'
import type { GroupOrder } from '../rules/types.js'
import type { Holder, Lease } from './delivery.js'
import type { ReadBatch, SurvivorBatch } from '../../../client/read/survivor-batch.js'
import type { RejectedBlock } from '../../../client/authors/author-check.js'

/** Consecutive blocks of one lease. */
export interface Part extends Run {
  readonly lease: Lease
}

/** A leased block that the member's option `authors` rejects. */
export interface RejectedPart extends Part {
  readonly rejected: RejectedBlock
}

interface ReadFrame {
  /** the rejected blocks of the frame's batch, in order */
  readonly rejections: readonly RejectedBlock[]
  readonly frame: Frame
  readonly segment: SegmentId
  readonly descriptorBytes: Uint8Array | undefined
}

/** Consecutive blocks of one frame and one lease, which have been read but not delivered yet. */
interface Piece {
  readonly lease: Lease
  readonly segment: SegmentId
  readonly descriptorBytes: Uint8Array | undefined
  /** positioned before the next block to deliver */
  readonly cursor: BlockCursor
  readonly to: Height
  /** the key hashes of all blocks of the frame; undefined unless blocks wait for earlier blocks of their keys */
  readonly keys: Int32Array | undefined
  readonly bytes: number
  /** the blocks that the member no longer holds or has rejected, which are skipped */
  lost: readonly Run[]
}

/** the key that all blocks share in order `strict` */
const ONE_KEY = 1
/** If the gap between two leases has at most this many bytes, one read covers both, including the gap. */
const GAP_BYTES = 256 * 1024
/**
 * the maximum total size of the frames that are kept after a read, because later leases may be for their other blocks
 */
const KEPT_BYTES = 1024 * 1024
/**
 * Beyond this number of kept frames, those that no lease needs are dropped. A limit in bytes isn't enough, because a
 * small frame takes several times its size in memory.
 */
const KEPT_FRAMES = 64
/** After this many leases without a gap between them, the member expects to get the following blocks too. */
const IN_A_ROW = 3
/**
 * Settled deliveries are removed from `#handedOut` in batches. The next removal happens when the set is twice as large
 * as it was after the previous removal, plus this many entries or `SLACK_BYTES` bytes.
 */
const SLACK = 1_024
const SLACK_BYTES = 2 * 1024 * 1024

export class LeasedBlocks {
  /**
   * True if a block is only delivered after the coordinator has answered the settlement of its key's previous block.
   */
  readonly waitsForKeys: boolean
  readonly #order: GroupOrder
  /**
   * The key that every block gets, unless the blocks' own keys are used. It is `ONE_KEY` if each block has to wait for
   * the previous one, and otherwise `NO_KEY`.
   */
  readonly #sharedKey: number
  readonly #holder: Holder
  /** leased blocks still to be read, in order */
  #parts: Part[] = []
  /** blocks that were read and rejected, until `takeRejected` is called */
  readonly #rejected: RejectedPart[] = []
  /** blocks that were read and not delivered, in order */
  readonly #pieces = new Queue<Piece>()
  /** the blocks whose turn has come, because the previous block of their key is settled */
  readonly #next = new Queue<Delivery>()
  /** for each key that has a block in delivery, the later blocks of that key that wait; undefined if none waits */
  readonly #keys = new Map<number, Queue<Delivery> | undefined>()
  /**
   * The lists of deliveries that callers have received. Each list is kept as long as it may have an unsettled delivery.
   */
  #handedOut = new Set<readonly Delivery[]>()
  #handedOutMax = SLACK
  #handedOutBytesMax = SLACK_BYTES
  /**
   * The deliveries whose leases this member has lost while their handlers were running, by height. If the group leases
   * such a block to this member again, the running handler keeps it, and no second handler is called.
   */
  readonly #continuing = new Map<Height, Delivery>()
  #bytesPerBlock = Infinity
  /** the most recently read frames. They are kept because the next leases may be for their other blocks */
  #kept: ReadFrame[] = []
  /** the height after the last leased block */
  #end = 0
  /** the number of consecutive leases without a gap between them */
  #inARow = 0
  /** for each batch of blocks that is being given back to the group, its lowest height */
  readonly #returning = new Set<{ readonly from: Height }>()
  /** bytes of frames that were read and aren't delivered */
  readyBytes = 0
  /** the size of the blocks that were read, and wait for earlier blocks of their keys */
  waitingBytes = 0
  /**
   * the size of the delivered blocks that `#handedOut` still keeps in memory, whether or not they are settled, in bytes
   */
  handedOutBytes = 0

  /** @param isKeyTogether - blocks of one key needn't wait for one another */
  constructor (order: GroupOrder, holder: Holder, isKeyTogether = false) {
    this.waitsForKeys = order !== 'any' && !isKeyTogether
    this.#order = order
    this.#sharedKey = this.waitsForKeys ? ONE_KEY : NO_KEY
    this.#holder = holder
  }

  /** number of unsettled blocks */
  get count (): number {
    return countOf(this.parts())
  }

  get hasToRead (): boolean {
    return this.#parts.length > 0
  }

  /** Returns all unsettled blocks, in order. */
  parts (): Part[] {
    const open = this.unsettled().map(({ record: { height }, lease }) => ({ from: height, to: height + 1, lease }))

    return [...this.#parts, ...this.#ready(), ...this.#rejected, ...open].sort((a, b) => a.from - b.from)
  }

  /** Returns the deliveries that no handler has settled. */
  unsettled (): Delivery[] {
    const waiting = [...this.#next, ...[...this.#keys.values()].flatMap(queue => [...queue ?? []])]

    return [...[...this.#handedOut].flat(), ...waiting].filter(isUnsettled)
  }

  /** Returns the blocks that a caller has received and not settled. */
  delivered (): Delivery[] {
    return this.unsettled().filter(({ sinceMs }) => sinceMs !== -1)
  }

  take (leased: Lease): void {
    const lease = this.#continuing.size === 0 ? leased : { ...leased, runs: this.#continue(leased) }
    if (lease.runs.length === 0) {
      return
    }
    const { from } = lease.runs[0]!
    const { to } = lease.runs.at(-1)!
    // Consecutive leases suggest that no other member takes blocks. A lease isn't counted if it lies within a frame of
    // which this member has already leased earlier blocks, because the coordinator reserves the rest of such a frame
    // for this member anyway. The first lease for a frame does count, even if the member has read that frame ahead.
    if (!this.#kept.some(({ frame }) => frame.height < this.#end && frame.height <= from && to <= frame.end)) {
      this.#inARow = from === this.#end ? this.#inARow + 1 : 0
    }
    this.#end = Math.max(this.#end, to)
    this.#parts = [...this.#parts, ...lease.runs.map(run => ({ ...run, lease }))].sort((a, b) => a.from - b.from)
    this.#fillByKept()
  }

  /** true if the stream's next blocks will probably be leased to this member, because no other member takes any */
  get isAlone (): boolean {
    return this.#inARow >= IN_A_ROW
  }

  /** true if there is enough memory to read more frames before they are leased */
  get hasRoomAhead (): boolean {
    return this.#kept.reduce((sum, { frame: { end, length } }) => end > this.#end ? sum + length : sum, 0) <
      KEPT_BYTES / 2
  }

  /**
   * Returns true if a read that has reached the height `at` should simply continue to the height `from`, because the
   * gap between them is too small to be worth starting a new read.
   */
  isNear (at: Height, from: Height): boolean {
    return at === from || (at < from && (from - at) * this.#bytesPerBlock <= GAP_BYTES)
  }

  /** Returns the range of heights to read next. It covers the next leased blocks, and any small gaps between them. */
  toRead (): Run {
    const [first, ...others] = this.#parts
    const { from } = first!
    let { to } = first!
    for (const other of others) {
      if (!this.isNear(to, other.from)) {
        break
      }
      to = other.to
    }

    return { from, to }
  }

  /** Removes and returns the leased blocks that are rejected, in order. The caller has to settle them. */
  takeRejected (): RejectedPart[] {
    return this.#rejected.splice(0).sort((a, b) => a.from - b.from)
  }

  /** Adds frames that were read, in order. Their blocks in `rejections` are never delivered. */
  fill ({ segment, descriptorBytes, frames }: ReadBatch, rejections: readonly RejectedBlock[] = []): void {
    for (const frame of frames) {
      if (frame.kind === BlockKind.data) {
        this.#bytesPerBlock = frame.length / frame.count
        this.#kept.push({ frame, segment, descriptorBytes, rejections })
      }
    }
    this.#fillByKept()
    for (let bytes = this.#kept.reduce((sum, { frame: { length } }) => sum + length, 0); bytes > KEPT_BYTES;) {
      bytes -= this.#kept.shift()!.frame.length
    }
    while (this.#kept.length > KEPT_FRAMES && this.#kept[0]!.frame.end <= (this.#parts[0]?.from ?? this.#end)) {
      this.#kept.shift()
    }
  }

  /** Removes and returns the unread leased blocks below a height. Call this when these blocks were trimmed. */
  forgetBelow (height: Height): Part[] {
    const gone = this.#parts.filter(({ from }) => from < height).map(part => ({
      ...part,
      to: Math.min(part.to, height)
    }))
    this.#forget([{ from: 0, to: height }])

    return gone
  }

  /**
   * Forgets and returns the leased blocks that a compaction has dropped: those that are within the batch's range of
   * heights, but aren't among its survivors.
   */
  forgetMissing ({ from, to, survivors }: SurvivorBatch): Part[] {
    const present = runsOf(survivors.map(({ height }) => height))
    const gone = partsWithout(this.#parts, [{ from: 0, to: from }, ...present, { from: to, to: Infinity }])
    this.#forget(gone)

    return gone
  }

  /** Adds blocks that may be delivered to `taken`, up to `most`, and marks them as delivered now. */
  handOut (taken: Delivery[], most: number, nowMs: number): void {
    const before = taken.length
    const sinceMs = Math.floor(nowMs)
    while (taken.length < most) {
      const delivery = this.#nextDelivery()
      if (delivery == null) {
        break
      }
      delivery.sinceMs = sinceMs
      this.handedOutBytes += delivery.record.data.length
      taken.push(delivery)
    }
    if (taken.length > before) {
      this.#handedOut.add(taken)
    }
    if (this.#handedOut.size > this.#handedOutMax || this.handedOutBytes > this.#handedOutBytesMax) {
      const open = [...this.#handedOut].map(some => some.every(isUnsettled) ? some : some.filter(isUnsettled))
      this.#handedOut = new Set(open.filter(({ length }) => length > 0))
      this.#handedOutMax = 2 * this.#handedOut.size + SLACK
      this.handedOutBytes = open.flat().reduce((sum, { record: { data } }) => sum + data.length, 0)
      this.#handedOutBytesMax = 2 * this.handedOutBytes + SLACK_BYTES
    }
  }

  /** Stops tracking a list that `handOut` has filled, after all its deliveries are settled. */
  forget (deliveries: readonly Delivery[]): void {
    this.#handedOut.delete(deliveries)
  }

  /**
   * Drops the kept frames with these blocks, so that another delivery reads them again. A block that keeps failing
   * would otherwise be delivered from memory forever, even after its erasure.
   */
  dropFramesWith (runs: readonly Run[]): void {
    this.#kept = this.#kept.filter(({ frame }) => !runs.some(({ from, to }) => from < frame.end && frame.height < to))
  }

  /** Marks one delivered block as lost to other members. */
  loseOne (delivery: Delivery, reason: string): void {
    delivery.lose(reason)
    if (delivery.isAtHandler) {
      this.#continuing.set(delivery.record.height, delivery)
    }
  }

  /**
   * A new lease may have blocks that this member had lost, but whose handlers are still working on them. This method
   * renews their deliveries, and returns the lease's other blocks.
   */
  #continue (lease: Lease): readonly Run[] {
    const back: Delivery[] = []
    for (const [height, delivery] of this.#continuing) {
      if (!delivery.isAtHandler || delivery.isAborted) {
        this.#continuing.delete(height)
      } else if (isIn(lease.runs, height)) {
        this.#continuing.delete(height)
        back.push(delivery)
      }
    }
    for (const delivery of back) {
      const { key } = delivery
      delivery.renew(lease)
      this.#handedOut.add([delivery])
      this.handedOutBytes += delivery.record.data.length
      if (key !== NO_KEY && !this.#keys.has(key)) {
        this.#keys.set(key, undefined)
        delivery.hasTurn = true
      }
    }

    return without(lease.runs, runsOf(back.map(({ record: { height } }) => height).sort((a, b) => a - b)))
  }

  #nextDelivery (): Delivery | undefined {
    for (let next = this.#next.shift(); next != null; next = this.#next.shift()) {
      if (!next.isLost) {
        return next
      }
      this.passOn(next)
    }

    const end = this.#order === 'any' || this.#returning.size === 0
      ? Infinity
      : Math.min(...[...this.#returning].map(({ from }) => from))
    for (let piece = this.#pieces.first; piece != null; piece = this.#pieces.first) {
      const { cursor, to, segment, descriptorBytes, lease, keys, bytes } = piece
      while (cursor.height + 1 < to && cursor.height + 1 < end && cursor.next()) {
        if (piece.lost.length > 0 && isIn(piece.lost, cursor.height)) {
          continue
        }
        const key = keys == null ? this.#sharedKey : keys[cursor.index]!
        const delivery = new Delivery(new StreamRecord(segment, cursor, descriptorBytes), lease, key, this.#holder)
        if (key === NO_KEY || this.#isFirst(delivery)) {
          return delivery
        }
      }
      if (cursor.height + 1 < to) {
        return undefined
      }
      this.#pieces.shift()
      this.readyBytes -= bytes
    }

    return undefined
  }

  /**
   * Records that blocks are being given back to the group, until the returned function is called. Meanwhile, an ordered
   * group's later blocks aren't delivered, because the coordinator may revoke them together with the earlier ones.
   */
  giveBack (parts: readonly Part[]): () => void {
    const first = { from: parts.reduce((first, { from }) => Math.min(first, from), Infinity) }
    this.#returning.add(first)

    return () => {
      this.#returning.delete(first)
    }
  }

  /** Removes and returns the blocks that weren't delivered. */
  giveUpWaiting (): Part[] {
    const waiting: Part[] = [...this.#parts, ...this.#ready(), ...this.takeRejected()]
    this.#parts = []
    while (this.#pieces.shift() != null) {
      // All pieces are given up, so the loop only empties the queue.
    }
    this.readyBytes = 0
    for (const delivery of this.unsettled().filter(({ sinceMs }) => sinceMs === -1)) {
      const { record: { height }, lease } = delivery
      waiting.push({ from: height, to: height + 1, lease })
      delivery.lose('it was given back before it was handled')
    }
    for (const key of this.#keys.keys()) {
      this.#keys.set(key, undefined)
    }
    this.waitingBytes = 0

    return waiting
  }

  /** Removes and returns the undelivered blocks after the next `most` ones. */
  giveUpBeyond (most: number): Part[] {
    let left = most
    const excess: Part[] = []
    for (const part of [...this.#ready(), ...this.#parts].sort((a, b) => a.from - b.from)) {
      const kept = Math.min(left, part.to - part.from)
      left -= kept
      if (part.from + kept < part.to) {
        excess.push({ ...part, from: part.from + kept })
      }
    }
    this.#giveAway(excess)

    return excess
  }

  /** Removes blocks that other members have now. */
  lose (runs: readonly Run[], reason: string): void {
    if (runs.length === 0) {
      return
    }
    this.#giveAway(runs)
    for (const delivery of this.unsettled()) {
      if (isIn(runs, delivery.record.height)) {
        if (delivery.sinceMs === -1) {
          delivery.lose(reason)
        } else {
          this.loseOne(delivery, reason)
        }
        this.passOn(delivery)
      }
    }
  }

  /** Handles a delivery that is settled or lost: the next block of its key may be delivered. */
  passOn (delivery: Delivery): void {
    const { key } = delivery
    if (key === NO_KEY || !delivery.hasTurn) {
      return
    }
    delivery.hasTurn = false
    const waiting = this.#keys.get(key)
    for (let next = waiting?.shift(); next != null; next = waiting?.shift()) {
      this.waitingBytes -= next.record.data.length
      if (!next.isLost) {
        next.hasTurn = true
        this.#next.push(next)
        return
      }
    }
    this.#keys.delete(key)
  }

  /** Returns the undelivered part of the frames that were read. */
  #ready (): Part[] {
    return [...this.#pieces].flatMap(({ lease, cursor, to, lost }) =>
      without([{ from: cursor.height + 1, to }], lost).map(run => ({ ...run, lease }))
    )
  }

  /**
   * Takes leased blocks from the frames in `#kept`, so that they needn't be read again. In an ordered group, a frame is
   * only used once all earlier leased blocks have been read, because the frame's blocks would otherwise be delivered
   * before the earlier ones.
   */
  #fillByKept (): void {
    // The frames are filtered before they are sorted. There may be thousands, because each survivor of a compaction has
    // a frame of its own.
    const first = this.#parts[0]?.from ?? Infinity
    const end = this.#parts.at(-1)?.to ?? 0
    const near = this.#kept.filter(({ frame }) => frame.height < end && first < frame.end)
    for (const kept of near.sort((a, b) => a.frame.height - b.frame.height)) {
      if (this.#order === 'any' || kept.frame.height <= (this.#parts[0]?.from ?? 0)) {
        this.#fillBy(kept)
      }
    }
  }

  #fillBy ({ frame, segment, descriptorBytes, rejections }: ReadFrame): void {
    const first = this.#parts.findIndex(({ to }) => to > frame.height)
    let end = first
    while ((this.#parts[end]?.from ?? Infinity) < frame.end) {
      end++
    }
    if (end === first) {
      return
    }
    const read = { from: frame.height, to: frame.end }
    const within = this.#parts.slice(first, end)
    const keys = this.waitsForKeys && this.#order === 'key' ? keysOf(frame) : undefined
    for (const part of within.filter(({ to }) => to > frame.height)) {
      const from = Math.max(part.from, frame.height)
      const to = Math.min(part.to, frame.end)
      const cursor = frame.cursor()
      while (cursor.height + 1 < from) {
        cursor.next()
      }
      const bytes = frame.length * (to - from) / frame.count
      const lost: Run[] = []
      for (const rejected of rejections) {
        const { height } = rejected.block
        if (height >= from && height < to) {
          lost.push({ from: height, to: height + 1 })
          this.#rejected.push({ from: height, to: height + 1, lease: part.lease, rejected })
        }
      }
      this.#pieces.push({ lease: part.lease, segment, descriptorBytes, cursor, to, keys, bytes, lost })
      this.readyBytes += bytes
    }
    this.#parts.splice(first, end - first, ...within.flatMap(part => partsWithout([part], [read])))
  }

  /** Removes blocks that aren't delivered yet. */
  #giveAway (runs: readonly Run[]): void {
    this.#forget(runs)
    for (const piece of this.#pieces) {
      piece.lost = [...piece.lost, ...runs].sort((a, b) => a.from - b.from)
    }
  }

  #forget (runs: readonly Run[]): void {
    this.#parts = this.#parts.flatMap(part => partsWithout([part], runs))
  }

  /**
   * Makes a delivery the current block of its key, and returns true. If the key already has a current block, it queues
   * the delivery behind that block, and returns false.
   */
  #isFirst (delivery: Delivery): boolean {
    const { key } = delivery
    if (!this.#keys.has(key)) {
      this.#keys.set(key, undefined)
      delivery.hasTurn = true
      return true
    }
    const waiting = this.#keys.get(key) ?? new Queue<Delivery>()
    waiting.push(delivery)
    this.waitingBytes += delivery.record.data.length
    this.#keys.set(key, waiting)

    return false
  }
}

/** Returns the blocks of `parts` that aren't in `runs`. Both lists must be ascending. */
function partsWithout (parts: readonly Part[], runs: readonly Run[]): Part[] {
  let index = 0

  return without(parts, runs).map(run => {
    while (parts[index]!.to < run.to) {
      index++
    }
    return { ...run, lease: parts[index]!.lease }
  })
}

function isUnsettled ({ isSettled, isLost }: Delivery): boolean {
  return !isSettled && !isLost
}

/** A first-in, first-out queue with constant-time operations. */
class Queue<T> {
  #values: Array<T | undefined> = []
  #from = 0

  get first (): T | undefined {
    return this.#values[this.#from]
  }

  push (value: T): void {
    this.#values.push(value)
  }

  shift (): T | undefined {
    if (this.#from === this.#values.length) {
      return undefined
    }
    const value = this.#values[this.#from]
    this.#values[this.#from] = undefined
    if (++this.#from * 2 > this.#values.length) {
      this.#values = this.#values.slice(this.#from)
      this.#from = 0
    }

    return value
  }

  *[Symbol.iterator] (): Generator<T, void, undefined> {
    for (let index = this.#from; index < this.#values.length; index++) {
      yield this.#values[index]!
    }
  }
}
