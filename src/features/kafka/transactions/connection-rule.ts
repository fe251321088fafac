/**
 * Keeps a delayed request from reaching a producer's next transaction, which has the same epoch. A client repeats an
 * unanswered request on a new connection. So a request counts only if it arrives on the connection of the id's previous
 * request, or on one that was opened after that.
 */
import { lruCache } from '../../../base/lru-cache.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import type { Clock } from '../../../base/clock.js'
import type { ProducerEpoch } from '../../transactions/rules/pb/transaction-state.pb.js'
import type { Session } from '../session.js'

export const IDS_HEARD_MAX = 16_384

interface Heard {
  readonly producer: ProducerEpoch
  readonly connection: Session['connection']
  readonly atMs: number
}

export class ConnectionRule {
  readonly #clock: Pick<Clock, 'nowMs'>
  /** the last request of an unknown id may have been this late */
  #unknownMs: number
  readonly #heard = lruCache<string, Heard>(IDS_HEARD_MAX, ({ atMs }) => {
    this.#unknownMs = Math.max(this.#unknownMs, atMs)
  })

  /** @param loadedMs - when the coordinator has taken over from one that may have had requests; -Infinity if none */
  constructor (clock: Pick<Clock, 'nowMs'>, loadedMs: number) {
    this.#clock = clock
    this.#unknownMs = loadedMs
  }

  /**
   * Checks a request with the current epoch, and makes it the id's previous one.
   *
   * @throws {KafkaError} at which a client that is still there repeats it. The connection is closed after the response
   */
  check (id: string, producer: ProducerEpoch, { connection }: Session): void {
    const last = this.#heard.get(id)
    const isNewEpoch = last != null && (last.producer.id !== producer.id || last.producer.epoch < producer.epoch)
    if (!isNewEpoch && last?.connection !== connection && connection.openedMs <= (last?.atMs ?? this.#unknownMs)) {
      connection.closeAfterResponse()
      throw new KafkaError(KAFKA.coordinatorLoadInProgress, `The connection is older than the last request of ${id}`)
    }
    this.note(id, producer, { connection })
  }

  /** Makes a request the id's previous one. */
  note (id: string, producer: ProducerEpoch, { connection }: Pick<Session, 'connection'>): void {
    this.#heard.set(id, { producer, connection, atMs: this.#clock.nowMs() })
  }
}
