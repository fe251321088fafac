/** How much of what a run has. Everything by seed. */
import { random, randomInteger } from '../../../src/replication/random.js'
import type { Random } from '../../../src/replication/random.js'

export interface Profile {
  readonly machines: number
  /**
   * mainly power cuts of all machines together, with streams whose acks don't wait for disks: what may be lost is lost
   */
  readonly blackouts: boolean
  /**
   * processes die and come back, mostly all together, and nothing else goes wrong: no answer may be behind for long
   */
  readonly restarts: boolean
  /** clients trim streams that others read */
  readonly trims: boolean
  /** nodes drain, are resumed, removed and lost permanently */
  readonly moves: boolean
  /** data directorys are restored from snapshots */
  readonly rollbacks: boolean
  /** nodes are killed right after they have acknowledged blocks, and the newest frames of one are damaged */
  readonly damagedEnds: boolean
  /** a member lies about epochs, rounds, leases and times, until it is removed */
  readonly lies: boolean
  /** a member forges the blocks that it serves, and recomputes their hashes */
  readonly forgeries: boolean
  /** processes that die run a pipeline and a group over a stream */
  readonly flows: boolean
  /** data of a stream is erased */
  readonly erasures: boolean
  /** nothing goes wrong before the streams are made */
  readonly startsCalmly: boolean
  /** nodes write whatever they can to their journals, as if they had hundreds of streams */
  readonly journal: boolean
  /** nodes write past the page cache, as if their frames were large */
  readonly bypassesCache: boolean
  /** the durability of each stream */
  readonly streams: ReadonlyArray<'sync' | 'interval'>
  readonly clients: number
  /** how long things go wrong */
  readonly faultMs: number
  /** how long it may take after the last fault until everything that was asked for is answered, and there */
  readonly healMs: number
  /** between faults, on average */
  readonly faultEveryMs: number
  /** longest until a machine or process that died is started again */
  readonly awayMs: number
  readonly latencyMs: number
  readonly diskMs: number
  /** most bytes of a block */
  readonly recordBytesMax: number
  /** most a client waits between its calls */
  readonly pauseMs: number
  /** chances of what becomes of messages between shards */
  readonly loss: number
  readonly duplication: number
  readonly reordering: number
  /** chance that an append asks for a receipt */
  readonly proofs: number
  /** time in which a node scrubs all its sealed segments */
  readonly scrubPeriodMs: number
}

/** In every so manieth seed, whatever else it is of, nodes write to their journals. */
const JOURNALS_EVERY = 2
/** In one of so many seeds, with and without journals, nodes write past the page cache. */
const BYPASSES_EVERY = 3
/**
 * Every so manieth seed is one of blackouts, of which four in ten lose blocks; of the others hardly one in a hundred
 * does.
 */
const BLACKOUTS_EVERY = 10
/** Every so manieth, another one, is one of restarts. */
const RESTARTS_EVERY = 10
/** And another one is one of trims. */
const TRIMS_EVERY = 10
/** And another one is one of nodes that come and go. */
const MOVES_EVERY = 10
/** And some are of pipelines and groups, which take far more time. */
const FLOWS_EVERY = 50
/** And some are of a member that lies. */
export const LIES_EVERY = 50
/** And some are of erasures. */
const ERASURES_EVERY = 50
/** And some are of folders that were restored. */
const ROLLBACKS_EVERY = 25
/** And some are of damage to what was just synced. */
const DAMAGED_ENDS_EVERY = 20

export const MOVES = {
  moves: true,
  blackouts: false,
  restarts: false,
  trims: false,
  machines: 5,
  startsCalmly: true,
  streams: ['sync'],
  faultMs: 12_000,
  faultEveryMs: 1_500,
  recordBytesMax: 8_000,
  pauseMs: 200,
  proofs: 0,
  loss: 0,
  duplication: 0,
  reordering: 0
} as const
/** More streams than the liar can have shards of. */
export const LIES = {
  ...MOVES,
  lies: true,
  machines: 4,
  streams: ['sync', 'sync', 'sync'],
  faultMs: 2_500,
  pauseMs: 100
} as const
export const BLACKOUTS = {
  blackouts: true,
  moves: false,
  restarts: false,
  trims: false,
  streams: ['interval', 'interval'],
  awayMs: 100,
  faultMs: 2500,
  pauseMs: 20,
  proofs: 0
} as const
export const RESTARTS = {
  restarts: true,
  blackouts: false,
  trims: false,
  moves: false,
  flows: false,
  awayMs: 600,
  faultMs: 2500,
  loss: 0,
  duplication: 0,
  reordering: 0
} as const
export const FLOWS = {
  flows: true,
  blackouts: false,
  restarts: false,
  trims: false,
  moves: false,
  startsCalmly: true,
  streams: ['sync'],
  faultMs: 3_000,
  faultEveryMs: 600,
  recordBytesMax: 4_000,
  proofs: 0
} as const

export const ROLLBACKS = {
  rollbacks: true,
  blackouts: false,
  restarts: false,
  trims: false,
  moves: false,
  flows: false,
  startsCalmly: true,
  streams: ['sync'],
  faultMs: 5_000,
  faultEveryMs: 250,
  awayMs: 200,
  pauseMs: 20
} as const

export const DAMAGED_ENDS = {
  ...ROLLBACKS,
  rollbacks: false,
  damagedEnds: true,
  machines: 3,
  faultMs: 6_000,
  faultEveryMs: 1_200,
  recordBytesMax: 2_000
} as const

export const ERASURES = {
  ...FLOWS,
  flows: false,
  erasures: true
} as const

export function profileOf (seed: number, generator: Random): Profile {
  const profile = {
    ...drawn(generator),
    // half of the seeds of each kind. A member that lies about epochs is one malicious member already
    forgeries: seed % 4 >= 2 && seed % LIES_EVERY !== 14,
    journal: seed % JOURNALS_EVERY === 0,
    bypassesCache: seed % BYPASSES_EVERY === 0
  }
  const blackouts = seed % BLACKOUTS_EVERY === BLACKOUTS_EVERY - 1
  if (seed % RESTARTS_EVERY === RESTARTS_EVERY / 2) {
    return { ...profile, ...RESTARTS, faultEveryMs: 100 + profile.faultEveryMs }
  }

  if (seed % TRIMS_EVERY === 3) {
    return { ...profile, trims: true, faultMs: 2500, recordBytesMax: 14_000, pauseMs: 20 }
  }

  if (seed % MOVES_EVERY === 7) {
    return { ...profile, ...MOVES }
  }

  if (seed % LIES_EVERY === 14) {
    return { ...profile, ...LIES }
  }

  if (seed % FLOWS_EVERY === 1) {
    return { ...profile, ...FLOWS }
  }

  if (seed % ERASURES_EVERY === 22) {
    return { ...profile, ...ERASURES }
  }

  if (seed % ROLLBACKS_EVERY === 12) {
    return { ...profile, ...ROLLBACKS }
  }

  if (seed % DAMAGED_ENDS_EVERY === 8) {
    return { ...profile, ...DAMAGED_ENDS }
  }

  return blackouts ? { ...profile, ...BLACKOUTS } : profile
}

function drawn (generator: Random): Profile {
  const troubled = random(generator) < 0.5 ? random(generator) * 0.1 : 0

  return {
    machines: random(generator) < 0.75 ? 3 : randomInteger(generator, 4, 6),
    blackouts: false,
    restarts: false,
    trims: false,
    moves: false,
    lies: false,
    forgeries: false,
    flows: false,
    erasures: false,
    rollbacks: false,
    damagedEnds: false,
    journal: false,
    bypassesCache: false,
    startsCalmly: random(generator) < 0.85,
    streams: Array.from(
      { length: randomInteger(generator, 1, 3) },
      () => random(generator) < 0.3 ? 'interval' : 'sync'
    ),
    clients: 2,
    faultMs: 1500,
    healMs: 40_000,
    faultEveryMs: 80 + 350 * random(generator),
    awayMs: 1500,
    latencyMs: 0.5 + 3 * random(generator),
    diskMs: 0.5 + 6 * random(generator),
    recordBytesMax: randomInteger(generator, 2_000, 14_000),
    pauseMs: 20 + 80 * random(generator),
    loss: troubled,
    duplication: troubled,
    reordering: troubled,
    proofs: 0.15 * random(generator),
    scrubPeriodMs: 300 + 1500 * random(generator)
  }
}
