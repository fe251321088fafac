import { kindOf } from '../../chain/index.js'
import { served } from '../../node/served.js'
import { masteredOwner } from '../../node/services/mastered-owner.js'
import { CompactionVoter } from './node/compaction/compaction-voter.js'
import { Compactor } from './node/compaction/compactor.js'
import { companionAllowance, passReplicationOn, tendCompanion } from './node/compaction/companion.js'
import { FormerSurvivors } from './node/compaction/former-survivors.js'
import { NodeFindService } from './node/keys/find-service.js'
import { IndexHandover } from './node/keys/index-handover.js'
import { KeptIndexes } from './node/keys/kept-indexes.js'
import { KeyConditions } from './node/keys/key-conditions.js'
import { KeyIndexer } from './node/keys/key-indexer.js'
import { KeySearch } from './node/keys/key-search.js'
import { checkTableSettings } from './node/table-rules.js'
import { COMPACTION } from './protocol/calls.js'
import { FIND } from '../../protocols/find/calls.js'
import type { Feature } from '../../node/feature.js'

export const tables: Feature = {
  name: 'tables',
  create (core) {
    const keyIndexer = new KeyIndexer(core)
    const handover = new IndexHandover(core)
    const keptIndexes = new KeptIndexes({ ...core, keyIndexer, handover })
    const keySearch = new KeySearch({ ...core, keyIndexer, keptIndexes })
    const conditions = new KeyConditions({ ...core, keyIndexer, keySearch })
    const voter = new CompactionVoter(core)
    const compactor = new Compactor({ ...core, voter })
    const formerSurvivors = new FormerSurvivors(core)

    return {
      services: [keyIndexer, keptIndexes, voter, compactor, formerSurvivors],
      protocols: [
        served(FIND, new NodeFindService({ ...core, keySearch })),
        served(COMPACTION, {
          compactStream: async ({ stream, nonce }, caller) =>
            await compactor.compact(await masteredOwner(core, stream, caller, 'compacted'), nonce, name => {
              core.changeQuota.count(caller, core.catalog.byStream(stream), name)
            }),
          holdCompaction: async ({ stream, release }, caller) => {
            compactor.hold(await masteredOwner(core, stream, caller, 'compacted'), caller, release)
          },
          checkCompaction: async request => await voter.check(request),
          tendCompanion: async ({ stream, beforePlan }, caller) => {
            const owner = await masteredOwner(core, stream, caller, 'trimmed')
            await tendCompanion(owner, beforePlan, core)
            await core.shards.untilSealIsKnown(owner)
          }
        })
      ],
      rules: {
        async change (owner, asked, apply) {
          if (asked.type !== 'settings') {
            return await apply()
          }
          await checkTableSettings(core, owner, asked.change)
          const result = await apply()
          if (asked.change.replication != null && !asked.isDryRun) {
            await passReplicationOn(owner.stream, core)
          }
          return result
        },
        async allowance (shard, changes) {
          if (kindOf(shard.descriptor.settings.name).holds !== 'survivors') {
            return { generation: voter.auditedFor(shard) }
          }
          if (changes.includes('trim') || changes.includes('settings')) {
            return await companionAllowance(shard, shard.commitEnd, core)
          }
          return {}
        },
        appendIf: (owner, request, caller) => conditions.append(owner, request, caller)
      },
      // The core erases survivors, key indexes and their summaries together with their segments. That leaves the
      // indexes of archived segments, and the survivors that still have to be trimmed.
      copies: { entries: () => [...keptIndexes.entries(), ...formerSurvivors.entries()] },
      handovers: async () => await handover.unfinished(),
      // Key indexes, summaries and survivors have nothing that must outlast their records. The storage removes a
      // summary before any of its segments.
      losses: { records: 'unaffected', durability: 'unaffected', stream: 'unaffected' }
    }
  }
}
