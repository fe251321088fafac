/** Stages the record batches of a Kafka producer, which the masters of their partitions have checked. */
import { CatenaryError, StreamLockedError } from '../../../base/errors.js'
import { BlockCursor, bytesEqual, Codec, decodeRecord, encodeRecord, Frame, parseFrame } from '../../../chain/index.js'
import { Refusal } from '../rules/refusal.js'
import { kafkaKey } from '../rules/transaction-state.js'
import type { StreamId } from '../../../chain/index.js'
import type { CatalogActor } from '../../../cluster/catalog.js'
import type { StagedRecords, StageRequest, StageResult } from '../protocol/transaction.pb.js'
import type { TransactionCoordinator } from './transaction-coordinator.js'

type Catalog = Pick<CatalogActor, 'byStream' | 'whyGone'>

/** Stages batches in their order. Resolves with the result of each, once all are committed. */
export async function stageRecords (
  { id, batches }: StageRequest,
  coordinator: TransactionCoordinator,
  catalog: Catalog
): Promise<StageResult[]> {
  return await coordinator.answer(async () => {
    const admissions = batches.map(async ({ target }) => await coordinator.targets.admit(target))
    await Promise.allSettled(admissions)
    const results: StageResult[] = []
    // Once a batch for a target is refused, later batches for that target must be refused too, even if their sequences
    // fit.
    const refusals = new Map<StreamId, StageResult>()
    for (const [index, batch] of batches.entries()) {
      const { target, producer } = batch
      try {
        coordinator.state.checkProducer({ id, producer })
        await admissions[index]
        results.push(
          refusals.get(target) ?? {
            before: await coordinator.targets.charging(
              [{ target, bytes: batch.frame }],
              async () => await stageBatch(id, batch, coordinator, catalog)
            ),
            message: ''
          }
        )
      } catch (err) {
        if (!(err instanceof Refusal || err instanceof CatenaryError)) {
          throw err
        }
        refusals.set(target, { before: 0, refused: refusedFor(err), message: err.message })
        results.push(refusals.get(target)!)
      }
    }

    return results
  })
}

/** Stages a batch. Returns how many records the transaction had for the target before this batch. */
async function stageBatch (
  id: string,
  { target, producer, sequence, frame: bytes, codec }: StagedRecords,
  coordinator: TransactionCoordinator,
  catalog: Catalog
): Promise<number> {
  const frame = parseFrame(bytes)
  // The bytes are copied, because a view of them would keep the whole request in memory while the frame is cached.
  const staged = { target, count: frame.count, bytes: new Uint8Array(bytes) }
  const isRemoved = (stream: StreamId): boolean => catalog.whyGone(stream) != null
  const { before, isRepeat } = coordinator.state.stage({ id, producer }, sequence, staged, coordinator.now, isRemoved)
  coordinator.targets.codecs.set(target, codec ?? Codec.none)
  const hasRecords = catalog.byStream(target)?.genesis.descriptor.settings.content === 'records'
  // A client that has given up on a batch may reuse its sequences for other records. So a repeat must also have the
  // same records.
  if (isRepeat && !await hasSameRecords({ id, target, before, frame, hasRecords }, coordinator)) {
    throw new Refusal('outOfOrder', `The transaction has other records with sequence ${sequence}`)
  }

  return before
}

interface Repeat {
  readonly id: string
  readonly target: StreamId
  /** index of the frame's first record among the transaction's records for the target */
  readonly before: number
  readonly frame: Frame
  readonly hasRecords: boolean
}

/**
 * Returns true if a repeated frame has the same records as those that were staged with its sequences. The timestamps of
 * the records are ignored.
 */
async function hasSameRecords (
  { id, target, before, frame, hasRecords }: Repeat,
  coordinator: TransactionCoordinator
): Promise<boolean> {
  const { batches } = coordinator.state.unfinished.get(kafkaKey(id))!.byTarget.get(target)!
  const timeless = (data: Uint8Array): Uint8Array =>
    hasRecords ? encodeRecord({ ...decodeRecord(data), time: undefined }) : data
  await coordinator.save()
  const given = new BlockCursor(frame)
  let from = 0
  for (const { key, count } of batches) {
    if (from + count > before && from < before + frame.count) {
      const bytes = await coordinator.log.get(key)
      if (bytes == null) {
        throw new Refusal('invalidState', `The transaction of ${id} has ended`)
      }
      for (const staged = new BlockCursor(new Frame(bytes)); staged.next();) {
        if (from + staged.index >= before && given.next() && !bytesEqual(timeless(staged.data), timeless(given.data))) {
          return false
        }
      }
    }
    from += count
  }

  return true
}

function refusedFor (err: Refusal | CatenaryError): Exclude<Refusal['reason'], 'concurrent'> {
  if (err instanceof Refusal) {
    return err.reason === 'concurrent' ? 'busy' : err.reason
  }

  return err instanceof StreamLockedError ? 'closed' : 'busy'
}
