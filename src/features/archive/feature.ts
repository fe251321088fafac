import { InvalidArgumentError } from '../../base/errors.js'
import { served } from '../../node/served.js'
import { masteredOwner } from '../../node/services/mastered-owner.js'
import { changedSettings } from '../../node/services/stream-changes.js'
import { sealForArchive } from './node/archive-roller.js'
import { howToGet } from '../../protocols/find/service.js'
import { ColdArchive } from './node/cold-archive.js'
import { NodeArchive } from './node/node-archive.js'
import { ARCHIVE } from './protocol/calls.js'
import { countedStore } from './store/counted-store.js'
import type { Settings, StreamId } from '../../chain/index.js'
import type { Core, Feature } from '../../node/feature.js'
import type { ObjectStore } from './store/object-store.js'

/**
 * @param store - undefined on a node without `--archive`. Such a node still answers the archive's calls, and enforces
 *   its rules
 */
export function archive (store: ObjectStore | undefined): Feature {
  return {
    name: 'archive',
    create (core) {
      const runtime = { ...core, archiveStore: store && countedStore(store, core.meter) }
      const coldStorage = runtime.archiveStore && new ColdArchive(runtime, runtime.archiveStore)
      const archiving = new NodeArchive(runtime)

      return {
        services: [...coldStorage == null ? [] : [coldStorage], archiving],
        protocols: [served(ARCHIVE, {
          claimArchive: async takeOver => await archiving.claim(takeOver),
          archiveReport: async request => await archiving.report(request),
          sealForArchive: async (stream, caller) =>
            await sealForArchive(await masteredOwner(core, stream, caller, 'archived')),
          archiveProgress: async request => await archiving.progress(request),
          discardCutOff: async request => await archiving.discard(request)
        })],
        rules: {
          async change ({ stream, descriptor }, asked, apply) {
            const { settings } = descriptor
            if (
              asked.type === 'settings' && settings.compact == null &&
              changedSettings(descriptor, asked.change).compact != null
            ) {
              await checkNotArchived(core, stream, settings)
            }
            return await apply()
          }
        },
        copies: archiving,
        // The archive follows trims, erasures and purges afterwards.
        losses: { records: 'unaffected', durability: 'unaffected', stream: 'unaffected' },
        caveats: async () => await archiving.caveats(),
        coldStorage
      }
    }
  }
}

/** @throws {InvalidArgumentError} if the stream has archived segments: a compaction would have to read them all */
async function checkNotArchived (
  { catalog, catalogStream, segments }: Core,
  stream: StreamId,
  settings: Settings
): Promise<void> {
  if (catalog.archive.claims.length > 0) {
    await catalogStream.catchUp()
  }
  if (catalog.archivedBelow(stream) > (segments.firstKept(stream)?.number ?? 0)) {
    throw new InvalidArgumentError(
      `${catalog.nameOf(stream)} can't be compacted, because it has archived segments. ${
        howToGet(['--compact'], settings, false)
      }`
    )
  }
}
