export type { Series } from './field-types.js'
export type * from './observe.pb.js'
