/**
 * Mistakes in compactions. All nodes drop a live record, keep a superseded one, or drop a tombstone early, so that the
 * votes agree. A master seals without the votes of others. Erasures don't reach companions.
 */
import { SealVoter } from '../../../src/actors/lifecycle/seal-voter.js'
import { SealReason } from '../../../src/chain/index.js'
import { CatalogActor } from '../../../src/cluster/catalog.js'
import { KeyTable } from '../../../src/features/tables/rules/key-table.js'
import { Marks } from '../../../src/features/tables/rules/marks.js'
import type { BrokenNode } from './world.js'

export const COMPACTION_MISTAKES: readonly BrokenNode[] = [
  'dropped-record',
  'kept-record',
  'unvoted-seal',
  'early-tombstone',
  'unerased-copy'
]

/** Makes these marks leave out their first survivor. */
export function dropFirst (marks: Marks): Marks {
  const encoded = marks.encoded.bind(marks)
  marks.encoded = async function* () {
    let dropped = 0
    for await (const survivors of encoded()) {
      yield survivors.filter(() => dropped++ > 0)
    }
  }

  return marks
}

/** Makes these mistakes, until the returned function is called. */
export function miscompact (mistakes: readonly BrokenNode[]): () => void {
  const { of } = Object.getOwnPropertyDescriptors(Marks)
  const mark = Marks.of.bind(Marks)
  if (mistakes.includes('dropped-record')) {
    Marks.of = async (input, plan) => dropFirst(await mark(input, plan))
  }
  if (mistakes.includes('early-tombstone')) {
    Marks.of = async (input, plan) => await mark(input, { ...plan, dropBelow: plan.horizon.height })
  }
  const { ordinal } = Object.getOwnPropertyDescriptors(KeyTable.prototype)
  if (mistakes.includes('kept-record')) {
    Object.defineProperty(KeyTable.prototype, 'ordinal', { get: () => -1 })
  }
  const { collect } = Object.getOwnPropertyDescriptors(SealVoter.prototype)
  if (mistakes.includes('unvoted-seal')) {
    SealVoter.prototype.collect = async function (shard, seal) {
      return (await collect.value!.call(this, shard, seal)).slice(
        0,
        seal.reason === SealReason.compacted ? 1 : undefined
      )
    }
  }
  const { lastDueOf } = Object.getOwnPropertyDescriptors(CatalogActor.prototype)
  if (mistakes.includes('unerased-copy')) {
    CatalogActor.prototype.lastDueOf = function (stream) {
      return this.lastDue.get(stream)
    }
  }

  return () => {
    Object.defineProperties(Marks, { of })
    Object.defineProperties(KeyTable.prototype, { ordinal })
    Object.defineProperties(SealVoter.prototype, { collect })
    Object.defineProperties(CatalogActor.prototype, { lastDueOf })
  }
}
