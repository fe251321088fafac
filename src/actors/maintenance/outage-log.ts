/**
 * Logs when streams can no longer be written to, and when they can again. Streams with simultaneous outages share a
 * line, so that an outage of thousands of streams doesn't fill the log.
 */
import { majority } from '../../chain/index.js'
import { Job } from '../runtime/job.js'
import { ShardSelection } from '../runtime/shard-selection.js'
import type { SelectableShard, SelectableShards } from '../runtime/shard-selection.js'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'
import type { Shard, StreamId } from '../../chain/index.js'
import type { ShardPeers } from '../ports.js'

const LOOK_EVERY_MS = 5_000
/** An outage is logged once it has lasted this long, in ms. An election or a restart of a process takes less. */
const OUTAGE_MS = 10_000
/** An outage is logged as an error once it has lasted this long, in ms, like the alert `CatenaryQuorumLost`. */
const LASTING_MS = 120_000
/** maximum number of streams that a line names */
const NAMED_MAX = 5

/** A shard of an open segment, as `SegmentOwner` has it. */
export interface WatchedShard extends SelectableShard {
  readonly stream: StreamId
  /** true if the segment has a master with a majority, as far as this shard knows */
  readonly isServed: boolean
  readonly descriptor: { readonly shards: ReadonlyArray<Pick<Shard, 'peerId'>> }
}

export interface OutageLogOptions {
  readonly self: string
  readonly shards: SelectableShards<WatchedShard>
  readonly peers: Pick<ShardPeers, 'isUp'>
  /** @default it never withdraws */
  readonly hub?: { readonly withdrawal: Error | undefined }
  readonly catalog: { nameOf(stream: StreamId): string | undefined }
  readonly addressesOf: (peer: string) => readonly string[]
  readonly clock: Clock
  readonly log: Logger
}

interface Outage {
  readonly sinceMs: number
  /** the level at which it was last logged */
  logged?: 'warn' | 'error'
}

export class OutageLog extends Job {
  readonly #options: OutageLogOptions
  readonly #outages = new Map<StreamId, Outage>()
  readonly #down: ShardSelection<WatchedShard, [StreamId, string[]]>

  constructor (options: OutageLogOptions) {
    super('outages', LOOK_EVERY_MS, options)
    this.#options = options
    this.#down = new ShardSelection(options, shard => this.#outageOf(shard))
  }

  protected run (): void {
    const { clock, log, catalog, addressesOf } = this.#options
    const nameOf = (stream: StreamId): string => catalog.nameOf(stream) ?? stream
    const describeNode = (peer: string): string => [peer, ...addressesOf(peer).slice(0, 1)].join(' at ')
    const nowMs = clock.nowMs()
    const down = new Map(this.#down.values())

    const restored = [...this.#outages].filter(([stream]) => !down.has(stream))
    restored.forEach(([stream]) => {
      this.#outages.delete(stream)
    })
    const known = restored.filter(([, { logged }]) => logged != null)
    if (known.length > 0) {
      const seconds = Math.round((nowMs - Math.min(...known.map(([, { sinceMs }]) => sinceMs))) / 1000)
      log.warn('%s can be written to again, after %d s', listed(known.map(([stream]) => nameOf(stream))), seconds)
    }

    const due = { warn: [] as StreamId[], error: [] as StreamId[] }
    for (const stream of down.keys()) {
      const outage = this.#outages.get(stream) ?? { sinceMs: nowMs }
      this.#outages.set(stream, outage)
      const level = nowMs - outage.sinceMs >= LASTING_MS ? 'error' : 'warn'
      if (outage.logged !== level && nowMs - outage.sinceMs >= OUTAGE_MS) {
        outage.logged = level
        due[level].push(stream)
      }
    }
    for (const level of (['warn', 'error'] as const).filter(level => due[level].length > 0)) {
      const missing = [...new Set(due[level].flatMap(stream => down.get(stream)!))]
      const why = this.#options.hub?.withdrawal?.message ?? (missing.length > 0
        ? `no connection to ${missing.map(describeNode).join(', ')}`
        : 'no master was elected, although enough nodes are connected')
      // the other side of a partition may have a majority
      log[level]('%s can not be written to, as far as this node can tell: %s', listed(due[level].map(nameOf)), why)
    }
  }

  /** Returns the shard's stream with the missing nodes, or false if the stream can be written to. */
  #outageOf ({ stream, isServed, descriptor: { shards } }: WatchedShard): [StreamId, string[]] | false {
    const { self, peers } = this.#options
    const missing = shards.map(({ peerId }) => peerId).filter(peerId => peerId !== self && !peers.isUp(peerId))
    const isDown = !isServed || shards.length - missing.length < majority(shards.length)

    return isDown && [stream, missing]
  }
}

function listed (names: readonly string[]): string {
  const more = names.length - NAMED_MAX

  return `${names.length === 1 ? 'stream' : `${names.length} streams:`} ${names.slice(0, NAMED_MAX).join(', ')}${
    more > 0 ? ` and ${more} more` : ''
  }`
}
