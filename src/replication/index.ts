/**
 * One shard's state machine, pure (`docs/internals/replication.md`). It uses the chain, but no disks, networks or
 * clocks.
 */
export { isLastEpoch, withLowerEpochs } from './lower-epochs.js'
export { cloneShard, createShard } from './create.js'
export { isCurrent, isEndKnown, isServed } from './knowledge.js'
export { awaits, hasCommitNotice } from './replicate.js'
export { draftSeal, readSeal } from './sealing.js'
export { holdsSigned } from './shard-state.js'
export { dataEnd, needsSeal, shardStatus } from './status.js'
export { absorb, advanceTime, isElectionDue, step } from './step.js'
export type { ShardState } from './shard-state.js'
export type { ShardStatus } from './status.js'
export type * from './types.js'
