import { InvalidArgumentError } from '../../../base/errors.js'
import { namedBySeal, wholeNameOf } from '../../../chain/index.js'
import { howToGet } from '../../../protocols/find/service.js'
import { hasGrown } from '../../../cluster/state/partitions.js'
import { changedSettings, hasData } from '../../../node/services/stream-changes.js'
import { shell } from '../../../base/shell.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Descriptor, Settings, StreamId } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { Core } from '../../../node/feature.js'
import type { SettingsChange } from '../../../protocols/admin/service.js'

const SEALS_TIMEOUT_MS = 15_000

export interface KeyIndexObstacles {
  readonly catalog: Pick<Core['catalog'], 'byStream' | 'allStreams' | 'partitionsOf' | 'archivedBelow'>
  readonly heads: Pick<Core['heads'], 'isLocked'>
}

/** Returns true if a stream can still get a key index. It can't if it is locked, or if partitions were added to it. */
export function mayGetKeyIndex ({ catalog, heads }: KeyIndexObstacles, stream: StreamId): boolean {
  const named = catalog.byStream(stream)

  return named != null && !heads.isLocked(stream) && !hasGrown(catalog.allStreams, named)
}

/**
 * Returns true if a stream can still get compaction. Besides a key index, that needs erasable records, no required
 * signatures, and no partition that was ever archived.
 */
export function mayGetCompaction (obstacles: KeyIndexObstacles, stream: StreamId, settings: Settings): boolean {
  const { catalog } = obstacles
  const partitions = catalog.partitionsOf(catalog.byStream(stream)?.genesis.partitionOf ?? stream)

  return mayGetKeyIndex(obstacles, stream) && settings.erasable === true && settings.requireSignatures !== true &&
    partitions.every(one => catalog.archivedBelow(one.stream) === 0)
}

/** @throws {InvalidArgumentError} if the stream can't get the key index or the compaction that the change asks for */
export async function checkTableSettings (
  { catalog, client, clock }: Pick<Core, 'catalog' | 'client' | 'clock'>,
  owner: SegmentOwner,
  change: SettingsChange
): Promise<void> {
  const { stream, descriptor } = owner
  const named = catalog.byStream(stream)
  if (change.keyIndex === true && named != null && hasGrown(catalog.allStreams, named)) {
    throw new InvalidArgumentError(
      `${named.name} can't have a key index, because partitions were added, so the records of a key may be in several. ${
        howToGet(['--key-index'], descriptor.settings, false)
      }`
    )
  }
  const settings = changedSettings(descriptor, change)
  if (settings.requireSignatures === true && settings.compact != null && descriptor.settings.compact == null) {
    throw new InvalidArgumentError(
      `${settings.name} can't be compacted, because it requires signatures, and has accepted records that a Kafka producer could replay. ${
        howToGet(['--compact'], settings, false)
      }`
    )
  }
  if ((change.indexedHeaders?.length ?? 0) > 0 && descriptor.compacted != null) {
    throw new InvalidArgumentError(
      `${settings.name} can't index headers, because it was compacted, and its survivors are only indexed by their keys. Copy it into a stream with the setting: ${shell`catenary pipe ${
        wholeNameOf(settings)
      } NEW --name copy`}`
    )
  }
  if (settings.compact != null && descriptor.settings.compact == null) {
    const signal = clock.timeout(SEALS_TIMEOUT_MS)
    await checkCompactable(await client.openPartition(stream, { signal }), descriptor, descriptor.number, signal)
    if (descriptor.settings.erasable !== true && hasData(owner)) {
      throw notCompactable(descriptor)
    }
  }
}

/**
 * Checks that a compaction may remove records from the untrimmed segments whose numbers are below `to`.
 *
 * @param descriptor - names the first segment that is kept
 * @throws {InvalidArgumentError} if one of these segments was written while the stream wasn't erasable
 */
export async function checkCompactable (
  stream: Partition,
  { firstKept }: Descriptor,
  to: number,
  signal: AbortSignal
): Promise<void> {
  const from = firstKept?.number ?? 0
  let { descriptor } = await stream.provenSegment(signal, from)
  if (from >= to) {
    return
  }
  for (const { frameBytes } of await stream.seals(from, to, signal)) {
    const { descriptor: next } = namedBySeal(stream.id, frameBytes)!
    if (descriptor.settings.erasable !== true && (next.baseBytes ?? 0) > (descriptor.baseBytes ?? 0)) {
      throw notCompactable(descriptor)
    }
    descriptor = next
  }
}

/** Returns the error that refuses a compaction because a segment's records aren't erasable. */
function notCompactable ({ settings, baseHeight }: Descriptor): InvalidArgumentError {
  return new InvalidArgumentError(
    `${settings.name} can't be compacted, because the records from height ${baseHeight} on were written while it wasn't erasable. ${
      howToGet(['--compact'], settings, false)
    }`
  )
}
