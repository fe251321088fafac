/** Mistakes of nodes with an archive. Each leaves out one rule of deletion. */
import { ArchiveClaim } from '../../../src/features/archive/node/archive-claim.js'
import { ArchiveEraser } from '../../../src/features/archive/node/archive-eraser.js'
import { ArchiveSweeper } from '../../../src/features/archive/node/archive-sweeper.js'
import { LocalCopyRemover } from '../../../src/features/archive/node/local-copy-remover.js'
import { SegmentObjects } from '../../../src/features/archive/node/segment-objects.js'
import { patch } from '../patch.js'
import type { StreamId } from '../../../src/chain/index.js'
import type { SimBucket } from './sim-store.js'
import type { BrokenNode } from './world.js'

export const ARCHIVE_MISTAKES: readonly BrokenNode[] = [
  'unrecorded-deletion',
  'early-deletion',
  'unchecked-deletion',
  'unclaimed-deletion',
  'ignored-lifecycle',
  'unread-object',
  'removed-rival',
  'swept-too-far',
  'swept-in-grace',
  'swept-without-delay',
  'unerased-object'
]

/**
 * Makes these mistakes, until the returned function is called.
 *
 * @param removed - the streams that were removed, and can be restored
 */
export function misarchive (
  mistakes: readonly BrokenNode[],
  bucket: SimBucket,
  removed: ReadonlySet<StreamId>
): () => void {
  const patches: Partial<Record<BrokenNode, () => () => void>> = {
    // a node deletes a copy that the catalog doesn't call archived
    'unrecorded-deletion': () =>
      patch(LocalCopyRemover.prototype, 'isArchived', right =>
        function (this: LocalCopyRemover, record) {
          return right.call(this, { ...record, number: record.number - 1 }) && record.state === 'sealed'
        }),
    'early-deletion': () => patch(LocalCopyRemover.prototype, 'keepLocalMsOf', () => () => 0),
    'unchecked-deletion': () => patch(SegmentObjects.prototype, 'confirmArchived', () => async () => {}),
    'unclaimed-deletion': () => patch(ArchiveClaim.prototype, 'confirm', () => async () => {}),
    'ignored-lifecycle': () => patch(ArchiveClaim.prototype, 'harmfulRules', () => async () => []),
    // an object counts as valid if its footer is
    'unread-object': () =>
      patch(SegmentObjects.prototype, 'verified', () =>
        async function (this: SegmentObjects, segment, object) {
          return await this.open(segment, object)
        }),
    // a valid object allows the deletion of all others, also of greater ones
    'removed-rival': () =>
      patch(SegmentObjects.prototype, 'removeSuperseded', () =>
        async function (this: SegmentObjects, valid) {
          for (const { key, number } of bucket.objectsOf(valid.stream)) {
            if (number === valid.number && key !== valid.key) {
              await this.remove(key)
            }
          }
        }),
    'swept-too-far': () =>
      patch(ArchiveSweeper.prototype, 'trimmedBelow', right =>
        function (this: ArchiveSweeper, stream) {
          const number = right.call(this, stream)
          return number === 0 ? 0 : number + 1
        }),
    'swept-in-grace': () =>
      patch(ArchiveSweeper.prototype, 'isPurged', right =>
        function (this: ArchiveSweeper, stream) {
          return right.call(this, stream) || removed.has(stream)
        }),
    'swept-without-delay': () => patch(ArchiveSweeper.prototype, 'isTrimDue', () => () => true),
    'unerased-object': () => patch(ArchiveEraser.prototype, 'leftOf', () => async () => [])
  }
  const undo = mistakes.flatMap(mistake => patches[mistake]?.() ?? [])

  return () => {
    undo.forEach(undo => {
      undo()
    })
  }
}
