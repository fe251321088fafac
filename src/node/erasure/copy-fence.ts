/**
 * Refuses the copy of a record that an erasure has covered since the copier read it. The search of a target only finds
 * the copies that are there, and a frozen pipeline can write its copy at any later time.
 */
import { BusyError, ErasedError, StaleCopyError } from '../../base/errors.js'
import { isInAscending } from '../../chain/heights.js'
import { BlockCursor, PROBE_SEQUENCE } from '../../chain/index.js'
import { sourceOfProducer } from '../../chain/producer.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { searches, unsearchedBelow } from '../../cluster/state/searches.js'
import { stepsSince } from '../../cluster/state/steps.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { AppendRequest } from '../../protocols/append/service.js'
import type { CatchUpGate } from '../components/catch-up-gate.js'

export interface CopyFenceOptions {
  readonly catalog: Pick<CatalogActor, 'erasedIn' | 'lastRecoveryOf' | 'state'>
  readonly catchUpGate: Pick<CatchUpGate, 'pending'>
}

/**
 * Checks a frame immediately before it is written. The sequence of a copy is the height of its original plus one.
 *
 * @throws {ErasedError} with the height of an original that is erased
 * @throws {StaleCopyError} if an original may be among the records that a search couldn't see
 * @throws {BusyError} while this node may have missed an erasure
 */
export function checkCopies (
  { frame, producerName, readSince = 0 }: AppendRequest,
  { catalog, catchUpGate }: CopyFenceOptions
): void {
  const source = sourceOfProducer(producerName)
  if (source == null || frame.sequence === 0 || frame.sequence === PROBE_SEQUENCE) {
    return
  }
  if (catchUpGate.pending() != null) {
    throw new BusyError('This node is catching up with the erasures, and accepts no copies until then')
  }
  const from = frame.sequence - 1
  const erased = catalog.erasedIn(source, { from, to: Number(frame.lastSequence) })
  if (erased.length > 0) {
    for (const cursor = new BlockCursor(frame); cursor.next();) {
      if (isInAscending(erased, cursor.sequence - 1)) {
        throw new ErasedError(cursor.sequence - 1)
      }
    }
  }
  // Only a new read shows which of these records are left, such as the survivors of a compaction.
  const steps = stepsSince(partOf(catalog.state, searches).get(source) ?? [], readSince)
  const recoveredBelow = catalog.lastRecoveryOf(source)?.recovery.resumeAt ?? 0
  if (steps.length > 0 && from < Math.max(unsearchedBelow(steps), recoveredBelow)) {
    throw new StaleCopyError(from, steps.at(-1)!.last + 1)
  }
}
