/** The messages between a group's members and its coordinator. */
import type { CoordinatorMessage, GroupReport } from './group.pb.js'

export type * from './group.pb.js'
export type { SettledLease, Settlement } from '../rules/types.js'

/** The part of a stream that a group hasn't completed yet. */
export type GroupLag = Pick<GroupReport, 'lagRecords' | 'lagBytes' | 'oldestMs' | 'isEstimate'>

/** Turns `{ name: fields }` into `{ type: 'name', ...fields }`, for each member of a union. */
type Tagged<T> = T extends unknown ? { readonly type: keyof T } & (T[keyof T] extends object ? T[keyof T] : unknown)
  : never

export type SubscriptionEvent = Tagged<Exclude<CoordinatorMessage, { readonly failure: Uint8Array }>>
