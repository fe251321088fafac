export type * from './directory.pb.js'
