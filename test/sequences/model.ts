/** What a stream must contain: a list of everything that was written, and of what became of it. It does no I/O. */
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'

/** A record as a read returns it, without the padding of its value. A tombstone's value is empty. */
export interface Seen {
  readonly key: string
  readonly value: string
  readonly partition: number
  readonly height: number
  readonly token: string
}

/** Each value begins with this text, and ends with a number and `>`. */
export const VALUE_START = '<value '

export interface Written {
  readonly key: string
  readonly value: string
  /** the value of its header `customer` @default it has no header */
  customer?: string | undefined
  /** the size to which spaces fill up its value @default it has no padding */
  readonly bytes?: number
  /** the id that the stream must recognize, or must have forgotten if the record is lost */
  id?: string | undefined
  /** the peer id that has signed it */
  readonly author?: string | undefined
  /** the offset that a Kafka producer has got for it */
  acknowledgedAt?: number
  /** all records of a transaction have the same number */
  readonly transaction?: number | undefined
  /** where the first read has found it. That never changes */
  seen?: Seen
  /** the time of that read, by the monotonic clock */
  seenMs?: number
  gone?: 'trimmed' | 'compacted' | 'erased' | 'lost' | undefined
  /** the last operation may have either outcome, so the next read decides whether it is `gone` like this */
  maybe?: Written['gone']
  /** a restore may have cut it off after it was gone for another reason, which no read can tell */
  mayBeLost?: boolean
  isArchived?: boolean
}

/** The stream of a group's or a pipeline's results. Each has the key of a record, and its token as the value. */
export interface Results {
  /** the tokens that it must have, and those that it may have */
  needed: Set<string>
  allowed: Set<string>
}

/** The tokens of the records that a share group has accepted, with a confirmation and without one. */
export interface Accepted {
  readonly certain: Set<string>
  readonly possible: Set<string>
}

/** The features that a stream has got, and that can make it refuse others. */
export interface Shape {
  partitions: number
  isGrown: boolean
  isIndexed: boolean
  hasIndexedHeaders: boolean
  isCompacted: boolean
  isArchived: boolean
  isLocked: boolean
}

export function valuesByKey (records: ReadonlyArray<Pick<Seen, 'key' | 'value'>>): Record<string, string[]> {
  const values: Record<string, string[]> = {}
  for (const { key, value } of records) {
    ;(values[key] ??= []).push(value)
  }

  return values
}

export class StreamModel {
  readonly name: string
  /** in the order in which they were written, which counts for each key */
  readonly records: Written[] = []
  shape: Shape
  results: { group?: Results, pipeline?: Results } = {}
  /** undefined unless the stream has a share group */
  accepted: Accepted | undefined
  /** the nodes to which partitions were reassigned, as long as that is certain to apply */
  readonly assigned = new Map<number, readonly number[]>()
  /** true once a partition was reassigned, so that its copies may ignore the zones */
  wasAssigned = false
  /** true if nodes or cells were replaced after the stream was locked */
  mayLackLastShards = false
  /** the state when the last backup began */
  #backup:
    | Pick<StreamModel, 'shape' | 'results' | 'accepted'> & { readonly gone: ReadonlyArray<Written['gone']> }
    | undefined
  /** number of records when it ended */
  #backupEnd = 0

  constructor (name: string, partitions: number) {
    this.name = name
    this.shape = {
      partitions,
      isGrown: false,
      isIndexed: false,
      hasIndexedHeaders: false,
      isCompacted: false,
      isArchived: false,
      isLocked: false
    }
  }

  /** the records that every read must return */
  get live (): Seen[] {
    return this.records.flatMap(({ gone, seen }) => gone == null ? seen ?? [] : [])
  }

  /** Returns the live records with a value of the header `customer`. */
  ofCustomer (wanted: string): Seen[] {
    return this.records.flatMap(({ gone, seen, customer }) => gone == null && customer === wanted ? seen ?? [] : [])
  }

  /** Returns the keys whose previous value would return if these records were erased. The stream refuses that. */
  keysRevivedBy (tokens: readonly string[]): string[] {
    if (!this.shape.isIndexed || this.shape.isCompacted) {
      return []
    }
    const isErased = ({ token }: Seen): boolean => tokens.includes(token)
    const { live } = this

    return [...new Set(live.filter(isErased).map(({ key }) => key))].filter(key => {
      const ofKey = live.filter(seen => seen.key === key)
      return isErased(ofKey.at(-1)!) && !ofKey.every(isErased)
    })
  }

  /** which of a group and a pipeline the stream has */
  get resultKinds (): Array<keyof StreamModel['results']> {
    return (['group', 'pipeline'] as const).filter(kind => this.results[kind] != null)
  }

  /** Returns the live records that a read has found at least so long ago, in ms. */
  liveFor (ageMs: number): Seen[] {
    const timeMs = systemClock.nowMs() - ageMs

    return this.records.flatMap(({ gone, seen, seenMs = Infinity }) => gone == null && seenMs <= timeMs ? seen! : [])
  }

  /** the latest record of each key that isn't deleted */
  get table (): Map<string, Seen> {
    return new Map([...new Map(this.live.map(seen => [seen.key, seen]))].filter(([, { value }]) => value !== ''))
  }

  /** Compares a read of the whole stream with the model, and learns the positions of new records. */
  observe (read: readonly Seen[]): void {
    const found = new Set(read.flatMap(({ token, value }) => [token, value]))
    for (const record of this.records.filter(({ maybe }) => maybe != null)) {
      record.gone = found.has(record.seen?.token ?? record.value) ? undefined : record.maybe
      record.maybe = undefined
    }
    const live = this.records.filter(({ gone }) => gone == null)
    expect(valuesByKey(read), `the values of each key of ${this.name}`).to.deep.equal(valuesByKey(live))

    const left = [...read]
    for (const record of live) {
      const [seen] = left.splice(left.findIndex(({ key }) => key === record.key), 1)
      record.seen ??= { ...seen!, height: record.acknowledgedAt ?? seen!.height }
      record.seenMs ??= systemClock.nowMs()
      expect(seen, `the position of a record of ${this.name}`).to.deep.equal(record.seen)
    }
  }

  /** Compares the results of a group or a pipeline with the model: none is missing, repeated or out of order. */
  observeResults (of: keyof StreamModel['results'], read: ReadonlyArray<Pick<Seen, 'key' | 'value'>>): void {
    const results = this.results[of]!
    const found = new Set(read.map(({ value }) => value))
    const expected = this.records.flatMap(({ key, seen }) =>
      seen != null && (results.needed.has(seen.token) || (results.allowed.has(seen.token) && found.has(seen.token)))
        ? { key, value: seen.token }
        : []
    )
    expect(valuesByKey(read), `the results of the ${of} of ${this.name}`).to.deep.equal(valuesByKey(expected))
    this.results[of] = { needed: found, allowed: new Set() }
    if (of === 'pipeline') {
      this.#forwardErasures()
    }
  }

  /** @param kept - the first height that each partition keeps */
  trim (kept: ReadonlyArray<number | undefined>): void {
    for (const record of this.records) {
      if (record.seen != null && record.seen.height < (kept[record.seen.partition] ?? 0)) {
        record.gone ??= 'trimmed'
      }
    }
  }

  /** @param count - the number of records when the compaction began. It may or may not include later ones */
  compact (count: number): void {
    const lastOf = (records: Written[]): Map<string, Written> =>
      new Map(records.filter(({ gone }) => gone == null).map(record => [record.key, record]))
    const [before, now] = [lastOf(this.records.slice(0, count)), lastOf(this.records)]
    for (const [index, record] of this.records.entries()) {
      if (record.gone == null && record !== now.get(record.key)) {
        record[index < count && record !== before.get(record.key) ? 'gone' : 'maybe'] = 'compacted'
      }
    }
  }

  /** Returns the records that the erasure of this one destroys. */
  erase (token: string): Written[] {
    const index = this.records.findIndex(({ seen }) => seen?.token === token)
    const erased = this.records.slice(this.shape.isCompacted ? 0 : index, index + 1)
      .filter(({ key, gone }) => key === this.records[index]!.key && gone == null)
    for (const record of erased) {
      record.gone = 'erased'
    }
    this.#forwardErasures()

    return erased
  }

  /** A running pipeline erases the results of erased records, at a time of its own. */
  #forwardErasures (): void {
    for (const { gone, seen } of this.records) {
      if (gone === 'erased' && this.results.pipeline?.needed.delete(seen!.token) === true) {
        this.results.pipeline.allowed.add(seen!.token)
      }
    }
  }

  beginBackup (): void {
    const { shape, results, accepted } = this
    this.#backup = structuredClone({ shape, results, accepted, gone: this.records.map(({ gone }) => gone) })
  }

  endBackup (): void {
    this.#backupEnd = this.records.length
  }

  /**
   * Goes back to the last backup. Records from its duration may remain. The archive may know of later erasures.
   *
   * @returns the records that were erased since the backup, and can return
   */
  restore (withArchive: boolean): Written[] {
    const { shape, results, accepted, gone } = this.#backup!
    this.accepted = structuredClone(accepted)
    const erased = this.records.filter((record, index) => record.gone === 'erased' && gone[index] !== 'erased')
    for (const [index, record] of this.records.entries()) {
      const isKept = index < gone.length
      if (gone[index] != null) {
        record.gone = gone[index]
      } else if (!isKept && index >= this.#backupEnd) {
        record.gone = 'lost'
      } else if (isKept && (record.gone == null || !withArchive)) {
        record.gone = undefined
      } else {
        // the archive may know of a later trim or erasure
        record.maybe = record.gone ?? 'lost'
        record.mayBeLost ||= !isKept
      }
      record.isArchived = false
      record.seenMs = undefined
    }
    this.assigned.clear()

    const tokens = this.records.flatMap(({ seen }) => seen?.token ?? [])
    const then = (of: keyof typeof results): Results | undefined =>
      this.results[of] && { needed: new Set(results[of]?.needed), allowed: new Set(tokens) }
    // a stream that was created after the backup doesn't return
    this.results = { group: results.group && then('group'), pipeline: results.pipeline && then('pipeline') }
    for (const { seen } of erased) {
      this.results.pipeline?.needed.delete(seen!.token)
    }
    this.shape = { ...shape, isArchived: shape.isArchived || this.shape.isArchived }

    return erased
  }
}

/** @throws unless each transaction has all of its records or none, and no partition lacks a record before its last */
export function checkCut (models: readonly StreamModel[], before: ReadonlySet<Written>): void {
  const outcomes = new Map<number, Set<string>>()
  for (const { name, records } of models) {
    const ends = new Map(
      records.filter(({ gone, seen }) => gone == null && seen != null).map(({ seen }) => seen!)
        .sort((a, b) => a.height - b.height).map(({ partition, height }) => [partition, height])
    )
    for (const { gone, seen, transaction } of records.filter(record => before.has(record))) {
      if (gone === 'lost' && seen != null) {
        expect(seen.height, `a lost record of ${name}`).to.be.greaterThan(ends.get(seen.partition) ?? -1)
      }
      if (transaction != null && (gone == null || gone === 'lost')) {
        outcomes.set(transaction, (outcomes.get(transaction) ?? new Set()).add(gone ?? 'kept'))
      }
    }
  }
  const torn = [...outcomes].filter(([, { size }]) => size > 1).map(([transaction]) => transaction)
  expect(torn, 'the transactions that the restore has torn').to.deep.equal([])
}
