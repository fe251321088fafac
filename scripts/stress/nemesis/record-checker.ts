/**
 * The checks of Jepsen's Kafka test, for one partition, while it is written and read. Pure, so that tests can show that
 * it detects violations.
 */
import { examplesOf } from './line-checker.js'

interface Sent {
  readonly producer: string
  /** counts the events of the checker */
  readonly sentAt: number
  /** undefined if it isn't known yet, and for records that become readable after their acknowledgement */
  writtenAt?: number
  outcome?: 'acknowledged' | 'aborted'
  acknowledgedOffset?: number | undefined
  offset?: number
}

/** Records are identified by their values. One consumer reads them in order, and may start again at any offset. */
export class RecordChecker {
  readonly #name: string
  readonly #records = new Map<string, Sent>()
  /** records that were acknowledged and not read yet */
  readonly #unread = new Map<string, Sent>()
  readonly #values = new Map<number, string>()
  /** of each producer's records that were read, the one that it sent last */
  readonly #latest = new Map<string, string>()
  readonly #anomalies = new Set<string>()
  #events = 0
  #acknowledged = 0

  constructor (name: string) {
    this.#name = name
  }

  get anomalies (): string[] {
    return examplesOf([...this.#anomalies]).map(anomaly => `${this.#name}, ${anomaly}`)
  }

  /** true if every acknowledged record was read */
  get isComplete (): boolean {
    return this.#unread.size === 0
  }

  get summary (): string {
    const aborted = [...this.#records.values()].filter(({ outcome }) => outcome === 'aborted').length

    return `${this.#name}: ${this.#acknowledged} records acknowledged, ${aborted} aborted or refused, ${this.#values.size} read`
  }

  sent (producer: string, value: string): void {
    this.#records.set(value, { producer, sentAt: this.#events++ })
  }

  /** Notes that a record is in the partition. `offset` is undefined if the answer had none. */
  acknowledged (value: string, offset?: number): void {
    const record = this.#records.get(value)!
    record.writtenAt = this.#events++
    record.acknowledgedOffset = offset
    this.committed(value)
  }

  /** Notes that a record's transaction is committed, so that it is or will be in the partition. */
  committed (value: string): void {
    const record = this.#records.get(value)!
    record.outcome = 'acknowledged'
    this.#acknowledged++
    if (record.offset == null) {
      this.#unread.set(value, record)
    }
    this.#compare(value, record)
  }

  /** Notes that a record must not be in the partition: its transaction was aborted, or its batch refused. */
  aborted (value: string): void {
    const record = this.#records.get(value)!
    record.outcome = 'aborted'
    this.#compare(value, record)
  }

  read (offset: number, value: string): void {
    const record = this.#records.get(value)
    const before = this.#values.get(offset) ?? value
    this.#values.set(offset, value)
    if (before !== value) {
      this.#anomalies.add(`inconsistent offset: ${offset} was read as ${before} and as ${value}`)
    }
    if (record == null) {
      this.#anomalies.add(`never sent: ${value} at offset ${offset}`)
    } else if (record.offset == null) {
      record.offset = offset
      this.#unread.delete(value)
      this.#compare(value, record)
      this.#checkOrder(value, record)
      this.#reportLost(({ writtenAt = Infinity }) => writtenAt < record.sentAt)
    } else if (record.offset !== offset) {
      this.#anomalies.add(`duplicate: ${value} is at offsets ${record.offset} and ${offset}`)
    }
  }

  /** Reports the acknowledged records that weren't read. Call it once the consumer has had its time. */
  finish (): void {
    this.#reportLost(() => true)
  }

  #compare (value: string, { outcome, offset, acknowledgedOffset = offset }: Sent): void {
    if (offset != null && outcome === 'aborted') {
      this.#anomalies.add(`aborted read: ${value} is at offset ${offset}`)
    }
    if (offset != null && offset !== acknowledgedOffset) {
      this.#anomalies.add(`wrong offset: ${value} was acknowledged at ${acknowledgedOffset}, and is at ${offset}`)
    }
  }

  #checkOrder (value: string, { producer, sentAt }: Sent): void {
    const latest = this.#latest.get(producer) ?? value
    if (this.#records.get(latest)!.sentAt > sentAt) {
      this.#anomalies.add(`reordered: ${value} comes after ${latest}`)
    } else {
      this.#latest.set(producer, value)
    }
  }

  #reportLost (isDue: (record: Sent) => boolean): void {
    for (const [value, record] of this.#unread) {
      if (isDue(record)) {
        this.#unread.delete(value)
        this.#anomalies.add(`lost: ${value} was acknowledged with offset ${record.acknowledgedOffset ?? 'unknown'}`)
      }
    }
  }
}
