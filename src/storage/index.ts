/**
 * A node's persistent storage: segments and its own state. It uses the chain, and knows nothing of networks or
 * mastership.
 */
export * from './disk-storage.js'
export * from './file-storage.js'
export type * from './segment-store.js'
