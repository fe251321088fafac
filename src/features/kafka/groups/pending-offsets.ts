/**
 * The offsets that transactions have sent to the groups of one coordinator. They become a group's position when the
 * transaction's coordinator commits them, after it has written the records. The transaction's coordinator doesn't
 * report an abort, so this class regularly asks whether each transaction is still unfinished.
 */
import { unlessAborted } from '../../../base/abort.js'
import { decodeOffset, encodeOffset, SEPARATOR } from './offset-codec.js'
import { KafkaPending } from './pb/kafka-group.pb.js'
import type { Clock } from '../../../base/clock.js'
import type { StreamId } from '../../../chain/index.js'
import type { Change } from '../../../cluster/keyed-log.js'
import type { Inquiry, TransactionNumber } from '../../transactions/protocol/transaction.pb.js'
import type { Offset } from './offset-codec.js'
import type { KeyCharges } from './key-charges.js'

const ASK_EVERY_MS = 1_000
/** how often a transaction's coordinator is asked while a member waits for the transaction, in ms */
const ASK_WAITING_EVERY_MS = 200
/** how long a member waits for the pending offsets of an open transaction before the transaction is aborted, in ms */
const ABORT_AFTER_MS = 5_000
/** the maximum number of bytes of one transaction's offsets for a group, which must fit into a block */
const PENDING_BYTES_MAX = 896 * 1024
/**
 * The bytes that each pending offset counts against its login's share of the coordinator's storage (`KeyCharges`),
 * besides the bytes of its strings. A committed offset costs the same.
 */
const OFFSET_COST_BYTES = 64

/**
 * Asks the coordinator of a transactional id for the id's current transaction.
 *
 * @param abort - a transaction to abort first, if it is still open
 */
export type Inquire = (id: string, abort?: TransactionNumber) => Promise<Inquiry>

interface Pending {
  readonly group: string
  readonly id: string
  readonly transaction: TransactionNumber
  offsets: ReadonlyMap<StreamId, Offset>
  /**
   * The member that has sent the offsets; empty if the request named no member, or if the offsets were loaded from
   * storage.
   */
  member: string
  readonly sinceMs: number
  readonly gone: PromiseWithResolvers<void>
  asking?: Promise<void> | undefined
  /** set once a member has begun to wait for these offsets */
  waiting?: Promise<void>
}

export interface PendingOffsetsOptions {
  readonly inquire: Inquire
  /** rejects if the coordinator has stopped */
  readonly write: (changes: readonly Change[]) => Promise<void>
  readonly charges: KeyCharges
  readonly clock: Clock
}

export class PendingOffsets {
  readonly #options: PendingOffsetsOptions
  /** by group and transactional id */
  readonly #groups = new Map<string, Map<string, Pending>>()
  readonly #ending = new AbortController()
  #stopAsking: (() => void) | undefined

  constructor (options: PendingOffsetsOptions) {
    this.#options = options
  }

  /** Adds a stored entry. */
  load (key: string, value: Uint8Array): void {
    const { id, writer, number, offsets } = KafkaPending.decode(value)
    const byStream = new Map(offsets.map(({ stream, offset }) => [stream, decodeOffset(offset)]))
    this.#set(key.split(SEPARATOR, 1)[0]!, id, { writer, number }, byStream)
  }

  /** Makes all waiting calls reject with an error. */
  stop (reason: Error): void {
    this.#ending.abort(reason)
    this.#stopAsking?.()
  }

  has (group: string): boolean {
    return this.#groups.has(group)
  }

  /** Returns the streams in which a group's position is about to change. */
  streamsOf (group: string): Set<StreamId> {
    return new Set(this.#of(group).flatMap(({ offsets }) => [...offsets.keys()]))
  }

  /**
   * Adds offsets to the pending offsets of an id's open transaction, and returns the change to write. Returns `late` if
   * the id already has a later transaction, and `full` if there is no space for the offsets.
   *
   * @param offsets - at least one, all with the same payer
   */
  add (
    group: string,
    id: string,
    transaction: TransactionNumber,
    offsets: ReadonlyMap<StreamId, Offset>,
    member: string
  ): Change | 'late' | 'full' {
    const before = this.#groups.get(group)?.get(id)
    if (before?.transaction.writer === transaction.writer && before.transaction.number > transaction.number) {
      return 'late'
    }
    const all = new Map([...isSame(transaction, before?.transaction) ? before!.offsets : [], ...offsets])
    const key = keyOf(group, id)
    const bytes = bytesOf(key, all)
    if (bytes > PENDING_BYTES_MAX || !this.#options.charges.admits(payerIn(all), [[key, bytes]])) {
      return 'full'
    }
    this.#set(group, id, transaction, all).member = member
    const stored = Array.from(all, ([stream, offset]) => ({ stream, offset: encodeOffset(offset) }))

    return [key, KafkaPending.encode({ id, ...transaction, offsets: stored })]
  }

  /** Removes the offsets of a transaction. Returns them with the change to write; undefined if there are none. */
  take (
    group: string,
    id: string,
    transaction: TransactionNumber
  ): { readonly offsets: ReadonlyMap<StreamId, Offset>, readonly change: Change } | undefined {
    const pending = this.#groups.get(group)?.get(id)

    return isSame(transaction, pending?.transaction)
      ? { offsets: pending!.offsets, change: this.#remove(pending!) }
      : undefined
  }

  /** Removes all pending offsets of a group, and returns the changes to write. */
  dropGroup (group: string): Change[] {
    return this.#of(group).map(pending => this.#remove(pending))
  }

  /** Drops those pending offsets of a group whose transactions have ended. Waits a second at most. */
  async refresh (group: string): Promise<void> {
    if (this.has(group)) {
      const asking = Promise.all(
        this.#of(group).map(async pending => {
          await this.#ask(pending)
        })
      )
      await unlessAborted(asking, this.#options.clock.timeout(ASK_EVERY_MS)).catch(() => {})
    }
  }

  /**
   * Resolves when a group's currently pending offsets are committed or dropped. The records of their transactions can
   * then be read, so a partition's new owner sees those records when it restores its state. A transaction is aborted
   * if it is still open five seconds after the first caller began to wait for it.
   *
   * @param matters - selects the transactions, by their members and the streams of their offsets
   * @throws the reason of the signal, or of `stop`
   */
  async settled (
    group: string,
    matters: (member: string, streams: readonly StreamId[]) => boolean,
    signal: AbortSignal
  ): Promise<void> {
    const gone = Promise.all(
      this.#of(group).filter(({ member, offsets }) => matters(member, [...offsets.keys()])).map(async pending => {
        await this.#waitFor(pending)
      })
    )
    await unlessAborted(gone, signal)
  }

  /**
   * Returns true if a partition's new owner has to wait for pending offsets. As with `settled`, their transactions are
   * then aborted if they stay open too long.
   */
  delays (group: string, stream: StreamId): boolean {
    const all = this.#of(group).filter(({ offsets }) => offsets.has(stream))
    for (const pending of all) {
      this.#waitFor(pending).catch(() => {/* the coordinator has stopped */})
    }

    return all.length > 0
  }

  async #waitFor (pending: Pending): Promise<void> {
    const { clock } = this.#options
    if (pending.waiting == null) {
      const abortAtMs = clock.nowMs() + ABORT_AFTER_MS
      const stop = clock.every(ASK_WAITING_EVERY_MS, () => {
        void this.#ask(pending, clock.nowMs() >= abortAtMs)
      })
      pending.waiting = unlessAborted(pending.gone.promise, this.#ending.signal).finally(stop)
      void this.#ask(pending)
    }
    await pending.waiting
  }

  #of (group: string): Pending[] {
    return [...this.#groups.get(group)?.values() ?? []]
  }

  #set (group: string, id: string, transaction: TransactionNumber, offsets: ReadonlyMap<StreamId, Offset>): Pending {
    const { clock, charges } = this.#options
    const ofGroup = this.#groups.get(group) ?? new Map<string, Pending>()
    this.#groups.set(group, ofGroup)
    const before = ofGroup.get(id)
    if (before != null && isSame(transaction, before.transaction)) {
      before.offsets = offsets
    } else {
      before?.gone.resolve() // A transactional id has one transaction at a time, so the earlier one has ended.
      ofGroup.set(id, {
        group,
        id,
        transaction,
        offsets,
        member: '',
        sinceMs: clock.nowMs(),
        gone: Promise.withResolvers()
      })
    }
    charges.set(keyOf(group, id), payerIn(offsets), bytesOf(keyOf(group, id), offsets))
    this.#stopAsking ??= this.#ending.signal.aborted ? undefined : clock.every(ASK_EVERY_MS, () => {
      for (const pending of [...this.#groups.keys()].flatMap(group => this.#of(group))) {
        if (clock.nowMs() - pending.sinceMs >= ASK_EVERY_MS) {
          void this.#ask(pending)
        }
      }
    })

    return ofGroup.get(id)!
  }

  #remove ({ group, id, gone }: Pending): Change {
    const ofGroup = this.#groups.get(group)!
    ofGroup.delete(id)
    if (ofGroup.size === 0) {
      this.#groups.delete(group)
    }
    this.#options.charges.delete(keyOf(group, id))
    gone.resolve()

    return [keyOf(group, id), undefined]
  }

  /**
   * Asks a transaction's coordinator whether the transaction has ended, and drops its pending offsets if so. Never
   * rejects.
   */
  async #ask (pending: Pending, aborts = false): Promise<void> {
    const { inquire, write } = this.#options
    const { group, id, transaction } = pending
    pending.asking ??= inquire(id, aborts ? transaction : undefined).then(async ({ unfinished }) => {
      if (!isSame(transaction, unfinished) && this.#groups.get(group)?.get(id) === pending) {
        await write([this.#remove(pending)])
      }
    }).catch(() => {/* the next round asks again, unless this coordinator has stopped */}).finally(() => {
      pending.asking = undefined
    })
    await pending.asking
  }
}

function keyOf (group: string, id: string): string {
  return group + SEPARATOR + SEPARATOR + id
}

function isSame (a: TransactionNumber, b: TransactionNumber | undefined): boolean {
  return a.writer === b?.writer && a.number === b.number
}

function payerIn (offsets: ReadonlyMap<StreamId, Offset>): string {
  return [...offsets.values()].at(-1)!.payer
}

function bytesOf (key: string, offsets: ReadonlyMap<StreamId, Offset>): number {
  return [...offsets].reduce(
    (sum, [stream, { metadata = '' }]) => sum + OFFSET_COST_BYTES + Buffer.byteLength(key + stream + metadata),
    OFFSET_COST_BYTES + Buffer.byteLength(key)
  )
}
