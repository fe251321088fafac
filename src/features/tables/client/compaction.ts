/** The client's calls that start a compaction, delay compactions, and trim the results of earlier compactions. */
import { InvalidArgumentError } from '../../../base/errors.js'
import { NONCE_BYTES } from '../../../chain/index.js'
import { howToGet } from '../../../protocols/find/service.js'
import { COMPACTION } from '../protocol/calls.js'
import type { Partition } from '../../../client/partition.js'
import type { Partitions } from '../../../client/partitions/partitions.js'
import type { CompactionResult } from '../protocol/compaction.pb.js'

/** Implements `Stream.compact`. */
export async function compact (partitions: Partitions, signal: AbortSignal | undefined): Promise<CompactionResult> {
  await partitions.eachCurrent(signal, async (stream, signal) => {
    if (partitions.count > 1 && (await stream.provenDescriptor(signal)).settings.compact == null) {
      const { name, settings } = stream
      const remedy = howToGet(['--compact'], settings, partitions.counts.length > 1 ? false : undefined)
      throw new InvalidArgumentError(`${name} doesn't have the setting compact, so nothing was compacted. ${remedy}`)
    }
  })
  const results = await partitions.each(async partition => await compactOne(partition, signal))

  return results.reduce((sum, { bytesBefore, bytesAfter, records }) => ({
    bytesBefore: sum.bytesBefore + bytesBefore,
    bytesAfter: sum.bytesAfter + bytesAfter,
    horizon: sum.horizon,
    records: sum.records + records
  }))
}

async function compactOne (partition: Partition, signal: AbortSignal | undefined): Promise<CompactionResult> {
  const { connector, options: { clock } } = partition.context
  const request = { stream: partition.id, nonce: clock.randomHex(NONCE_BYTES) }
  while (true) {
    const result = await partition.callMaster(
      signal,
      async (master, signal) => connector.dialer(COMPACTION).compactStream(master, request, signal)
    )
    if (result != null) {
      return result
    }
  }
}

/** Keeps the master from compacting the partition for three minutes. With `release`, it ends that hold. */
export async function holdCompaction (partition: Partition, release: boolean, signal: AbortSignal): Promise<void> {
  const calls = partition.context.connector.dialer(COMPACTION)
  await partition.callMaster(
    signal,
    async (master, signal) => calls.holdCompaction(master, { stream: partition.id, release }, signal)
  )
}

/**
 * Asks the master of a companion, the stream that stores the survivors of compactions, to trim the survivors of earlier
 * compactions that are no longer needed. Only nodes may call this.
 */
export async function askToTend (companion: Partition, beforePlan: boolean, signal: AbortSignal): Promise<void> {
  const calls = companion.context.connector.dialer(COMPACTION)
  await companion.callMaster(
    signal,
    async (master, signal) => calls.tendCompanion(master, { stream: companion.id, beforePlan }, signal)
  )
}
