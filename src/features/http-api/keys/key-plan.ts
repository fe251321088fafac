/** Decides about the waiting requests of a key, as far as their records can be appended together. It does no I/O. */
import { encodeRecord, toText } from '../../../chain/index.js'
import { asListWithId } from '../write/request-records.js'
import { RequestSize } from '../write/request-size.js'
import { shortHashOf } from '../write/write-headers.js'
import { judgeRequest } from './key-rules.js'
import { NO_VALUE, unlessExpired, withState } from './key-state.js'
import type { KeyRequest, KeyVerdict } from './key-rules.js'
import type { NextState } from './key-state.js'
import type { KnownKey } from './known-key.js'
import type { ServedKey } from './served-key.js'

/** What one request does, if the key still has its known state. */
export interface PlannedStep {
  readonly verdict: KeyVerdict
  /** the records that the request writes */
  readonly blocks: readonly Uint8Array[]
  /** the state in the last of these records; undefined for a tombstone */
  readonly next?: NextState | undefined
}

/** Returns the steps for the first requests. There is at least one. */
export function planRequests (
  requests: readonly KeyRequest[],
  key: ServedKey,
  known: KnownKey,
  nowMs: number
): PlannedStep[] {
  const producers = new Map(known.producers)
  const size = new RequestSize(key.settings)
  const steps: PlannedStep[] = []
  // Its heights stay those from before the frame, because the new ones are still unknown.
  let state = unlessExpired(known.state, nowMs)
  const hasExpired = state == null && known.state != null
  let hasRecords = false
  for (const request of requests) {
    const { id, expected, producer } = request.headers
    // A list has one id. A request without values stores the key's end, and `If-Match` is compared with that end.
    const needsOwnFrame = expected != null || request.values.length === 0
    if ((id != null && steps.length > 0) || (needsOwnFrame && hasRecords)) {
      break
    }
    const last = producer && producers.get(producer.name)
    const verdict = judgeRequest(request, { partition: key.partition.id, state, hasExpired, last, nowMs })
    const next = typeof verdict.next === 'object'
      ? { ...verdict.next, before: state, count: request.values.length, producer }
      : undefined
    const blocks = verdict.next == null ? [] : blocksWith(request, key, next)
    if (hasRecords && !size.fits(blocks)) {
      break
    }
    try {
      size.add(blocks)
    } catch (err) {
      return [...steps, { verdict: { status: 413, reason: (err as Error).message }, blocks: [] }]
    }
    steps.push({ verdict, blocks, next })
    // The requests after a creation need its height.
    if (id != null || verdict.next === 'deleted' || (next != null && state == null)) {
      break
    }
    if (next != null) {
      hasRecords = true
      state = { ...state!, seq: next.seq, isClosed: next.isClosed }
    }
    if (next?.producer != null) {
      producers.set(next.producer.name, next.producer)
    }
  }

  return steps
}

/** Returns the records of a request, without a state and an id. */
export function plainBlocksOf ({ kind, values }: KeyRequest, key: ServedKey): readonly Uint8Array[] {
  const value = kind === 'delete' ? undefined : NO_VALUE

  return values.length > 0 ? values : [encodeRecord({ key: key.bytes, headers: [], value })]
}

/** Returns the records of a request. Its id gets a hash of the key, so that each key has its own ids. */
export function blocksWith (request: KeyRequest, key: ServedKey, next: NextState | undefined): readonly Uint8Array[] {
  const { id } = request.headers
  const plain = plainBlocksOf(request, key)
  const blocks = next == null ? plain : plain.with(-1, withState(plain.at(-1)!, next))

  return id == null ? blocks : asListWithId(blocks, `${shortHashOf(toText(key.bytes))}/${id}`)
}
