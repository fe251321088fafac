/** Finds what an archive has that a restored catalog lacks: partitions that were added since, and new streams. */
import { InvalidBackupError } from '../../../base/errors.js'
import { groupBy } from '../../../base/group-by.js'
import { inParallel } from '../../../base/in-parallel.js'
import {
  decodeGenesis,
  encodeGenesis,
  firstCapacity,
  kindOf,
  majority,
  namedBySeal,
  partitionCountOf,
  partitionName,
  streamIdOf
} from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { members } from '../../../cluster/state/members.js'
import { namedPartitionsOf } from '../../../cluster/state/partitions.js'
import { recoveries } from '../../../cluster/state/recoveries.js'
import { streams } from '../../../cluster/state/streams.js'
import { unlessDamaged } from '../../archive/store/archived-segment.js'
import { ArchiveSource } from '../sources/archive-source.js'
import { backupToRead } from '../sources/backup-source.js'
import { namedStreams } from '../sources/catalog-replay.js'
import { archivedIds, genesisInArchive } from '../offline/stored-streams.js'
import type { CertifiedSeal, Descriptor } from '../../../chain/index.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { NamedStream } from '../../../cluster/state/streams.js'
import type { Restoring } from './types.js'

const STREAMS_AT_ONCE = 8

/** A stream that the catalog doesn't name. */
export type Unnamed = Omit<NamedStream, 'height'>

type RestoringWithArchive = Restoring & { readonly archive: NonNullable<Restoring['archive']> }

export interface Additions {
  /** the partitions that the restore adds to the catalog. Each stream's partitions are ordered by their numbers */
  readonly added: readonly Unnamed[]
  /** the streams that only the archive has, other than those in `added` */
  readonly unknown: readonly Unnamed[]
}

/** Returns true if a stream was lost together with its whole cluster, and has had no recovery since. */
export function awaitsRestore (state: CatalogState, { stream, height, hasReturned }: NamedStream): boolean {
  const { restoredAt = 0 } = partOf(state, members)
  const recoveredAt = partOf(state, recoveries).get(stream)?.all.at(-1)?.height ?? 0

  return Math.max(hasReturned === true ? 0 : height, recoveredAt) < restoredAt
}

/** @throws {ArchiveUnavailableError} */
export async function findAdditions (restoring: Restoring, state: CatalogState): Promise<Additions> {
  const { archive: store, options: { streams: names }, signal } = restoring
  if (store == null) {
    return { added: [], unknown: [] }
  }
  const { byId, purged } = partOf(state, streams)
  const ids = (await archivedIds(store, signal)).filter(stream => !byId.has(stream) && !purged.has(stream))
  const unnamed =
    (await inParallel(ids, STREAMS_AT_ONCE, async id => unlessDamaged(genesisInArchive(store, id, { signal }))))
      .flatMap(bytes => bytes == null ? [] : [unnamedBy(bytes)])
  const byWhole = groupBy(unnamed, ({ genesis }) => genesis.partitionOf)
  const wholes = namedStreams(state).filter(named =>
    kindOf(named.name).isArchived && named.genesis.partitionOf == null && awaitsRestore(state, named) &&
    (names?.some(name => name === named.name || name === named.stream) ?? true)
  )
  const added = (await inParallel(
    wholes,
    STREAMS_AT_ONCE,
    async whole => await addedTo(whole, byWhole.get(whole.stream) ?? [], { ...restoring, archive: store }, state)
  )).flat()
  const known = new Set(added.map(({ stream }) => stream))

  return { added, unknown: names == null ? unnamed.filter(({ stream }) => !known.has(stream)) : [] }
}

/**
 * Returns a stream's partitions that the catalog lacks. The highest number of partitions that any certified seal states
 * determines how many partitions the stream has.
 */
async function addedTo (
  whole: NamedStream,
  candidates: readonly Unnamed[],
  restoring: RestoringWithArchive,
  state: CatalogState
): Promise<Unnamed[]> {
  const part = partOf(state, streams)
  const { members: current, removed } = partOf(state, members)
  const named = namedPartitionsOf(part, whole).map(id => part.byId.get(id)!)
  const newest = await inParallel(named, STREAMS_AT_ONCE, async one => newestIn(one, await sealsOf(one, restoring)))
  // Partitions that were created before the stream's last recovery are ignored. They belong to a history that an
  // earlier restore has cut off.
  const since = partOf(state, recoveries).get(whole.stream)?.last.recovery.timestamp ?? 0
  const trusted = new Map<string, Unnamed>()
  for (const candidate of candidates.toSorted((a, b) => a.genesis.createdAt - b.genesis.createdAt)) {
    const seals = candidate.genesis.createdAt > since ? await sealsOf(candidate, restoring) : []
    // A majority of the signers of the first seal must be nodes of this cluster, because an attacker with access to the
    // bucket can invent a partition with shards of their own.
    const signers = seals[0]?.certificate.signatures ?? []
    if (signers.filter(({ peerId }) => current.has(peerId) || removed.has(peerId)).length >= majority(signers.length)) {
      trusted.set(candidate.name, candidate)
      newest.push(newestIn(candidate, seals))
    }
  }
  const partitions = Math.max(...newest.map(({ settings }) => partitionCountOf(settings)))
  const first = newest[0]!
  return Array.from({ length: Math.max(0, partitions - named.length) }, (_, index) => {
    const partition = named.length + index
    const name = partitionName(whole.name, partition)
    const settings = { ...first.settings, name, partition, partitions, writers: [], readers: [], admins: [] }
    const { recoveryKeys } = first
    const descriptor = { ...whole.genesis.descriptor, settings, capacity: firstCapacity(settings), recoveryKeys }
    // A partition that the archive lacks gets a new genesis. That genesis contains no random values, so that concurrent
    // restores create the same stream.
    return trusted.get(name) ?? unnamedBy(encodeGenesis({ ...whole.genesis, partitionOf: whole.stream, descriptor }))
  })
}

/** Returns the seals in the backup, and the certified ones in the archive that continue them. */
async function sealsOf (
  { stream, genesisBytes }: Unnamed,
  { runs, archive, signal }: RestoringWithArchive
): Promise<readonly CertifiedSeal[]> {
  const found = await runs.newest(stream)
  try {
    const backup = found && await backupToRead(runs.folder, found.backedUp)
    return await ArchiveSource.sealsAfter(backup, { store: archive, genesisBytes, verify: runs.folder.verify, signal })
  } catch (err) {
    if (!(err instanceof InvalidBackupError)) {
      throw err
    }
    return [] // The plan of the restore reports the damage.
  }
}

function newestIn ({ stream, genesis }: Unnamed, seals: readonly CertifiedSeal[]): Descriptor {
  // The last two seals are examined, because the seal that locks a stream names no next segment.
  return seals.slice(-2).flatMap(({ frameBytes }) => namedBySeal(stream, frameBytes) ?? []).at(-1)?.descriptor ??
    genesis.descriptor
}

function unnamedBy (genesisBytes: Uint8Array): Unnamed {
  const genesis = decodeGenesis(genesisBytes)

  return { stream: streamIdOf(genesisBytes), name: genesis.descriptor.settings.name, genesis, genesisBytes }
}
