/**
 * Finds the records that an archive has from after the restored run. A restore leaves them out, because the groups,
 * transactions and catalog entries that belong to them are lost. Their objects stay, and can be appended again.
 */
import { InvalidArgumentError } from '../../../base/errors.js'
import { formatCount } from '../../../base/format-count.js'
import { inParallel } from '../../../base/in-parallel.js'
import {
  dataEndOfSeal,
  decodeGenesis,
  hashToId,
  namedBySeal,
  ownNameOf,
  parseFrame,
  recoveryOf
} from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { streams } from '../../../cluster/state/streams.js'
import { unlessDamaged } from '../../archive/store/archived-segment.js'
import { archivedIds, genesisInArchive } from '../offline/stored-streams.js'
import { ArchiveSource } from '../sources/archive-source.js'
import { shell } from '../../../base/shell.js'
import type { CertifiedSeal, Height, Settings } from '../../../chain/index.js'
import type { RecoverySource } from '../../../client/admin/stream-source.js'
import type { Step } from './step.js'
import type { LaterRecords, Restoring } from './types.js'

const STREAMS_AT_ONCE = 8

/** The caller hasn't accepted that the restored streams lack these records. */
export class LaterRecordsError extends InvalidArgumentError {
  /** @param restored - what was restored: nothing at all, or nothing of a stage */
  constructor (readonly leftOut: readonly LaterRecords[], restored: string) {
    const records = formatCount(leftOut.reduce((sum, { records }) => sum + records, 0), 'record')
    super(
      `The archive has ${records} from after the run, and ${restored} was restored. To restore the run without them, pass acceptLoss (--accept-loss on the command line)`
    )
  }
}

/** Returns the records that steps leave in the archive. */
export async function laterRecordsOf (restoring: Restoring, steps: readonly Step[]): Promise<LaterRecords[]> {
  const overtaken = steps.filter(({ archive }) => archive != null && archive.source.laterSeals.length > 0)
  const found = await inParallel(overtaken, STREAMS_AT_ONCE, async ({ plan, found, backups, runEnd, settings }) => {
    const histories = await laterHistories(restoring, plan.genesisBytes, found && backups[0])
    return histories.flatMap(source => describe(source, runEnd, settings, true))
  })

  return found.flat()
}

/** Returns the records of the archived streams and partitions that the catalog doesn't know. */
export async function recordsOfUnknownStreams (restoring: Restoring): Promise<LaterRecords[]> {
  const { archive: store, state, signal } = restoring
  if (store == null) {
    return []
  }
  const { byId, purged } = partOf(state, streams)
  const unknown = (await archivedIds(store, signal)).filter(stream => !byId.has(stream) && !purged.has(stream))
  const found = await inParallel(unknown, STREAMS_AT_ONCE, async stream => {
    const genesisBytes = await unlessDamaged(genesisInArchive(store, stream, { signal }))
    if (genesisBytes == null) {
      return []
    }
    const { settings } = decodeGenesis(genesisBytes).descriptor
    const histories = await laterHistories(restoring, genesisBytes, undefined)
    return histories.flatMap(source => describe(source, 0, settings, false))
  })

  return found.flat()
}

/**
 * Opens each history that continues a stream after its run. An earlier restore of that run has begun another history
 * than the lost cluster's.
 */
async function laterHistories (
  { archive, folder: { verify }, signal }: Restoring,
  genesisBytes: Uint8Array,
  backup: RecoverySource | undefined
): Promise<ArchiveSource[]> {
  const histories = new Map<string, ArchiveSource>()
  const follows = ({ certificate }: CertifiedSeal): boolean => !histories.has(hashToId(certificate.hash))
  const limits = { end: 0, endsWithBackup: true, due: [], follows }
  while (true) {
    const source = await ArchiveSource.open({ store: archive!, genesisBytes, backup, ...limits, verify, signal })
    const [first] = source.laterSeals
    if (first == null || !follows(first)) {
      return [...histories.values()]
    }
    histories.set(hashToId(first.certificate.hash), source)
  }
}

/** @param end - the height at which the stream ends in the restored run */
function describe (source: ArchiveSource, end: Height, settings: Settings, isRestored: boolean): LaterRecords[] {
  const seals = source.laterSeals
  const from = firstReadable(seals, end)
  let records = 0
  let start = from
  for (const seal of seals) {
    records += Math.max(0, dataEndOfSeal(parseFrame(seal.frameBytes)) - start)
    start = Math.max(from, recoveryOf(seal)?.resumeAt ?? seal.certificate.end)
  }
  const { stream, segment, hash } = seals[0]!.certificate
  const name = ownNameOf(settings)
  const seal = hashToId(hash)
  const isOfRecords = settings.content === 'records'
  const format = isOfRecords ? ['--binary', '--encoded'] : ['--binary']
  const command = [
    shell`catenary read ${stream} --archive ${source.name} --history ${segment}.${seal} --from ${from} ${format} |`,
    shell`catenary append ${name} ${format}`,
    ...isOfRecords ? [`--id later-${seal.slice(0, 12)}`] : [],
    ...settings.requireSignatures === true ? ['--sign'] : []
  ].join(' ')

  return records === 0 ? [] : [{ name, stream, isRestored, records, command }]
}

/** Returns the first height from `end` on that this history has neither trimmed nor lost. */
function firstReadable (seals: readonly CertifiedSeal[], end: Height): Height {
  const recovery = recoveryOf(seals[0]!)
  const resumeAt = recovery != null && recovery.cut < end ? recovery.resumeAt : 0
  // The last two seals are examined, because the seal that locks a stream names no next segment.
  const kept = seals.slice(-2).map(({ certificate, frameBytes }) =>
    namedBySeal(certificate.stream, frameBytes)?.descriptor.firstKept?.height ?? 0
  )

  return Math.max(end, resumeAt, ...kept)
}
