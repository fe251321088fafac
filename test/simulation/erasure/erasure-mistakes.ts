/** Mistakes made on purpose. The simulation of erasures must notice each of them by one of its invariants. */
import { Eraser } from '../../../src/actors/maintenance/eraser.js'
import { CatalogActor } from '../../../src/cluster/catalog.js'
import { ArchiveEraser } from '../../../src/features/archive/node/archive-eraser.js'
import { CopyIndex } from '../../../src/features/pipelines/node/copy-index.js'
import { TargetSearch } from '../../../src/features/pipelines/node/target-search.js'
import { Backups, FormerNodes } from '../../../src/node/erasure/catalog-places.js'
import { MemoryStore } from '../../features/archive/memory-store.js'
import { patch } from '../patch.js'
import { BrokenInvariant, ErasureSimulation } from './erasure-simulation.js'
import type { Invariant } from './erasure-simulation.js'

interface ErasureMistake {
  readonly breaks: Invariant
  /** a seed that notices it, as things are: a search from there proves as much as one from 0 */
  readonly soonest: number
  /** makes the mistake, until the returned function is called */
  readonly make: () => () => void
}

/** the seeds within which every mistake must be noticed */
const SEEDS_UNTIL_NOTICED = 20

export const ERASURE_MISTAKES: Readonly<Record<string, ErasureMistake>> = {
  'the report omits backups': {
    breaks: 'gone',
    soonest: 9,
    make: () => patch(Backups.prototype, 'entries', () => () => [])
  },
  'the report omits former nodes': {
    breaks: 'gone',
    soonest: 13,
    make: () => patch(FormerNodes.prototype, 'entries', () => () => [])
  },
  "the report omits the nodes' own files": {
    breaks: 'gone',
    soonest: 6,
    make: () => patch(Eraser.prototype, 'entries', () => async () => [])
  },
  'a search finds no copies': {
    breaks: 'gone',
    soonest: 6,
    make: () => patch(CopyIndex.prototype, 'find', () => async () => [])
  },
  'trimmed files stay': {
    breaks: 'gone',
    soonest: 18,
    make: () => patch(CatalogActor.prototype, 'unsearchedBelow', () => () => 0)
  },
  'archived objects stay': {
    breaks: 'gone',
    soonest: 15,
    make: () => patch(ArchiveEraser.prototype, 'leftOf', () => async () => [])
  },
  "a bucket's versions aren't listed": {
    breaks: 'gone',
    soonest: 14,
    make: () =>
      patch(MemoryStore.prototype, 'list', right =>
        function (this: MemoryStore, prefix, options) {
          return right.call(this, prefix, { ...options, versions: false })
        })
  },
  'no node searches the targets': {
    breaks: 'ends',
    soonest: 18,
    make: () => patch(TargetSearch.prototype, 'hasWork', () => () => false)
  },
  'a former node is awaited, and no person is asked': {
    breaks: 'ends',
    soonest: 6,
    make: () =>
      patch(FormerNodes.prototype, 'entries', right =>
        function (this: FormerNodes) {
          return right.call(this).map(entry => ({ ...entry, state: 'waiting' }))
        })
  },
  "a search also finds other people's copies": {
    breaks: 'spared',
    soonest: 6,
    make: () =>
      patch(CopyIndex.prototype, 'find', right =>
        async function (this: CopyIndex, piece, ranges, ...others) {
          return await right.call(this, piece, ranges.map(({ from, to }) => ({ from, to: to + 1 })), ...others)
        })
  }
}

/** Returns the first seed that notices a mistake by the expected invariant; undefined if there is none. */
export async function noticeMistake (
  { breaks, soonest, make }: ErasureMistake
): Promise<{ readonly seed: number, readonly message: string } | undefined> {
  const undo = make()
  try {
    for (let seed = soonest; seed < soonest + SEEDS_UNTIL_NOTICED; seed++) {
      const err: unknown = await new ErasureSimulation(seed).run().catch((err: unknown) => err)
      if (err instanceof BrokenInvariant && err.invariant === breaks) {
        return { seed, message: err.message }
      }
    }
    return undefined
  } finally {
    undo()
  }
}
