/** Compares the settings that a caller wants with those of an existing stream. */
import { idWindowMsOf, partitionCountOf } from '../chain/index.js'
import { JSON_TYPE } from '../chain/records/media-type.js'
import type { Settings } from '../chain/index.js'
import type { StreamSettings } from './stream-settings.js'

/**
 * Returns a sentence for each setting that was given and differs from the existing stream's, such as
 * `partitions is 1, not 4`. The setting `content` is compared even if it wasn't given, because it decides what a
 * program can write.
 *
 * @param wanted - the given settings with their defaults
 */
export function differencesOf (given: StreamSettings, wanted: Settings, existing: Settings): string[] {
  const ours = comparable(wanted)
  const theirs = comparable(existing)
  const isGiven = (path: string): boolean => {
    const [name, part] = path.split('.') as [keyof StreamSettings, string?]
    return (part == null ? given[name] : (Object(given[name]) as Record<string, unknown>)[part]) !== undefined
  }

  return Object.keys(ours).filter(path => (path === 'content' || isGiven(path)) && ours[path] !== theirs[path]).map(
    path => `${path} is ${theirs[path]}, not ${ours[path]}`
  )
}

/** Converts each setting to text, under the name that it has in `StreamSettings`. */
function comparable (settings: Settings): Record<string, string> {
  const { replication, segmentBytes, frameBytesMax, durability, retention, compact, writers, readers, admins } =
    settings
  const limits = Object.entries(retention ?? {}).filter(([, limit]) => limit > 0).sort()
  const listed = (peers: readonly string[]): string => `[${[...new Set(peers)].sort().join(', ')}]`
  const values = {
    content: settings.content ?? 'bytes',
    partitions: partitionCountOf(settings),
    replication,
    segmentBytes,
    frameBytesMax,
    blockBytesMax: settings.blockBytesMax ?? 'not set',
    durability,
    compression: settings.compression ?? 'producer',
    keyIndex: settings.keyIndex === true,
    placedKeys: settings.placedKeys === true,
    indexedHeaders: listed(settings.indexedHeaders ?? []),
    compact: compact != null,
    'compact.minLagMs': compact?.minLagMs ?? 'not set',
    'compact.maxLagMs': compact?.maxLagMs ?? 'not set',
    'compact.tombstoneMs': compact?.tombstoneMs ?? 'not set',
    idWindowMs: idWindowMsOf(settings),
    requireSignatures: settings.requireSignatures === true,
    mediaType: settings.mediaType ?? JSON_TYPE,
    erasable: settings.erasable === true,
    retention: limits.length === 0 ? 'unlimited' : `{ ${limits.map(limit => limit.join(': ')).join(', ')} }`,
    writers: listed(writers),
    readers: listed(readers),
    admins: listed(admins)
  }

  return Object.fromEntries(Object.entries(values).map(([path, value]) => [path, String(value)]))
}
