/** How often what happened: a kind of fault that never happened in many seeds wasn't tested. */
export const FAULTS = [
  'kills',
  'power cuts',
  'torn writes',
  'sectors lost',
  'sectors kept unsynced',
  'pauses',
  'partitions',
  'one-way partitions',
  'connection resets',
  'half-open connections',
  'slow links',
  'messages lost',
  'messages duplicated',
  'messages reordered',
  'clock jumps',
  'slow disks',
  'disk full refusals',
  'write errors',
  'sync errors',
  'changes refused and made',
  'bits flipped when sealed',
  'bits flipped in indexes',
  'bits flipped when unsynced',
  'folders wiped',
  'harm to another machine',
  'machines lost permanently',
  'folders restored',
  'liars',
  'answers forged',
  'failed requests to the archive',
  'unanswered requests to the archive',
  'late requests to the archive',
  'slow requests to the archive',
  'lost requests to the archive',
  'damaged requests to the archive',
  'outages of the archive',
  'empty mounts',
  'objects lost'
] as const
export const EVENTS = [
  'elections',
  'segments sealed',
  'appends acknowledged',
  'appends in doubt',
  'transactions',
  'tails expected',
  'tails mismatched',
  'fresh reads',
  'stale reads',
  'other reads',
  'unknown ends',
  'blocks found',
  'blocks lost as allowed',
  'shards in doubt',
  'shards quarantined',
  'writes found in journals',
  'direct writes',
  'shards copied',
  'receipts',
  'blocks proven',
  'writers begun again',
  'trims',
  'places trimmed',
  'drains',
  'drains taken back',
  'nodes joined',
  'nodes removed',
  'removals refused',
  'copies dropped',
  'nodes taken for lost',
  'streams without the liar',
  'forgers blamed',
  'trespassers refused',
  'forged segments refused',
  'streams removed and restored',
  'runners killed',
  'runners stalled',
  'blocks piped',
  'blocks consumed',
  'blocks erased',
  'erased blocks backed up',
  'streams recovered',
  'recoveries interrupted',
  'blocks lost in recoveries',
  'compactions',
  'automatic compactions',
  'false compactions',
  'missed deletes',
  'archived copies deleted',
  'objects deleted'
] as const

export type Counted = typeof FAULTS[number] | typeof EVENTS[number]

export class Coverage {
  readonly counts: Record<Counted, number>

  constructor () {
    this.counts = Object.fromEntries([...FAULTS, ...EVENTS].map(kind => [kind, 0])) as Record<Counted, number>
  }

  count (kind: Counted, times = 1): void {
    this.counts[kind] += times
  }
}
