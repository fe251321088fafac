/** Compares the settings that a caller wants with those of an existing stream. */
import { DECLARED_SETTINGS } from './stream-settings.js'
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
  const values = DECLARED_SETTINGS.flatMap(({ name, absent, compared }) =>
    Object.entries(compared?.(settings) ?? { [name]: settings[name] ?? absent })
  )

  return Object.fromEntries(values.map(([path, value]) => [path, comparedText(value)]))
}

function comparedText (value: unknown): string {
  if (Array.isArray(value)) {
    return `[${[...new Set(value as string[])].sort().join(', ')}]`
  }

  return String(value as string | number | boolean | undefined ?? 'not set')
}
