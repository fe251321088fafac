/** Mistakes made on purpose: each must be noticed by what it leads to, within a bounded number of seeds. */
import { isTransactionMistake, raceAgainst, TRANSACTION_MISTAKES } from './miscommit.js'
import { OverloadSimulation } from './overload-simulation.js'
import { simulateNodes } from './simulation.js'
import { simulateRace } from './transaction-races.js'
import type { TransactionMistake } from './miscommit.js'
import type { BrokenNode, NodeOutcome } from './world.js'

export type Mistake = BrokenNode | TransactionMistake

/**
 * A seed that notices each mistake, as things are: a search from there proves as much as one from 0.
 */
export const SOONEST: Readonly<Record<Mistake, number>> = {
  'same-boot': 1,
  'trusted-tail': 5,
  'same-incarnation': 12,
  'blind-scrubber': 29,
  'lying-disk': 9,
  'unread-journal': 0,
  'guessed-end': 193,
  'undecided-trim': 96,
  'unstated-drop': 0,
  'trusted-clock': 33,
  'new-name': 0,
  'trusted-folder': 11,
  'wanted-drainer': 1,
  'counted-leaver': 12,
  'forgotten-catalog': 12,
  'trusted-sender': 18,
  'forged-ticket': 11,
  'trusted-author': 22,
  'purged-at-once': 4,
  'undecided-erasure': 0,
  'stated-early': 0,
  'copied-back': 0,
  'served-after-return': 3,
  'trusted-node': 5,
  'no-gap': 4,
  'trusted-checkpoint': 0,
  'old-fences': 5,
  'unlisted-recovery': 1,
  'catalog-first': 1,
  'open-fence': 0,
  'hasty-writer': 5,
  'hasty-reader': 0,
  'hasty-group': 3,
  'dropped-record': 0,
  'kept-record': 0,
  'unvoted-seal': 0,
  'early-tombstone': 0,
  'unerased-copy': 0,
  'unawaited-log': 0,
  'vouched-in-doubt': 6,
  'vouched-after-seal': 1,
  'unrecorded-deletion': 0,
  'early-deletion': 0,
  'unchecked-deletion': 1,
  'unclaimed-deletion': 0,
  'ignored-lifecycle': 0,
  'unread-object': 4,
  'removed-rival': 5,
  'swept-too-far': 0,
  'swept-in-grace': 0,
  'swept-without-delay': 0,
  'unerased-object': 1,
  'no-patience': 0,
  ...Object.fromEntries(TRANSACTION_MISTAKES.map(mistake => [mistake, 0])) as Record<TransactionMistake, number>
}

export const BROKEN_NODES = Object.keys(SOONEST) as Mistake[]

/** Seeds within which every mistake must be noticed. */
export const SEEDS_UNTIL_NOTICED = 150

export async function simulateMistake (
  seed: number,
  mistake: Mistake,
  trace?: (line: string) => void
): Promise<NodeOutcome> {
  if (mistake === 'no-patience') {
    return await new OverloadSimulation(seed, trace, [mistake]).run()
  }

  return isTransactionMistake(mistake)
    ? await simulateRace(seed, raceAgainst(mistake), trace, mistake)
    : await simulateNodes(seed, trace, [mistake])
}

/** The first run that notices the mistake, undefined if none of these seeds does. */
export async function findBrokenNode (
  mistake: Mistake,
  start: number,
  seeds: number
): Promise<NodeOutcome | undefined> {
  for (let seed = start; seed < start + seeds; seed++) {
    const outcome = await simulateMistake(seed, mistake)
    if (outcome.violation != null) {
      return outcome
    }
  }

  return undefined
}
