/**
 * The state of a group, which follows from the commands in its stream.
 *
 * The group has read its source up to the position `next`. Each data block below that position is done, is a dead
 * letter, is deferred, or is in `spans`. A block in `spans` is either held by one session, which has a lease for it, or
 * free. In order `key` and `strict`, all held blocks of a key are held by the same session. Consecutive blocks with the
 * same properties form one span, so in order `any` the work doesn't grow with the number of blocks.
 *
 * The number of blocks in `spans` is limited to a window. In order `key`, one slow key could fill the window, and stop
 * all other keys. So the later blocks of such a key are deferred: they leave the state, which only remembers the height
 * at which they begin. Once the key's earlier blocks are done, the deferred ones are recalled by reading the source
 * again.
 */
import { invariant } from '../../../base/errors.js'
import { countOf, heightsOf, joined } from '../../../chain/heights.js'
import { KeyIndex, NO_KEY, ONE_KEY } from './key-index.js'
import { SpanList } from './span-list.js'
import type { Height } from '../../../chain/index.js'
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
 * The window: the group reads no more blocks while it has this many unfinished blocks. The window limits the size of a
 * snapshot, and the coordinator's memory. The group reads whole frames, so it may exceed the window by one frame. An
 * ordered group has the smaller window `KEYED_WINDOW_BLOCKS`, because it tracks the key of each block.
 */
const WINDOW_BLOCKS = 1_048_576
const KEYED_WINDOW_BLOCKS = 65_536
/**
 * The maximum number of spans (ranges of unfinished blocks with the same properties). Settling a block in the middle of
 * a span splits the span. So the group reads no new blocks once it has half this number, which leaves room for such
 * splits. A settlement that would exceed the limit is refused, and its blocks are given back together.
 */
export const SPANS_MAX = 131_072
/** the maximum number of keys whose later blocks are deferred: removed from the state, to be read again later */
const DEFERRED_MAX = 16_384

/** After this many different blocks have failed in a row, the group assumes an outage, and is suspended. */
export const FAILED_IN_ROW_MAX = 5

/**
 * The oldest free blocks of an ordered group that no member can get now, because each is delayed, or follows a delayed
 * block of its key. They end at the height `to`.
 */
export interface StuckBlocks {
  to: Height
  /** the keys of these blocks */
  readonly keys: Set<number>
  /** when the first delay ends */
  untilMs: number
}

export class GroupState {
  /**
   * True if the members only relay their blocks to Kafka's share consumers. No block can make such a member crash, it
   * gains nothing from large leases, and its consumers don't learn of a pause. This follows from the group's name, and
   * isn't stored.
   */
  isRelayed = false
  windowBlocks: number
  settings: GroupSettings
  /** position up to which the source was read */
  next: SourcePosition
  leases = 0
  /**
   * The number of the last lease before the group was moved to another position, or before the snapshot from which this
   * state was restored. An acknowledgement for a lease up to this number only counts if that lease is still the block's
   * latest.
   */
  leasesBeforeMove = 0
  /**
   * The number of the last lease before the group was moved to another position. Transactions can't acknowledge blocks
   * of leases up to this number.
   */
  leasesAtMove = 0
  /**
   * The blocks that have failed since the last acknowledgement, at most `FAILED_IN_ROW_MAX`. Each height maps to the
   * number of failures that the block had before that acknowledgement.
   */
  readonly failedInRow = new Map<Height, number>()
  /** is set while the group only tries single blocks, because all blocks fail */
  suspension: Suspension | undefined
  /**
   * Why the last block of a suspended group failed; empty if that is unknown. The text may quote data, so it isn't
   * stored.
   */
  failureReason = ''
  /** while the group is suspended, the earliest time at which it leases the next single block as a test (the probe) */
  probeAtMs = 0
  /** true if the last probe was a block that no member had held before */
  isProbeNew = false
  /** why an admin, or a full list of dead letters, has paused the group; empty if it isn't paused */
  paused = ''
  lost = 0
  /** the dead letters by height, in the order in which they were added */
  readonly deadLetters = new Map<Height, KeyedDeadLetter>()
  /** true if the source has ended, so that no blocks follow those in `backlog` */
  sourceEnded = false
  readonly spans = new SpanList()
  /** the number of blocks in all spans */
  blocks = 0
  /** number of blocks that no session holds */
  free = 0
  /** the number of free blocks that a session has held before */
  cameBack = 0
  readonly sessions = new Map<string, Session>()
  /**
   * False if each block that was never leased is known to be reserved for some session (see `Session.claim`). The
   * search for unreserved blocks is then skipped.
   */
  hasStrays = true
  /** blocks of the source that weren't added to the state yet */
  backlog: SourceBlocks[] = []
  /** true if the source already has more blocks after the backlog */
  hasMore = false
  /**
   * The sessions that test suspects: blocks that a member held when it crashed. Such a session only gets the suspects
   * once it has settled all its other blocks, and gets nothing else meanwhile. If it crashes too, the cause is
   * therefore among the suspects.
   */
  readonly testers = new Set<string>()
  nowMs: number
  /**
   * For each key with deferred blocks, which have left the state to make room for other keys: the height from which
   * these blocks have to be read again, and their number.
   */
  readonly deferred = new Map<number, { from: Height, blocks: number }>()
  /** the deferred keys that have no other blocks left, so that their deferred blocks are read again next */
  readonly recalls = new Set<number>()
  /** the number of deferred blocks of all keys */
  deferredBlocks = 0
  /** the earliest time at which the group looks again for keys whose blocks it can defer */
  deferAgainMs = 0
  /** caches the blocks that a search in an ordered group can skip; undefined after a change that may affect them */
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
          reason: `several records in a row failed${because}`,
          resumesItself: true
        }
  }

  /** the position up to which the source is known, including the blocks in `backlog` */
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
        // The group will read the dead letters after its new position again, like all other blocks there.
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
        // There is nothing to apply, because a snapshot only repeats the state that the earlier commands have produced.
        break
    }
  }

  /**
   * Returns the blocks in these runs (ranges of heights) that are in `spans`, as spans that are cut to fit the runs.
   * The runs' other blocks are left out, for example because they are done, or weren't read yet.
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

  /** Returns how many blocks of this key are leased to a session. */
  heldOf (key: number): number {
    return this.#keys.get(key)?.held ?? 0
  }

  /**
   * Returns how many of these blocks of the source would be added to the state if the group took them. Blocks of
   * deferred keys don't count, because they stay outside the state.
   */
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
   * Returns the keys that have too many blocks in the state, each with the height from which its blocks can be
   * deferred. A key has too many if it has more than `windowBlocks / 2 / keys` blocks, where `keys` is the number of
   * keys in the state.
   */
  deferrable (): KeyFrom[] {
    const most = Math.max(1, Math.floor(this.windowBlocks / 2 / Math.max(1, this.#keys.size)))
    const found = new Map<number, { blocks: number, from: Height | undefined }>()
    for (const span of this.spans) {
      this.#keys.each(span, (key, from, to) => {
        const seen = found.get(key) ?? { blocks: 0, from: undefined }
        found.set(key, seen)
        if (span.isLeased || span.failures > 0 || span.most > 0) {
          // Only the key's blocks after this span can be deferred, because deferring would forget this span's lease or
          // failures.
          seen.from = undefined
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
   * The dead letters that have failed since the last success, and so may be victims of an outage. Such letters are
   * delivered once more. A letter that has already had this extra delivery is left out. Otherwise, several bad blocks
   * in a row would look like an outage each time, and would be delivered again forever.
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

  /**
   * Removes the blocks of these keys from the given heights on, to be read again later. None of them is held or has
   * failed.
   */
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
        // The search has reached the height up to which the group has read, so the deferred blocks that weren't found
        // are no longer in the source.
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
    // A block that the handler has rejected doesn't count towards a suspension, because the handler evidently works.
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

  /** Forgets the recent failures, and ends a suspension. This follows a success, or an admin's `resume` or move. */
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
        // A snapshot doesn't say which blocks are done. The blocks of this span have been leased, so other blocks of
        // the same keys below the span's end may be done. Deferred blocks are read and delivered again, so these keys
        // may only be deferred from the end of this span on.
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

  /** Adds free blocks. @param lease - the number of their last lease; 0 if no member has held them */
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

  /** Turns a dead letter into a free block again, with the given number of failures. */
  #redeliver (height: Height, failures: number): void {
    const { key } = this.deadLetters.get(height)!
    this.deadLetters.delete(height)
    this.#add({ from: height, to: height + 1 }, Int32Array.of(key), 1, failures)
    const ofKey = this.#keys.get(key)
    if (ofKey != null) {
      // Later blocks of the key may be done. Deferring them would deliver them again, so `doneTo` rules that out.
      ofKey.doneTo = this.next.height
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

  /** Drops the cache `stuck` if it covers this span. Call this when blocks become free, or stop being free. */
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

/** Returns the number of a span's blocks if they have ever been leased, and otherwise 0. */
function hadBlocks ({ lease, from, to }: Span): number {
  return lease > 0 ? to - from : 0
}
