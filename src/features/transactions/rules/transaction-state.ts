/**
 * The state of one coordinator. Each method changes the state immediately, and queues the corresponding changes to the
 * keys under which the state is stored. The changes are ordered so that the stored state is valid after any prefix of
 * them. The caller writes the changes, and answers only once they are committed.
 *
 * An id is a Kafka producer's transactional id, or a name that a native client has chosen. An id has one transaction at
 * a time. The transaction is `open` while it stages records, and `decided` from its commit until everything is written.
 * A method that refuses a request throws a {@link Refusal}.
 */
import { invariant } from '../../../base/errors.js'
import { FairShares } from '../../../base/fair-shares.js'
import { TRANSACTION_GROUPS_MAX, TRANSACTION_TARGETS_MAX } from '../../../chain/pb/options.pb.js'
import { COORDINATOR_BYTES, COORDINATOR_IDS, TRANSACTION_BYTES_MAX } from './limits.js'
import { StoredCoordinator, StoredFence, StoredId } from './pb/transaction-state.pb.js'
import { Refusal } from './refusal.js'
import { chargedBytes, parseBatchKey, Unfinished } from './unfinished.js'
import type { StreamId } from '../../../chain/index.js'
import type { OffsetsGroup, ProducerEpoch } from './pb/transaction-state.pb.js'
import type { GroupAcks } from '../../groups/rules/pb/group.pb.js'

const SELF = 'self'
const KAFKA = 'kafka '
const NATIVE = 'native '
const CLOSED = 'closed '
const FENCE = 'fence '
/** Kafka's epochs have 15 bits, and Kafka's sequences have 31 bits */
const EPOCH_MAX = 2 ** 15 - 2
const SEQUENCES = 2 ** 31
const KAFKA_ID_KEPT_MS = 7 * 24 * 3_600_000
/**
 * The shortest time for which an id without a transaction is kept, in ms. A native client stops repeating a call long
 * before this time is over, so the coordinator recognizes every repeat.
 */
const ID_KEPT_MS_MIN = 3_600_000
/**
 * The shortest time for which an id is kept after the coordinator has loaded its state, in ms. This protects against a
 * wrong wall clock, from which alone the age of a loaded id is known.
 */
const LOADED_KEPT_MS = 600_000

const IDLE = { phase: 'idle', firstSequence: 0, targets: [], groups: [], acks: undefined } as const
/** the share of a period of overload that doesn't count towards a transaction's timeout */
const EXCUSED_SHARE = 3 / 4
/**
 * Transaction timeouts below this value, in ms, aren't extended during an overload, because their producers want to
 * fail fast.
 */
const EXCUSED_TIMEOUT_MS_MIN = 10_000
const UNUSED = { ...IDLE, number: 0, beganMs: 0, timeoutMs: 0, sequences: [], call: 0 } as const

export type KeyChange = readonly [key: string, value: Uint8Array | undefined]
export type Outcome = NonNullable<StoredId['outcome']>

export interface Now {
  /** monotonic, for timeouts */
  readonly ms: number
  /** since 1970 */
  readonly wallMs: number
}

/** The fields with which a request identifies its Kafka producer. */
export interface ProducerRequest {
  readonly id: string
  readonly producer: ProducerEpoch
}

export interface InitRequest {
  readonly id: string
  readonly peer: string
  /** the peer whose share of the coordinator's limits is used @default `peer` */
  readonly payer?: string
  readonly timeoutMs: number
  /** the id and epoch that the client has had until now; undefined for a new client, which fences its predecessor */
  readonly producer?: ProducerEpoch | undefined
}

/** The part of a frame that the state needs. */
export interface FrameToStage {
  readonly target: StreamId
  readonly count: number
  readonly bytes: Uint8Array
}

export interface NativeTransaction {
  readonly key: string
  readonly peer: string
  /** as in {@link InitRequest} */
  readonly payer?: string
  readonly call: number
  readonly frames: readonly FrameToStage[]
  readonly acks?: GroupAcks | undefined
}

/**
 * A point in the order of a coordinator's transactions. Two marks can only be compared if they have the same `writer`,
 * the producer id with which the coordinator writes.
 */
export interface Mark {
  readonly writer: string
  readonly number: number
}

export interface TransactionStateOptions {
  readonly entries: Iterable<readonly [key: string, value: Uint8Array]>
  readonly batches: Iterable<readonly [key: string, bytes: number]>
  /**
   * The producer id with which the coordinator writes, as hex digits. It is only used if `entries` contains no stored
   * producer id.
   */
  readonly producer: string
  readonly newProducerId: () => number
  readonly now: Now
}

export function kafkaKey (id: string): string {
  return KAFKA + id
}

export function nativeKey (peer: string, name: string): string {
  return `${NATIVE}${peer}/${name}`
}

/** Returns the transactional id or the native client's name in a key, as it is shown to users. */
export function idOfKey (key: string): string {
  return key.slice(key.indexOf(' ') + 1)
}

export class TransactionState {
  /** number of transactions that were aborted since the state was loaded */
  aborts = 0
  readonly #newProducerId: () => number
  #self: StoredCoordinator
  /** the ids of each kind, in the order of their last use */
  readonly #kafkaIds = new Map<string, StoredId>()
  readonly #nativeIds = new Map<string, StoredId>()
  /** when each id was last used, by the monotonic clock, so that a step of the wall clock deletes no id */
  readonly #usedMs = new Map<string, number>()
  readonly #unfinished = new Map<string, Unfinished>()
  readonly #closed = new Set<StreamId>()
  /**
   * The fence of each stream that has got more partitions, by the id of its partition 0. A fence is the lowest
   * partition count that a client is allowed to have used when it chose the partitions of its records.
   */
  readonly #fences = new Map<StreamId, number>()
  readonly #idShares = new FairShares(COORDINATOR_IDS)
  readonly #byteShares = new FairShares(COORDINATOR_BYTES)
  #changes: KeyChange[] = []
  /** number of frames that were staged since the state was loaded */
  #stagings = 0

  constructor ({ entries, batches, producer, newProducerId, now }: TransactionStateOptions) {
    this.#newProducerId = newProducerId
    const clean = { hasResidue: true, cleanAsOf: 0, cleanFrom: 0, cleanedMs: now.wallMs, held: [] }
    this.#self = { producer, counter: 1, forgotten: 0, ...clean }
    const ids: Array<readonly [string, StoredId]> = []
    for (const [key, value] of entries) {
      if (key === SELF) {
        this.#self = StoredCoordinator.decode(value)
      } else if (key.startsWith(CLOSED)) {
        this.#closed.add(key.slice(CLOSED.length))
      } else if (key.startsWith(FENCE)) {
        this.#fences.set(key.slice(FENCE.length), StoredFence.decode(value).partitions)
      } else {
        ids.push([key, StoredId.decode(value)])
      }
    }
    const byNumber = new Map<number, Unfinished>()
    for (const [key, stored] of ids.sort(([, a], [, b]) => a.usedMs - b.usedMs)) {
      const ageMsMax = (key.startsWith(KAFKA) ? KAFKA_ID_KEPT_MS : ID_KEPT_MS_MIN) - LOADED_KEPT_MS
      this.#idsLike(key).set(key, stored)
      this.#usedMs.set(key, now.ms - Math.min(Math.max(0, now.wallMs - stored.usedMs), ageMsMax))
      this.#idShares.add(payerOf(stored), 1)
      if (stored.phase !== 'idle') {
        byNumber.set(stored.number, this.#begin(key, stored, now))
      }
    }
    const staged = Array.from(batches, ([key, bytes]) => parseBatchKey(key, bytes))
    for (const { key, number, target, count, bytes } of staged.sort((a, b) => a.position - b.position)) {
      const transaction = byNumber.get(number)
      if (transaction == null) {
        this.#changes.push([key, undefined])
      } else {
        invariant(transaction.add(target, count, bytes).key === key, () => `a batch before ${key} is missing`)
        this.#byteShares.add(transaction.payer, chargedBytes(bytes))
      }
    }
  }

  get self (): StoredCoordinator {
    return this.#self
  }

  get unfinished (): ReadonlyMap<string, Unfinished> {
    return this.#unfinished
  }

  /** the ids of Kafka's producers, by key */
  get kafkaIds (): ReadonlyMap<string, StoredId> {
    return this.#kafkaIds
  }

  /**
   * The number of frames that were staged since the state was loaded; undefined while any frame is still staged. If two
   * reads return the same number, nothing was staged between them.
   */
  get quietSince (): number | undefined {
    return this.#byteShares.total === 0 ? this.#stagings : undefined
  }

  get (key: string): StoredId | undefined {
    return this.#idsLike(key).get(key)
  }

  isClosed (target: StreamId): boolean {
    return this.#closed.has(target)
  }

  /**
   * Returns a stream's fence: the lowest partition count that a client is allowed to have used when it chose the
   * partitions of its records. Returns 0 if the stream has no fence.
   */
  fenceOf (whole: StreamId): number {
    return this.#fences.get(whole) ?? 0
  }

  /** Returns the changes since the last call. */
  takeChanges (): KeyChange[] {
    const changes = this.#changes
    this.#changes = []

    return changes
  }

  /**
   * Aborts the id's open transaction, if there is one, and returns the producer id and the epoch that the producer uses
   * from now on.
   */
  init ({ id, peer, payer = peer, timeoutMs, producer }: InitRequest, now: Now): ProducerEpoch {
    const key = kafkaKey(id)
    const stored = this.get(key)
    if (stored == null) {
      const first = { id: this.#newProducerId(), epoch: 0 }
      this.#admitId(payer, now)
      this.#put(key, { ...UNUSED, ...userOf(peer, payer), timeoutMs, producer: first, previous: producer }, now)
      return first
    }
    if (producer != null && isSame(producer, stored.previous)) {
      return stored.producer!
    }
    if (producer != null && !isSame(producer, stored.producer)) {
      throw new Refusal('fenced', `Another producer has taken over the transactional id ${id}`)
    }
    checkNotDecided(id, stored)
    this.#raise(key, { ...stored, ...userOf(peer, payer), timeoutMs }, producer, now)

    return this.get(key)!.producer!
  }

  /** Checks that a request has the id's current producer and epoch, and returns the id's state. */
  checkProducer ({ id, producer }: ProducerRequest): StoredId {
    const stored = this.get(kafkaKey(id))
    if (stored != null && isSame(producer, stored.producer)) {
      return stored
    }
    throw stored?.producer!.id === producer.id || isSame(producer, stored?.previous)
      ? new Refusal('fenced', `Epoch ${producer.epoch} of ${id} has ended, by a timeout or because of a newer producer`)
      : new Refusal('unknownProducer', `The transactional id ${id} doesn't have producer ${producer.id}`)
  }

  /** Adds streams or a group to the id's open transaction, and opens one if there is none. */
  add (request: ProducerRequest, streams: readonly StreamId[], group: OffsetsGroup | undefined, now: Now): void {
    const stored = this.checkProducer(request)
    checkNotDecided(request.id, stored)
    const key = kafkaKey(request.id)
    const targets = [...new Set([...stored.targets, ...streams])]
    const isNewGroup = group != null && !stored.groups.some(({ name }) => name === group.name)
    const groups = isNewGroup ? [...stored.groups, group] : stored.groups
    try {
      streams.forEach(stream => {
        this.#checkNotClosed(stream)
      })
      checkLimits({ ...stored, targets, groups })
    } catch (err) {
      // After this error, librdkafka aborts the transaction that it could not open, and stops working if that abort
      // fails. So an abort is recorded as the id's last outcome, which lets the client's abort succeed as a repeat.
      if (stored.phase === 'idle' && stored.outcome !== 'abort') {
        this.#put(key, { ...stored, outcome: 'abort' }, now)
      }
      throw err
    }
    if (stored.phase === 'idle') {
      const opened = { ...stored, phase: 'open', number: this.#count(1), beganMs: now.wallMs, targets, groups } as const
      this.#put(key, opened, now)
      this.#begin(key, opened, now)
    } else if (isNewGroup || targets.length > stored.targets.length) {
      this.#put(key, { ...stored, targets, groups }, now)
    }
  }

  /**
   * Stages a frame. If the open transaction already has the frame's sequences, this method reports a repeat instead,
   * and the caller must compare the records.
   *
   * @param sequence - Kafka's sequence of the first record
   * @param isRemoved - returns true for a removed stream. A producer continues such a stream's sequences in a new
   * stream with the same name
   * @returns how many records the transaction had for this target before the frame
   */
  stage (
    request: ProducerRequest,
    sequence: number,
    frame: FrameToStage,
    now: Now,
    isRemoved: (stream: StreamId) => boolean = () => false
  ): { readonly before: number, readonly isRepeat: boolean } {
    const { target, count, bytes } = frame
    const stored = this.checkProducer(request)
    if (stored.phase !== 'open' || !stored.targets.includes(target)) {
      throw new Refusal('invalidState', `The partition wasn't added to an open transaction of ${request.id}`)
    }
    const transaction = this.#unfinished.get(kafkaKey(request.id))!
    const staged = transaction.byTarget.get(target)?.count ?? 0
    const known = stored.sequences.find(next => next.target === target)
    const isFree = staged === 0 && (known == null
      ? stored.sequences.some(other => other.sequence === sequence && isRemoved(other.target))
      : known.sequence == null)
    const next = isFree ? sequence : ((known?.sequence ?? 0) + staged) % SEQUENCES
    const behind = (next - sequence % SEQUENCES + SEQUENCES) % SEQUENCES
    if (behind > 0) {
      if (behind < count || behind > staged) {
        throw new Refusal('outOfOrder', `Expected sequence ${next}, got ${sequence}`)
      }
      return { before: staged - behind, isRepeat: true }
    }
    if (transaction.chargedBytes + chargedBytes(bytes.length) > TRANSACTION_BYTES_MAX) {
      throw new Refusal('overLimit', `A transaction can have at most ${TRANSACTION_BYTES_MAX} bytes`)
    }
    this.#admitBytes(transaction.payer, chargedBytes(bytes.length))
    if (isFree) {
      const sequences = [...stored.sequences.filter(next => next !== known), { target, sequence }]
      this.#put(transaction.key, { ...stored, sequences }, now)
    }
    this.#stage(transaction, frame)

    return { before: staged, isRepeat: false }
  }

  /**
   * Commits or aborts the id's open transaction. Without an open transaction, checks that the request repeats the last
   * outcome. Returns the transaction if this call has decided its commit.
   */
  end (request: ProducerRequest, outcome: Outcome, now: Now): Unfinished | undefined {
    const stored = this.checkProducer(request)
    const key = kafkaKey(request.id)
    if (stored.phase !== 'open') {
      if (stored.outcome !== outcome) {
        const last = stored.outcome == null ? '' : `: the last one ended with ${stored.outcome}`
        throw new Refusal('invalidState', `${request.id} has no open transaction to ${outcome}${last}`)
      }
      return undefined
    }
    const transaction = this.#unfinished.get(key)!
    const known = new Map(stored.sequences.map(next => [next.target, next]))
    for (const [target, { count }] of transaction.byTarget) {
      known.set(target, { target, sequence: ((known.get(target)?.sequence ?? 0) + count) % SEQUENCES })
    }
    if (outcome === 'abort') {
      for (const target of stored.targets.filter(target => !known.has(target))) {
        known.set(target, { target })
      }
    }
    const ended = { ...stored, outcome, sequences: [...known.values()] }
    if (outcome === 'abort') {
      this.#putIdle(key, ended, now)
      return undefined
    }
    this.#put(key, { ...ended, phase: 'decided', firstSequence: this.#count(transaction.count) }, now)

    return transaction
  }

  /** Returns a lower bound for the number of the next transaction. Clients send this mark with their commits. */
  next (): Mark {
    if (this.#self.counter === 1) {
      // Reserving a number stores the coordinator's producer id (`writer`), so that the next coordinator uses the same
      // id, and the mark stays valid.
      this.#count(1)
    }

    return { writer: this.#self.producer, number: this.#self.counter }
  }

  /**
   * Returns true if the coordinator may have forgotten a native id's commit. That is the case if the id is unknown, and
   * may have been deleted after committing a transaction whose number is at least the mark `since`. Without a mark, it
   * is the case for every unknown id once any native id has been deleted.
   */
  mayHaveForgotten (key: string, since: Mark | undefined): boolean {
    const { producer, forgotten } = this.#self

    return this.get(key) == null &&
      (since == null ? forgotten > 0 : since.writer !== producer || since.number <= forgotten)
  }

  /** Stages a native transaction, and decides its commit. */
  commit ({ key, peer, payer = peer, call, frames, acks }: NativeTransaction, now: Now): Unfinished {
    const stored = this.get(key)
    invariant(call > (stored?.call ?? 0), () => `call ${call} of ${key} is decided twice`)
    checkNotDecided(idOfKey(key), stored)
    const targets = [...new Set(frames.map(({ target }) => target))]
    targets.forEach(target => {
      this.#checkNotClosed(target)
    })
    this.#admitBytes(payer, frames.reduce((sum, { bytes }) => sum + chargedBytes(bytes.length), 0))
    if (stored == null) {
      this.#admitId(payer, now)
    }
    const number = this.#count(frames.reduce((sum, { count }) => sum + count, 1))
    const transaction = this.#begin(key, { number, peer, payer }, now)
    for (const frame of frames) {
      this.#stage(transaction, frame)
    }
    const decision = { phase: 'decided', outcome: 'commit', firstSequence: number + 1 } as const
    this.#put(
      key,
      { ...UNUSED, ...decision, ...userOf(peer, payer), number, beganMs: now.wallMs, targets, call, acks },
      now
    )

    return transaction
  }

  /** Ends a decided transaction, once its records are written and its groups have its offsets or acknowledgements. */
  finish (key: string, now: Now): void {
    const stored = this.get(key)
    invariant(stored?.phase === 'decided', () => `${key} is finished, and is ${stored?.phase}`)
    this.#putIdle(key, stored, now)
  }

  /**
   * Aborts an id's open transaction against its producer's will, and so ends the producer's epoch. Returns false if the
   * id has no open transaction.
   */
  abort (key: string, now: Now): boolean {
    const stored = this.get(key)
    if (stored?.phase === 'open') {
      this.#raise(key, stored, stored.producer, now)
    }

    return stored?.phase === 'open'
  }

  /**
   * Refuses a target from now on, and aborts the open transactions that write to it. Returns the decided transactions
   * that write to it.
   */
  close (target: StreamId, now: Now): Unfinished[] {
    if (!this.#closed.has(target)) {
      this.#closed.add(target)
      this.#changes.push([CLOSED + target, new Uint8Array(0)])
    }

    return this.drain(target, now)
  }

  /** Aborts the open transactions that write to a target. Returns the decided transactions that write to it. */
  drain (target: StreamId, now: Now): Unfinished[] {
    return [...this.#unfinished.values()].filter(({ key }) =>
      this.get(key)!.targets.includes(target) && !this.abort(key, now)
    )
  }

  /**
   * Raises a stream's fence (see `fenceOf`) to a new partition count. Returns the decided transactions that write to
   * any of its partitions.
   */
  fence (whole: StreamId, partitions: number, isPartition: (target: StreamId) => boolean): Unfinished[] {
    if (partitions > this.fenceOf(whole)) {
      this.#fences.set(whole, partitions)
      this.#changes.push([FENCE + whole, StoredFence.encode({ partitions })])
    }

    return [...this.#unfinished.values()].filter(({ key }) =>
      this.get(key)!.phase === 'decided' && this.get(key)!.targets.some(isPartition)
    )
  }

  /**
   * Extends the timeouts of open transactions after a period of overload, during which their producers had to wait for
   * the cluster. The extension is `EXCUSED_SHARE` of that period. This is better than aborting the transactions,
   * because open transactions block no reader, and repeating them would add to the overload.
   */
  excuse (overloadedMs: number): void {
    for (const transaction of this.#unfinished.values()) {
      if (this.get(transaction.key)!.timeoutMs >= EXCUSED_TIMEOUT_MS_MIN) {
        transaction.sinceMs += overloadedMs * EXCUSED_SHARE
      }
    }
  }

  /**
   * Aborts the transactions that have timed out. Deletes the ids that have been idle for too long, and the entries for
   * purged streams. Returns the ids whose transactions were aborted.
   */
  expire (now: Now, isPurged: (stream: StreamId) => boolean): string[] {
    const late = [...this.#unfinished.values()].filter(({ key, sinceMs }) =>
      now.ms - sinceMs >= this.get(key)!.timeoutMs && this.abort(key, now)
    )
    while (this.#dropOldest(this.#kafkaIds, now.ms - KAFKA_ID_KEPT_MS));
    while (this.#dropOldest(this.#nativeIds, now.ms - ID_KEPT_MS_MIN));
    for (const [prefix, streams] of [[CLOSED, this.#closed], [FENCE, this.#fences]] as const) {
      for (const stream of [...streams.keys()].filter(isPurged)) {
        streams.delete(stream)
        this.#changes.push([prefix + stream, undefined])
      }
    }

    return late.map(({ key }) => idOfKey(key))
  }

  /** Records that all records which no transaction needs any longer were trimmed from the coordinator's stream. */
  cleaned (clean: Pick<StoredCoordinator, 'cleanAsOf' | 'cleanFrom' | 'hasResidue' | 'held'>, now: Now): void {
    this.#putSelf({ ...this.#self, ...clean, cleanedMs: now.wallMs })
  }

  #idsLike (key: string): Map<string, StoredId> {
    return key.startsWith(KAFKA) ? this.#kafkaIds : this.#nativeIds
  }

  #checkNotClosed (target: StreamId): void {
    if (this.#closed.has(target)) {
      throw new Refusal('closed', `Stream ${target} is locked, or a lock of it has begun`)
    }
  }

  #admitId (peer: string, now: Now): void {
    while (!this.#idShares.admits(peer, 1)) {
      if (!this.#dropOldest(this.#kafkaIds, now.ms - ID_KEPT_MS_MIN)) {
        throw new Refusal('busy', 'The coordinator has too many transactional ids that were used within an hour')
      }
    }
  }

  #admitBytes (peer: string, bytes: number): void {
    if (!this.#byteShares.admits(peer, bytes)) {
      throw new Refusal('busy', `The coordinator has ${this.#byteShares.total} bytes of unfinished transactions`)
    }
  }

  /**
   * Deletes the id that has been idle the longest, if it was last used before `beforeMs`. Returns true if it deleted an
   * id.
   */
  #dropOldest (ids: Map<string, StoredId>, beforeMs: number): boolean {
    for (const [key, { peer, payer = peer, phase, number }] of ids) {
      if (this.#usedMs.get(key)! >= beforeMs) {
        break
      }
      if (phase === 'idle') {
        if (ids === this.#nativeIds && number > this.#self.forgotten) {
          this.#putSelf({ ...this.#self, forgotten: number })
        }
        ids.delete(key)
        this.#usedMs.delete(key)
        this.#idShares.add(payer, -1)
        this.#changes.push([key, undefined])
        return true
      }
    }

    return false
  }

  /** Reserves `amount` new numbers for transactions or for the sequences of their records, and returns the first. */
  #count (amount: number): number {
    const first = this.#self.counter
    this.#putSelf({ ...this.#self, counter: first + Math.max(1, amount) })

    return first
  }

  #begin (key: string, stored: Pick<StoredId, 'number' | 'peer' | 'payer'>, now: Now): Unfinished {
    const transaction = new Unfinished(key, stored.number, payerOf(stored), now.ms)
    this.#unfinished.set(key, transaction)

    return transaction
  }

  #stage (transaction: Unfinished, { target, count, bytes }: FrameToStage): void {
    if (!this.#self.hasResidue) {
      this.#putSelf({ ...this.#self, hasResidue: true })
    }
    this.#stagings++
    this.#byteShares.add(transaction.payer, chargedBytes(bytes.length))
    this.#changes.push([transaction.add(target, count, bytes.length).key, bytes])
  }

  #raise (key: string, stored: StoredId, previous: ProducerEpoch | undefined, now: Now): void {
    const { id, epoch } = stored.producer!
    const producer = epoch < EPOCH_MAX ? { id, epoch: epoch + 1 } : { id: this.#newProducerId(), epoch: 0 }
    this.#putIdle(key, { ...stored, producer, previous, outcome: undefined, sequences: [] }, now)
  }

  /**
   * Makes an id idle, and deletes its staged frames. The id's new state is written first: if the deletions are lost,
   * the next load deletes the frames that no transaction owns.
   */
  #putIdle (key: string, stored: StoredId, now: Now): void {
    this.aborts += Number(stored.phase === 'open')
    this.#put(key, { ...stored, ...IDLE }, now)
    const transaction = this.#unfinished.get(key)
    if (transaction != null) {
      this.#unfinished.delete(key)
      this.#byteShares.add(transaction.payer, -transaction.chargedBytes)
      for (const batch of transaction.batches) {
        this.#changes.push([batch.key, undefined])
      }
    }
  }

  #put (key: string, changed: Omit<StoredId, 'usedMs'>, now: Now): void {
    const ids = this.#idsLike(key)
    const before = ids.get(key)
    const stored = { ...changed, usedMs: now.wallMs }
    if (before != null) {
      ids.delete(key)
      this.#idShares.add(payerOf(before), -1)
    }
    ids.set(key, stored)
    this.#usedMs.set(key, now.ms)
    this.#idShares.add(payerOf(stored), 1)
    this.#changes.push([key, StoredId.encode(stored)])
  }

  #putSelf (self: StoredCoordinator): void {
    this.#self = self
    this.#changes.push([SELF, StoredCoordinator.encode(self)])
  }
}

function userOf (peer: string, payer: string): Pick<StoredId, 'peer' | 'payer'> {
  return { peer, payer: payer === peer ? undefined : payer }
}

function payerOf ({ peer, payer = peer }: Pick<StoredId, 'peer' | 'payer'>): string {
  return payer
}

function isSame (a: ProducerEpoch, b: ProducerEpoch | undefined): boolean {
  return a.id === b?.id && a.epoch === b.epoch
}

function checkLimits ({ targets, sequences, groups }: StoredId): void {
  if (new Set([...targets, ...sequences.map(({ target }) => target)]).size > TRANSACTION_TARGETS_MAX) {
    throw new Refusal(
      'overLimit',
      `A transactional producer can write to at most ${TRANSACTION_TARGETS_MAX} partitions`
    )
  }
  if (groups.length > TRANSACTION_GROUPS_MAX) {
    throw new Refusal('overLimit', `A transaction can have the offsets of at most ${TRANSACTION_GROUPS_MAX} groups`)
  }
}

function checkNotDecided (id: string, stored: StoredId | undefined): void {
  if (stored?.phase === 'decided') {
    throw new Refusal('concurrent', `The last transaction of ${id} is still being written`)
  }
}
