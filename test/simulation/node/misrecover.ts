/**
 * Mistakes in recoveries: a successor that uses the heights of lost blocks again, a pipeline that trusts a checkpoint
 * from before its target's recovery, a group that keeps its fences, nodes that don't ask their catalog, and a backup
 * that cuts the catalog first.
 */
import { GroupCoordinator } from '../../../src/features/groups/node/coordinator.js'
import { inCutOrder } from '../../../src/features/backup/copy/cut-order.js'
import {
  BlockKind,
  decodeSeal,
  encodeDescriptor,
  encodeSeal,
  recoveryOf,
  signRecovery
} from '../../../src/chain/index.js'
import { logOf } from '../../../src/client/admin/choose-cut.js'
import { Recoverer } from '../../../src/client/admin/recover.js'
import { PipelineLock } from '../../../src/features/pipelines/client/pipeline-lock.js'
import { CatalogActor } from '../../../src/cluster/catalog.js'
import { Remains } from '../../../src/chain/log/seal-by-recovery.js'
import { controlFrame } from '../../../src/chain/log/control-frames.js'
import { OPERATOR, signerOf } from './keys.js'
import type { BrokenNode } from './world.js'

export const RECOVERY_MISTAKES: readonly BrokenNode[] = [
  'no-gap',
  'trusted-checkpoint',
  'old-fences',
  'unlisted-recovery',
  'catalog-first'
]

/** Like `inCutOrder`, but cuts the catalog before all other streams. */
export const catalogFirst: typeof inCutOrder = async steps => {
  const catalog = await steps.catalog()

  return await inCutOrder({ ...steps, catalog: async () => catalog })
}

/** Makes these mistakes, until the returned function is called. */
export function misrecover (mistakes: readonly BrokenNode[]): () => void {
  const { sign } = Object.getOwnPropertyDescriptors(Recoverer.prototype)
  if (mistakes.includes('no-gap')) {
    // the smallest gap that verifiers accept
    Recoverer.prototype.sign = async function (plan, options, signal) {
      const { recovery: { timestamp, end }, seal: right, frames } = await sign.value!.call(this, plan, options, signal)
      const remains = await Remains.read(logOf(plan.cut, signal))
      const producers = remains.addProducers(timestamp)
      const seal = decodeSeal([...frames.at(-1)!.data()][0]!)
      const lastRecovery = { number: seal.successor!.number, gaps: 1 }
      const successorBytes = encodeDescriptor({ ...seal.successor!, baseHeight: end + 1, lastRecovery })
      const frame = remains.push(
        controlFrame(remains.log, BlockKind.seal, encodeSeal({ ...seal, successorBytes }), timestamp)
      )
      const claim = { ...right.certificate, hash: frame.lastHash, root: remains.tree.root() }
      const wrong = { frameBytes: frame.bytes, certificate: await signRecovery(claim, signerOf(OPERATOR)) }

      return { recovery: recoveryOf(wrong)!, seal: wrong, frames: [...producers, frame] }
    }
  }
  const { take } = Object.getOwnPropertyDescriptors(PipelineLock)
  if (mistakes.includes('trusted-checkpoint')) {
    PipelineLock.take = async (log, instance, ...rest) =>
      await take.value!(log, { ...instance, isOvertaken: async () => false }, ...rest)
  }
  const { happen } = Object.getOwnPropertyDescriptors(GroupCoordinator.prototype)
  if (mistakes.includes('old-fences')) {
    GroupCoordinator.prototype.happen = function (event) {
      if (event.type !== 'change' || event.change.fenceBase == null) {
        happen.value!.call(this, event)
      }
    }
  }
  const { checkSeal } = Object.getOwnPropertyDescriptors(CatalogActor.prototype)
  if (mistakes.includes('unlisted-recovery')) {
    CatalogActor.prototype.checkSeal = () => {}
  }

  return () => {
    Object.defineProperties(Recoverer.prototype, { sign })
    Object.defineProperties(PipelineLock, { take })
    Object.defineProperties(GroupCoordinator.prototype, { happen })
    Object.defineProperties(CatalogActor.prototype, { checkSeal })
  }
}
