/** Published logs: streams that others can verify with their own tools. */

export { bucket, folder } from './log-files.js'
export type { LogFiles } from './log-files.js'
export { proveInLog } from './prove-in-log.js'
export type { LoggedRecord, LogOptions } from './prove-in-log.js'
export { publish } from './publish.js'
export { verifyLog } from './verify-log.js'
export type { VerifiedLog } from './verify-log.js'
export type { PublishOptions } from './publish.js'
export type { Checkpoint } from './checkpoint.js'
