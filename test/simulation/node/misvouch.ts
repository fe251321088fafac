/**
 * Mistakes in quorum reads. In each of them, a shard vouches for an answer that may lack acknowledged records: it
 * doesn't wait until its log is committed, it is in doubt, or its log ends with a seal.
 */
import { SegmentOwner } from '../../../src/actors/shard/segment-owner.js'
import { NodeFindService } from '../../../src/features/tables/node/keys/find-service.js'
import { patch } from '../patch.js'
import type { BrokenNode } from './world.js'

export const VOUCHING_MISTAKES: readonly BrokenNode[] = ['unawaited-log', 'vouched-in-doubt', 'vouched-after-seal']

/** Makes these mistakes, until the returned function is called. */
export function misvouch (mistakes: readonly BrokenNode[]): () => void {
  const undos = [
    patch(SegmentOwner.prototype, 'vouchesFor', right =>
      function (this: SegmentOwner, master) {
        const { doubt, sealAppended } = this.status

        return right.call(this, master) ||
          (mistakes.includes('vouched-in-doubt') && doubt != null) ||
          (mistakes.includes('vouched-after-seal') && sealAppended)
      })
  ]
  if (mistakes.includes('unawaited-log')) {
    undos.push(patch(NodeFindService.prototype, 'awaitLog', () => async () => true))
  }

  return () => undos.forEach(undo => undo())
}
