/**
 * A group's state, which follows from its commands. Invariants: a data block of the source below `next` is either in
 * one of the spans or done; a block is held by one session at most; in order `key` and `strict` all held blocks of a
 * key are held by one session.
 *
 * Any number of blocks with the same properties form one span: in order `any` there is no work per block.
 */
import { invariant } from '../../../base/errors.js'
import { countOf, heightsOf, joined } from '../../../chain/heights.js'
import { KeyIndex, NO_KEY, ONE_KEY } from './key-index.js'
import { SpanList } from './span-list.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { Run } from '../../../chain/heights.js'
import type { Session } from './session.js'
import type { Span } from './span-list.js'
import type {
  GroupCommand,
  GroupPause,
  GroupSettings,
  GroupSnapshot,
  KeyFrom,
  KeyedDeadLetter,
  SourcePosition,
  SourceBlocks,
  Suspension
} from './types.js'

/**
 * The most blocks that were read and aren't done before no more are read, give or take a frame. This limits the size of
 * a snapshot, and the coordinator's memory. If blocks have keys, these are kept for each block.
 */
const WINDOW_BLOCKS = 1_048_576
const KEYED_WINDOW_BLOCKS = 65_536
/**
 * Most spans. No new blocks are read once half as many exist, so that members can settle the blocks that they hold one
 * by one; spans beyond the limit are merged when they are given back.
 */
export const SPANS_MAX = 131_072
/** most keys whose later blocks are deferred */
const DEFERRED_MAX = 16_384

/**
 * after so many different blocks have failed in a row without an acknowledgement, the blocks aren't considered the
 * cause
 */
export const FAILED_IN_ROW_MAX = 5

/** The free blocks below a height, which no member can have: each is delayed, or follows a delayed one of its key. */
export interface StuckBlocks {
  to: Height
  /** the keys of these blocks */
  readonly keys: Set<number>
  /** when the first delay ends */
  untilMs: number
}

export class GroupState {
  windowBlocks: number
  settings: GroupSettings
  /** position up to which the source was read */
  next: SourcePosition
  leases = 0
  /** number of the last lease before the group was moved, or before this state began: older leases are invalid */
  leasesBeforeMove = 0
  /** number of the last lease before the group was moved: transactions can't acknowledge blocks of older ones */
  leasesAtMove = 0
  /** the streams that its transactions may have written to, which an erasure can't search */
  readonly targets = new Set<StreamId>()
  /**
   * the different blocks that failed since the last acknowledgement, at most `FAILED_IN_ROW_MAX`, and how often each
   * had failed before
   */
  readonly failedInRow = new Map<Height, number>()
  /** set while blocks are delivered one at a time, because all of them fail */
  suspension: Suspension | undefined
  /** why the last block of a suspended group failed; empty if that is unknown. It may quote data, and isn't stored */
  failureReason = ''
  /** when the next single block may be delivered while the group is suspended */
  probeAtMs = 0
  /** true if no member had held the last single block before */
  isProbeNew = false
  /** why an admin, or a full list of dead letters, has paused the group; empty if it isn't paused */
  paused = ''
  lost = 0
  /** in the order in which they were added */
  readonly deadLetters = new Map<Height, KeyedDeadLetter>()
  /** the source ends with the backlog */
  sourceEnded = false
  readonly spans = new SpanList()
  /** blocks in all spans */
  blocks = 0
  /** number of blocks that no session holds */
  free = 0
  /** number of blocks that a session holds or has held */
  cameBack = 0
  readonly sessions = new Map<string, Session>()
  /** there may be free blocks that were never held and aren't reserved */
  hasStrays = true
  /** blocks of the source that weren't added to the state yet */
  backlog: SourceBlocks[] = []
  /** the blocks after the backlog already exist */
  hasMore = false
  /**
   * sessions that hold blocks that may have killed another member, or receive such blocks once they hold nothing else
   */
  readonly testers = new Set<string>()
  nowMs: number
  /**
   * keys whose blocks after a certain height were removed from the state, to be read again later; only in order `key`
   */
  readonly deferred = new Map<number, { from: Height, blocks: number }>()
  /** the deferred keys without any other blocks: they are read again next */
  readonly recalls = new Set<number>()
  /** blocks of all deferred keys */
  deferredBlocks = 0
  /** when to look for more keys to defer, at the earliest */
  deferAgainMs = 0
  /** what a search in order can skip; undefined after a change that may have freed one of these blocks */
  stuck: StuckBlocks | undefined
  readonly #keys: KeyIndex

  constructor (created: Extract<GroupCommand, { type: 'created' | 'snapshot' }>, nowMs: number) {
    this.nowMs = nowMs
    if (created.type === 'created') {
      this.settings = created.settings
      this.next = created.start
      this.#keys = new KeyIndex(this.settings.order)
    } else {
      this.settings = created.snapshot.settings
      this.next = created.snapshot.next
      this.#keys = new KeyIndex(this.settings.order)
      this.leasesAtMove = created.snapshot.leasesAtMove ?? 0
      this.targets = new Set(created.snapshot.targets)
      this.#restore(created.snapshot)
    }
    this.windowBlocks = this.settings.order === 'any' ? WINDOW_BLOCKS : KEYED_WINDOW_BLOCKS
  }

  /** height below which all data blocks are done */
  get floor (): Height {
    let floor = this.spans.first?.from ?? this.next.height
    for (const { from } of this.deferred.values()) {
      floor = Math.min(floor, from)
    }

    return floor
  }

  /** Returns why blocks aren't delivered as usual; undefined if they are. */
  get pause (): GroupPause | undefined {
    const because = this.failureReason === '' ? '' : `, the last one because: ${this.failureReason}`

    return this.paused !== ''
      ? { reason: this.paused, resumesItself: false }
      : this.suspension &&
        {
          reason: `several blocks in a row failed${because}`,
          resumesItself: true
        }
  }

  /** Returns up to where the source is known, including the backlog. */
  get knownEnd (): SourcePosition {
    const last = this.backlog.at(-1)

    return last == null ? this.next : positionAfter(last)
  }

  /** Applies a command that is committed, or about to be. */
  apply (command: GroupCommand): void {
    switch (command.type) {
      case 'created':
        invariant(false, () => 'a group is created once')
        break
      case 'taken':
        this.#take(command)
        break
      case 'leased':
        this.leases++
        this.spans.change(command.runs, span => this.#lease(span, command.session, this.leases))
        break
      case 'acked':
        this.#remove(command.runs)
        this.#endRow()
        break
      case 'released': {
        const { failed, most, delayMs, isPostponed } = command
        this.spans.change(command.runs, span => {
          if (failed && isPostponed !== true) {
            this.#addToRow(span, span.failures)
          }
          this.#letGo(span)
          this.#unstick(span)
          return {
            ...span,
            isLeased: false,
            failures: span.failures + (failed ? 1 : 0),
            most,
            notBeforeMs: this.nowMs + delayMs
          }
        })
        break
      }
      case 'deadLettered':
        this.#addDeadLetter(command)
        break
      case 'retried':
        for (const height of heightsOf(command.runs)) {
          this.#redeliver(height, 0)
        }
        break
      case 'skipped':
        for (const { from, to } of command.runs) {
          for (let height = from; height < to; height++) {
            if (!this.deadLetters.delete(height)) {
              this.#remove([{ from: height, to: height + 1 }])
            }
          }
        }
        break
      case 'trimmed':
        this.#remove(command.runs)
        this.lost += countOf(command.runs) + command.to.height - this.next.height
        if (command.to.height > this.next.height) {
          this.next = command.to
          this.backlog = []
          this.lost += this.deferredBlocks
          this.#forgetDeferred()
        }
        break
      case 'moved':
        this.#remove([...this.spans])
        // the move redelivers the blocks that this would have redelivered
        for (const height of [...this.deadLetters.keys()].filter(height => height >= command.to.height)) {
          this.deadLetters.delete(height)
        }
        this.leasesBeforeMove = this.leases
        this.leasesAtMove = this.leases
        this.next = command.to
        this.backlog = []
        this.sourceEnded = false
        this.#endRow()
        this.#forgetDeferred()
        break
      case 'deferred':
        this.#defer(command.keys)
        break
      case 'recalled':
        this.#recall(command)
        break
      case 'changed':
        this.settings = command.settings
        break
      case 'targets':
        command.targets.forEach(target => this.targets.add(target))
        break
      case 'paused':
        this.paused = command.reason
        break
      case 'resumed':
        this.paused = ''
        this.#endRow()
        break
      case 'restored':
        for (const height of heightsOf(command.runs)) {
          this.#redeliver(height, this.deadLetters.get(height)!.deliveries)
        }
        break
      case 'suspended':
        this.suspension = { delayMs: command.delayMs, lease: this.leases }
        this.failureReason = command.reason ?? ''
        this.probeAtMs = this.nowMs + command.delayMs
        break
      case 'snapshot':
        // it contains nothing new
        break
    }
  }

  /**
   * Returns the parts of the runs that are in the state, as pieces of spans. Other blocks are done, or weren't read
   * yet.
   */
  within (runs: readonly Run[]): Span[] {
    return this.spans.within(runs)
  }

  /** Returns true if the block isn't done, or wasn't read yet. */
  isLeft (height: Height): boolean {
    return height >= this.next.height || this.spans.within([{ from: height, to: height + 1 }]).length > 0
  }

  /** Returns the session that holds blocks of this key, if there is one. */
  holderOf (key: number): string | undefined {
    return this.#keys.holderOf(key)
  }

  /** Returns the number of held blocks of this key. */
  heldOf (key: number): number {
    return this.#keys.get(key)?.held ?? 0
  }

  /** Returns how many blocks these would add to the state. */
  sizeOf ({ from, to, isData, keys }: SourceBlocks): number {
    if (!isData) {
      return 0
    }
    if (keys == null || this.deferred.size === 0) {
      return to - from
    }
    return keys.reduce((sum, key) => sum + (this.deferred.has(key) ? 0 : 1), 0)
  }

  /**
   * Returns the keys with the most waiting blocks, and the heights from which to defer them so that other keys have
   * half of the window.
   */
  deferrable (): KeyFrom[] {
    const most = Math.max(1, Math.floor(this.windowBlocks / 2 / Math.max(1, this.#keys.size)))
    const found = new Map<number, { blocks: number, from: Height | undefined }>()
    for (const span of this.spans) {
      this.#keys.each(span, (key, from, to) => {
        const seen = found.get(key) ?? { blocks: 0, from: undefined }
        found.set(key, seen)
        if (span.isLeased || span.failures > 0 || span.most > 0) {
          seen.from = undefined // deferring would forget that
        } else {
          const first = Math.max(from + Math.max(0, most - seen.blocks), this.#keys.get(key)!.doneTo)
          seen.from ??= first < to ? first : undefined
        }
        seen.blocks += to - from
      })
    }

    return [...found].flatMap(([key, { from }]) => from == null ? [] : [{ key, from }]).slice(
      0,
      DEFERRED_MAX - this.deferred.size
    )
  }

  /**
   * Returns the dead letters that failed while nothing succeeded. Each is returned only once, since several bad blocks
   * may be adjacent.
   */
  get doubtfulDeadLetters (): KeyedDeadLetter[] {
    return [...this.failedInRow.keys()].flatMap(height => this.deadLetters.get(height) ?? []).filter(({ deliveries }) =>
      deliveries <= this.settings.maxDeliveries
    )
  }

  keyOfDeadLetter ({ key }: KeyedDeadLetter): number {
    return this.settings.order === 'strict' ? ONE_KEY : key
  }

  /** Returns the key of a block of the span, `NO_KEY` if it has none or needs none. */
  keyOf ({ from, keys }: Span, height: Height): number {
    if (keys != null) {
      return keys[height - from]!
    }
    return this.settings.order === 'strict' ? ONE_KEY : NO_KEY
  }

  #take ({ runs, keys, to }: Extract<GroupCommand, { type: 'taken' }>): void {
    const isKeyed = this.settings.order === 'key'
    invariant(
      to.height >= this.next.height && (!isKeyed || keys.length === countOf(runs)),
      () => `blocks up to ${to.height} are taken after ${this.next.height}, with ${keys.length} keys`
    )
    for (const run of runs) {
      invariant(
        run.from >= this.next.height && run.to <= to.height,
        () => `blocks ${run.from} to ${run.to} are not between ${this.next.height} and ${to.height}`
      )
    }
    this.#addWhere(runs, keys, key => {
      const deferred = this.deferred.get(key)
      if (deferred != null) {
        deferred.blocks++
        this.deferredBlocks++
      }
      return deferred == null
    })
    this.next = to
  }

  /** Removes the blocks of these keys from the state, to be read again later. None of them is done or has failed. */
  #defer (keys: readonly KeyFrom[]): void {
    const froms = new Map(keys.map(({ key, from }) => [key, from]))
    const runs: Run[] = []
    for (const span of this.spans) {
      this.#keys.each(span, (key, from, to) => {
        const first = Math.max(from, froms.get(key) ?? Infinity)
        if (first < to) {
          runs.push({ from: first, to })
          const deferred = this.deferred.get(key) ?? { from: first, blocks: 0 }
          this.deferred.set(key, { from: Math.min(first, deferred.from), blocks: deferred.blocks + to - first })
        }
      })
    }
    this.deferredBlocks += countOf(runs)
    this.#remove(joined(runs), false)
  }

  #recall ({ wanted, runs, keys, to }: Extract<GroupCommand, { type: 'recalled' }>): void {
    const end = Math.min(to, this.next.height)
    const searched = new Map([...wanted].flatMap(key => {
      const deferred = this.deferred.get(key)
      return deferred == null || deferred.from >= end ? [] : [[key, deferred]]
    }))
    if (searched.size === 0) {
      return
    }
    this.#addWhere(runs, keys, (key, height) => {
      const deferred = searched.get(key)
      if (deferred == null || height < deferred.from || height >= end) {
        return false
      }
      deferred.blocks--
      this.deferredBlocks--
      return true
    })
    for (const [key, deferred] of searched) {
      deferred.from = end
      if (end === this.next.height) {
        // blocks that weren't found are no longer in the source
        this.lost += deferred.blocks
        this.deferredBlocks -= deferred.blocks
        this.deferred.delete(key)
      }
      if (end === this.next.height || this.#keys.has(key)) {
        this.recalls.delete(key)
      }
    }
  }

  #forgetDeferred (): void {
    this.deferred.clear()
    this.recalls.clear()
    this.deferredBlocks = 0
  }

  /** Keeps a failed block as a dead letter until an admin retries or skips it. */
  #addDeadLetter (
    { height, token, timestamp, deliveries, encryptedReason, failed }: Extract<GroupCommand, { type: 'deadLettered' }>
  ): void {
    const run = { from: height, to: height + 1 }
    const span = this.within([run])[0]
    invariant(span != null, () => `block ${height} is not here, or done`)
    const key = span.keys?.[0] ?? NO_KEY
    this.#remove([run])
    this.deadLetters.set(height, { height, key, token, timestamp, deliveries, encryptedReason })
    // a handler that rejects a block explicitly is working
    if (this.suspension != null && failed) {
      this.suspension = { ...this.suspension, setAside: height }
    } else if (failed) {
      this.#addToRow(run, deliveries - 1)
    }
  }

  #addToRow ({ from, to }: Run, failuresBefore: number): void {
    for (let height = from; height < to && this.failedInRow.size < FAILED_IN_ROW_MAX; height++) {
      if (!this.failedInRow.has(height)) {
        this.failedInRow.set(height, failuresBefore)
      }
    }
  }

  /**
   * Ends the row of failures after a success, or an explicit retry: earlier failures no longer suggest that all blocks
   * fail.
   */
  #endRow (): void {
    this.failedInRow.clear()
    this.suspension = undefined
    this.failureReason = ''
  }

  #restore ({ leases, failedInRow, suspension, paused, entries, lost, deadLetters, deferred }: GroupSnapshot): void {
    this.leases = leases
    this.leasesBeforeMove = leases
    this.lost = lost
    deadLetters.forEach(letter => {
      this.deadLetters.set(letter.height, letter)
    })
    failedInRow.forEach(({ height, failuresBefore }) => {
      this.failedInRow.set(height, failuresBefore)
    })
    this.suspension = suspension
    this.probeAtMs = this.nowMs + (suspension?.delayMs ?? 0)
    this.paused = paused
    for (const { delayMs, ...entry } of entries) {
      const span = { ...entry, isLeased: false, notBeforeMs: entry.lease === 0 ? 0 : this.nowMs + delayMs }
      this.#count(span)
      this.spans.add(entry.isLeased ? this.#lease(span, entry.session, entry.lease) : span)
      if (entry.lease > 0) {
        // blocks of the key between the returned ones may be done
        this.#keys.each(span, (key, _, to) => {
          this.#keys.get(key)!.doneTo = to
        })
      }
    }
    for (const { key, from, blocks } of deferred) {
      this.deferred.set(key, { from, blocks })
      this.deferredBlocks += blocks
      if (!this.#keys.has(key)) {
        this.recalls.add(key)
      }
    }
  }

  /** @param lease - the last one; 0 if no member has held the blocks */
  #add ({ from, to }: Run, keys: Int32Array, lease = 0, failures = 0): void {
    const span = {
      from,
      to,
      keys: this.settings.order === 'key' ? keys : undefined,
      lease,
      session: '',
      isLeased: false,
      failures,
      most: 0,
      notBeforeMs: 0
    }
    this.spans.add(span)
    this.#count(span)
  }

  /** Returns a dead letter to the state. */
  #redeliver (height: Height, failures: number): void {
    const { key } = this.deadLetters.get(height)!
    this.deadLetters.delete(height)
    this.#add({ from: height, to: height + 1 }, Int32Array.of(key), 1, failures)
    const ofKey = this.#keys.get(key)
    if (ofKey != null) {
      ofKey.doneTo = this.next.height // later blocks of its key may be done
    }
  }

  /** Adds the blocks of the runs for which `isWanted` returns true. */
  #addWhere (runs: readonly Run[], keys: Int32Array, isWanted: (key: number, height: Height) => boolean): void {
    let index = 0
    for (const { from, to } of runs) {
      const ofRun = keys.subarray(index, index + to - from)
      index += to - from
      let first = from
      for (let height = this.deferred.size === 0 ? to : from; height < to; height++) {
        if (!isWanted(ofRun[height - from]!, height)) {
          if (first < height) {
            this.#add({ from: first, to: height }, ofRun.subarray(first - from, height - from))
          }
          first = height + 1
        }
      }
      if (first < to) {
        this.#add({ from: first, to }, ofRun.subarray(first - from))
      }
    }
  }

  /** Counts free blocks that were added to the state. */
  #count (span: Span): void {
    this.blocks += span.to - span.from
    this.free += span.to - span.from
    this.cameBack += hadBlocks(span)
    this.#keys.add(span)
    this.#unstick(span)
  }

  /** Call this when free blocks appear or disappear. */
  #unstick ({ from }: Span): void {
    if (from < (this.stuck?.to ?? 0)) {
      this.stuck = undefined
    }
  }

  /** @param isDone - false if the blocks will be read again */
  #remove (runs: readonly Run[], isDone = true): void {
    this.spans.change(runs, span => {
      if (!span.isLeased) {
        this.#unstick(span)
      }
      this.#letGo(span)
      this.blocks -= span.to - span.from
      this.free -= span.to - span.from
      this.cameBack -= hadBlocks(span)
      for (const key of this.#keys.remove(span, isDone)) {
        if (this.deferred.has(key)) {
          this.recalls.add(key)
        }
      }
      return undefined
    })
  }

  #lease (span: Span, session: string, lease: number): Span {
    const { from, to, isLeased } = span
    invariant(!isLeased, () => `block ${from} is leased to two members`)
    const member = this.sessions.get(session) ??
      { credit: 0, held: 0, heardMs: this.nowMs, isAttached: false, hasEnded: false }
    this.sessions.set(session, member)
    member.held += to - from
    this.free -= to - from
    this.cameBack -= hadBlocks(span)
    this.#keys.lease(span, session)

    return { ...span, isLeased: true, session, lease, notBeforeMs: 0 }
  }

  /** Releases the span from the session that holds it. */
  #letGo (span: Span): void {
    const { from, to, session, isLeased } = span
    if (!isLeased) {
      return
    }
    this.free += to - from
    this.cameBack += to - from
    const member = this.sessions.get(session)
    if (member != null) {
      member.held -= to - from
    }
    this.#keys.letGo(span)
  }
}

export function positionAfter ({ to: height, hash, horizon }: SourceBlocks): SourcePosition {
  return horizon == null ? { height, hash } : { height, hash, horizon }
}

/** Returns how many blocks of a span are held or have been held. */
function hadBlocks ({ lease, from, to }: Span): number {
  return lease > 0 ? to - from : 0
}
