export type * from './reserve.pb.js'
