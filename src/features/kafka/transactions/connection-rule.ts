/**
 * Keeps a delayed request from becoming part of a producer's next transaction, which has the same epoch. A client
 * repeats an unanswered request on a new connection, so the original may still arrive on the old connection later. A
 * request is therefore only accepted on the connection of the transactional id's previous request, or on a connection
 * that was opened after that request.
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
  /** the latest time at which a transactional id that isn't in `#heard` may have sent a request */
  #unknownMs: number
  readonly #heard = lruCache<string, Heard>(IDS_HEARD_MAX, ({ atMs }) => {
    this.#unknownMs = Math.max(this.#unknownMs, atMs)
  })

  /**
   * @param loadedMs - when this coordinator took over from an earlier coordinator, which may have received requests
   * until then; -Infinity if no earlier coordinator can have received any
   */
  constructor (clock: Pick<Clock, 'nowMs'>, loadedMs: number) {
    this.#clock = clock
    this.#unknownMs = loadedMs
  }

  /**
   * Checks a request that has the current epoch, and records it as the id's latest request.
   *
   * @throws {KafkaError} if the connection is too old. The connection is closed after the response, and a client that
   * is still there repeats the request on a new connection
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

  /** Records a request as the id's latest request. */
  note (id: string, producer: ProducerEpoch, { connection }: Pick<Session, 'connection'>): void {
    this.#heard.set(id, { producer, connection, atMs: this.#clock.nowMs() })
  }
}
