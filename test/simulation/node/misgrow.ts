/**
 * Mistakes when a stream gets more partitions. Each leaves out a rule that keeps the order of a key: masters accept
 * frames that were routed by an earlier count, writers route by the new one before all partitions are sealed, and a
 * reader or a group passes a fence without waiting for the other partitions.
 */
import { SegmentOwner } from '../../../src/actors/shard/segment-owner.js'
import { StreamReader } from '../../../src/client/partitions/partitioned-reader.js'
import { Partitions } from '../../../src/client/partitions/partitions.js'
import { GroupBarrier } from '../../../src/features/groups/node/group-barrier.js'
import type { BrokenNode } from './world.js'

export const GROWTH_MISTAKES: readonly BrokenNode[] = ['open-fence', 'hasty-writer', 'hasty-reader', 'hasty-group']

/** Makes these mistakes, until the returned function is called. */
export function misgrow (mistakes: readonly BrokenNode[]): () => void {
  const { append } = Object.getOwnPropertyDescriptors(SegmentOwner.prototype)
  if (mistakes.includes('open-fence')) {
    SegmentOwner.prototype.append = async function (request) {
      return await append.value!.call(this, { ...request, partitions: undefined })
    }
  }
  const { sealed } = Object.getOwnPropertyDescriptors(Partitions.prototype)
  if (mistakes.includes('hasty-writer')) {
    Partitions.prototype.sealed = async () => {}
  }
  const { barrier } = Object.getOwnPropertyDescriptors(StreamReader.prototype)
  if (mistakes.includes('hasty-reader')) {
    StreamReader.prototype.barrier = () => Infinity
  }
  const { pass } = Object.getOwnPropertyDescriptors(GroupBarrier.prototype)
  if (mistakes.includes('hasty-group')) {
    GroupBarrier.prototype.pass = async () => {}
  }

  return () => {
    Object.defineProperties(SegmentOwner.prototype, { append })
    Object.defineProperties(Partitions.prototype, { sealed })
    Object.defineProperties(StreamReader.prototype, { barrier })
    Object.defineProperties(GroupBarrier.prototype, { pass })
  }
}
