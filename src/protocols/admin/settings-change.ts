import { areSameSettings } from '../../chain/index.js'
import type { AdminChange, Descriptor, Settings } from '../../chain/index.js'
import type { SettingsChange } from './service.js'

/**
 * The settings whose change affects which data is kept, or who has access. Any other change is of the kind `tuning`,
 * except that setting the durability to `interval` is a kind of its own.
 */
const CHANGE_OF_SETTING: Partial<Record<keyof SettingsChange, AdminChange>> = {
  replication: 'replication',
  retention: 'retention',
  erasable: 'erasure',
  keyIndex: 'compaction',
  placedKeys: 'compaction',
  indexedHeaders: 'compaction',
  compact: 'compaction',
  writers: 'lists',
  readers: 'lists',
  admins: 'lists'
}

/** Returns the kinds of changes that new settings amount to. */
export function adminChangesOf (change: SettingsChange): AdminChange[] {
  return Object.entries(change)
    .filter(([, value]) => value !== undefined)
    .map(([setting, value]) => changeOfSetting(setting as keyof SettingsChange, value))
}

function changeOfSetting (setting: keyof SettingsChange, value: unknown): AdminChange {
  return setting === 'durability' && value === 'interval' ? 'interval' : CHANGE_OF_SETTING[setting] ?? 'tuning'
}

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
