export type * from './recover.pb.js'
