import { areSameSettings } from '../../chain/index.js'
import type { Descriptor, Settings } from '../../chain/index.js'
import type { SettingsChange } from './service.js'

/** Returns the settings after a change, without checking them. */
export function withChange (settings: Settings, { retention, compact, ...change }: SettingsChange): Settings {
  const keepsAll = retention != null && retention.bytes === 0 && retention.ageMs === 0 && retention.segments === 0

  return {
    ...settings,
    ...'keyIndex' in change && change.keyIndex !== true ? { placedKeys: undefined } : {},
    ...change,
    retention: keepsAll ? undefined : retention ?? settings.retention,
    compact: compact?.maxLagMs === 0 ? undefined : compact ?? settings.compact
  }
}

/** Returns true if a segment's settings already have the values of a change. */
export function hasChange (descriptor: Descriptor, change: SettingsChange): boolean {
  return areSameSettings(withChange(descriptor.settings, change), descriptor.settings)
}
