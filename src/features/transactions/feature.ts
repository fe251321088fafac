import { kindOf } from '../../chain/index.js'
import { served } from '../../node/served.js'
import { groups } from '../groups/feature.js'
import { ResidueEraser } from './node/residue-eraser.js'
import { NodeTransactionService } from './node/transaction-service.js'
import { TRANSACTION } from './protocol/calls.js'
import type { Feature, NodeFeature } from '../../node/feature.js'
import type { StreamRules } from '../../node/stream-rules.js'

export interface TransactionsFeature extends NodeFeature {
  readonly transaction: NodeTransactionService
}

export const transactions: Feature<TransactionsFeature> = {
  name: 'transactions',
  create (core, use) {
    const transaction = new NodeTransactionService({
      ...core,
      services: { ...core.services, group: use(groups).group }
    })
    const residue = new ResidueEraser(core)

    return {
      transaction,
      services: [transaction, residue],
      protocols: [served(TRANSACTION, transaction)],
      rules: { ...rulesOf(transaction), beforeSearch: async stream => await residue.beforeSearch(stream) },
      copies: residue,
      // A coordinator keeps its own copy of staged records, and drops those whose target was removed.
      losses: { records: 'unaffected', durability: 'unaffected', stream: 'unaffected' }
    }
  }
}

/** Returns the rules that inform the coordinators when a target stream changes. */
function rulesOf (service: NodeTransactionService): StreamRules {
  return {
    async change ({ stream, descriptor: { settings: { partitions } } }, asked, apply) {
      if (asked.type === 'lock') {
        return await service.closingFor(stream, apply)
      }
      const result = await apply()
      const change = asked.type === 'settings' && !asked.isDryRun ? asked.change : {}
      if (change.placedKeys === true && partitions != null) {
        // After this change, the client checks that every key of the stream is in the right partition. So the records
        // of unfinished transactions have to be written first.
        await service.drain(stream)
      } else if (
        ['compact', 'segmentBytes', 'recordBytesMax', 'keyIndex', 'placedKeys'].some(setting => setting in change)
      ) {
        await service.formatChanged(stream)
      }

      return result
    },
    // The shards let a coordinator trim its stream up to any height, because only the coordinator knows which records
    // its transactions still need.
    allowance: async ({ descriptor }) =>
      kindOf(descriptor.settings.name).name === 'coordinator' ? { trimBefore: Infinity } : {},
    checkGrowth: async stream => await service.checkGrowth(stream),
    beforeFence: async (stream, partitions) => await service.beforeFence(stream, partitions)
  }
}
