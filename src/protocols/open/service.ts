export type * from './open.pb.js'
