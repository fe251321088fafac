import { BusyError, InvalidArgumentError, StreamLockedError } from '../../base/errors.js'
import { idLogName, partitionCountOf } from '../../chain/index.js'
import { served } from '../../node/served.js'
import { masteredOwner } from '../../node/services/mastered-owner.js'
import { IdAppends } from './node/id-appends.js'
import { IdIndexes } from './node/id-indexes.js'
import { RestoredIds } from './node/restored-ids.js'
import { IDS } from './protocol/calls.js'
import type { SegmentOwner } from '../../actors/shard/segment-owner.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { Core, Feature } from '../../node/feature.js'
import type { IdIndex } from './node/id-index.js'

const CONFIRM_TIMEOUT_MS = 5_000

export const ids: Feature = {
  name: 'ids',
  create (core) {
    const indexes = new IdIndexes(core)
    const appends = new IdAppends({ ...core, indexes })
    const restored = new RestoredIds(core, indexes)
    const mayHaveIds = (stream: StreamId): boolean => hasIdLog(core, stream) || restored.mayHaveIds(stream)
    const saveAnyIds = async (owner: SegmentOwner, before?: Height): Promise<void> => {
      await restored.check(owner)
      if (hasIdLog(core, owner.stream)) {
        await saveIds(indexes, owner, before)
      }
    }

    return {
      services: [indexes, restored],
      protocols: [
        served(IDS, {
          saveIds: async ({ stream }, caller) => {
            const owner = await masteredOwner(core, stream, caller, 'asked for ids')
            if (!hasIdLog(core, stream)) {
              await core.catalogStream.catchUp() // The caller may know of an id log, or of a restore.
            }
            await saveAnyIds(owner)
          },
          findIds: async (request, caller) => {
            const owner = await masteredOwner(core, request.stream, caller, 'asked for ids')
            const { settings } = owner.descriptor
            if (partitionCountOf(settings) < request.partitions) {
              throw new BusyError(`${settings.name} is not sealed with its new number of partitions yet`)
            }
            return await appends.findForOther(await loadedIndex(indexes, owner), request)
          }
        })
      ],
      rules: {
        ids: appends,
        mayExpire: (owner, before) =>
          hasIdLog(core, owner.stream)
            ? indexes.mayExpire(owner, before)
            : restored.mayExpire(owner, before.baseTimestamp)
      },
      // Indexes and id logs only have digests of ids, which must outlast an erasure.
      copies: 'none',
      losses: {
        async records (loss) {
          if (loss.cause === 'retention') {
            if (hasIdLog(core, loss.owner.stream)) {
              await saveIds(indexes, loss.owner).catch(() => {/* `mayExpire` keeps records with unsaved ids */})
            }
          } else if (loss.cause === 'trim') {
            if (mayHaveIds(loss.owner.stream)) {
              await saveAnyIds(loss.owner, loss.before)
            }
          } else if (mayHaveIds(loss.stream)) {
            await askToSave(core, loss.stream, loss.signal)
          }
        },
        durability: 'unaffected',
        stream: 'unaffected' // A master whose id log was removed builds a new one from the records that remain.
      }
    }
  }
}

function hasIdLog ({ catalog }: Core, stream: StreamId): boolean {
  const settings = catalog.byStream(stream)?.genesis.descriptor.settings

  return settings?.content === 'records' && catalog.byName(idLogName(settings.name)) != null
}

async function loadedIndex (indexes: IdIndexes, owner: SegmentOwner): Promise<IdIndex> {
  const { name, content } = owner.descriptor.settings
  if (content !== 'records') {
    throw new InvalidArgumentError(`${name} has no ids, because it is a stream of bytes`)
  }
  const index = indexes.of(owner)
  await indexes.loaded(index)

  return index
}

/** Saves the ids below a height. It writes nothing if they are saved, so that a trim can free a full disk. */
async function saveIds (indexes: IdIndexes, owner: SegmentOwner, before = Infinity): Promise<void> {
  const index = await loadedIndex(indexes, owner)
  if (before > index.savedEnd) {
    await indexes.saved(index)
  }
  // If another node is master by now, it may have further records, or may have read the id log before this save.
  await index.master().confirm(CONFIRM_TIMEOUT_MS)
}

async function askToSave ({ client }: Core, stream: StreamId, signal: AbortSignal): Promise<void> {
  const partition = await client.openPartition(stream, { signal })
  const calls = client.context.connector.dialer(IDS)
  try {
    await partition.callMaster(signal, async (master, signal) => await calls.saveIds(master, { stream }, signal))
  } catch (err) {
    // A locked stream refuses every append, so it needs no ids.
    if (!(err instanceof StreamLockedError)) {
      throw err
    }
  }
}
