/** Lists a stream's settings for people, as `stream info` and the console show them. */
import { DECLARED_SETTINGS } from './stream-settings.js'
import type { Settings } from '../chain/index.js'
import type { DeclaredSetting } from './stream-settings.js'

export type SettingRow = readonly [label: string, text: string]

/**
 * Returns a row for each setting that a stream has. Most settings that are off have none.
 *
 * @param formatPeers - formats a list of peer ids. Without this function, such lists are left out
 */
export function settingRows (settings: Settings, formatPeers?: (peers: readonly string[]) => string): SettingRow[] {
  const rows: SettingRow[] = []
  for (const setting of DECLARED_SETTINGS) {
    const { name, label, takes, absent, isAlwaysShown = false } = setting
    const stored = settings[name]
    if (label == null) {
      continue
    }
    if (takes.kind === 'peers') {
      if (formatPeers != null) {
        rows.push([label, formatPeers(stored as readonly string[])])
      }
    } else if (isAlwaysShown || isSet(stored)) {
      rows.push([label, textOfSetting(setting, stored ?? absent, settings)])
    }
  }

  return rows
}

function isSet (value: unknown): boolean {
  return Array.isArray(value) ? value.length > 0 : value != null && value !== false
}

function textOfSetting ({ format }: DeclaredSetting, value: unknown, settings: Settings): string {
  if (format != null) {
    return format(value, settings)
  }
  if (typeof value === 'boolean') {
    return value ? 'yes' : 'no'
  }

  return Array.isArray(value) ? value.join(', ') : String(value)
}
