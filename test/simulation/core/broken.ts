/** Rules broken on purpose: each must be noticed by what it leads to, within a bounded number of seeds. */
import { simulate } from './simulation.js'
import type { BrokenName, CoreProfileName } from './profile.js'
import type { Outcome } from './simulation.js'

/** Each rule, and the kind of trouble that brings it out soonest. */
export const BROKEN: Readonly<Record<BrokenName, CoreProfileName>> = {
  'adopt-before-start': 'tails',
  'cut-what-matches': 'tails',
  'log-epoch-before-cut': 'torn',
  'count-unadopted': 'torn',
  'vote-by-end-only': 'tails',
  'ack-before-sync': 'restless',
  'commit-before-sync': 'restless',
  'stale-sync': 'torn',
  'append-after-seal': 'handing over',
  'open-without-certificate': 'handing over',
  'trust-durable-end': 'torn',
  'stay-master': 'mixed',
  'trust-doubter': 'interval',
  'guess-end': 'mixed',
  'prove-alone': 'mixed',
  'sign-before-commit': 'bad master',
  'signed-end-not-synced': 'bad master'
}

/**
 * A seed soon after which it is noticed, where that isn't among the first: searching from there takes less time, and
 * proves as much.
 */
export const SOONEST: Readonly<Partial<Record<BrokenName, number>>> = {
  'adopt-before-start': 9,
  'log-epoch-before-cut': 36,
  'count-unadopted': 159,
  'vote-by-end-only': 96,
  'ack-before-sync': 8,
  'stale-sync': 27,
  'append-after-seal': 2,
  'open-without-certificate': 10,
  'trust-durable-end': 116,
  'trust-doubter': 14
}

/** Seeds within which every broken rule must be noticed. */
export const SEEDS_UNTIL_NOTICED = 150

/** The first run that notices the broken rule, undefined if none of these seeds does. */
export function findBroken (rule: BrokenName, start: number, seeds: number): Outcome | undefined {
  for (let seed = start; seed < start + seeds; seed++) {
    const outcome = simulate({ seed, broken: [rule], profile: BROKEN[rule] })
    if (outcome.violation != null) {
      return outcome
    }
  }

  return undefined
}
