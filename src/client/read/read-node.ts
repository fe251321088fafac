import { Cancellation } from '../../base/abort.js'
import { DeadlineError } from '../../base/errors.js'
import { TransferAwareClock } from '../../base/slow-transfers.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { ReadEvent, ReadRequest } from '../../protocols/read/service.js'
import type { ReaderContext } from './read-plan.js'

export interface NodeReadOptions {
  readonly signal: AbortSignal
  /**
   * returns the time limit for the node's next event, in ms. The time that the caller takes to handle an event doesn't
   * count
   */
  readonly limitMs: () => number
}

/**
 * Reads from one node. Once the node has reported the tail, its silence isn't an error: the read ends as if the node
 * had reported that no new blocks have arrived. The same happens if the node waits at the tail for longer than the
 * request allows.
 *
 * @throws {DeadlineError} if the node falls silent before it has reached the tail
 */
export async function* readNode (
  { connector, metadata, options: { clock } }: ReaderContext,
  peer: PeerAddresses,
  request: ReadRequest,
  { signal, limitMs }: NodeReadOptions
): AsyncGenerator<ReadEvent, void, undefined> {
  const abort = new Cancellation(signal)
  let wasAtTail = false
  let late: Error | undefined
  const arm = (): () => void => {
    const ms = limitMs()
    return new TransferAwareClock(clock, peer.peerId).after(ms, () => {
      late = new DeadlineError(`${peer.peerId} did not respond within ${ms} ms`)
      abort.abort(late)
    })
  }
  let disarm = arm()
  /** when the node's wait at the tail should be over, according to the request's `waitMs` */
  let overdueMs: number | undefined
  const answered = metadata.nodeHealth.expect(peer.peerId)
  try {
    for await (const event of connector.read(peer, request, abort.signal)) {
      disarm()
      answered()
      if (event.type === 'tail') {
        wasAtTail = true
        const nowMs = clock.nowMs()
        overdueMs ??= clock.nowMs() + request.waitMs
        if (nowMs >= overdueMs) {
          yield { type: 'end', reason: 'timeout' }
          return
        }
      }
      yield event
      disarm = arm()
    }
    abort.signal.throwIfAborted()
  } catch (err) {
    if (!wasAtTail || err !== late) {
      throw err
    }
    yield { type: 'end', reason: 'timeout' }
  } finally {
    disarm()
    answered()
    abort.release()
  }
}
