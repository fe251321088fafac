export type * from './admin.pb.js'
export type { SettingsChange } from './field-types.js'

/** maximum number of pending erasures in a catalog */
export const ERASURES_MAX = 65_536
/** size of each part of the catalog's state except the last */
export const SNAPSHOT_PART_BYTES = 12 * 1024 * 1024
