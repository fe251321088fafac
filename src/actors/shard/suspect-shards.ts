import { CATALOG_AHEAD_MAX_MS, isPlausible, SIGNED_STREAM_AHEAD_MAX_MS } from '../../base/peer-claims.js'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'
import type { Descriptor, StreamId, Timestamp } from '../../chain/index.js'
import type { Ready, ShardIndex } from '../../replication/types.js'

/** This node's shard, against which the claims of the other shards are judged. */
export interface JudgingShard {
  /** names the shard in the log */
  readonly name: string
  readonly stream: StreamId
  readonly descriptor: Descriptor
  readonly epoch: number
  readonly lastTimestamp: Timestamp
  readonly isCatalog: boolean
}

export interface SuspectShardsOptions {
  readonly clock: Pick<Clock, 'nowMicros'>
  readonly log: Logger
}

/** Remembers which other shards of a segment have sent what no honest shard sends, and reports them in the log. */
export class SuspectShards {
  readonly #shard: JudgingShard
  readonly #options: SuspectShardsOptions
  /** shards that have sent implausible data; logged once for each */
  readonly #implausibleShards: ShardIndex[] = []
  /** shards that have tried to cut committed blocks; logged once for each */
  readonly #cuttingShards: ShardIndex[] = []
  /**
   * the shards that this one no longer listens to, each in one epoch, so that their heartbeats can't keep them master.
   * `micros` is set for a shard that has sent blocks from the future. It is only ignored while that time is too far
   * ahead
   */
  readonly #ignored: Array<{ readonly epoch: number, readonly micros?: number } | undefined> = []

  constructor (shard: JudgingShard, options: SuspectShardsOptions) {
    this.#shard = shard
    this.#options = options
  }

  isIgnored (shard: ShardIndex, epoch = this.#shard.epoch): boolean {
    const ignored = this.#ignored[shard]

    return ignored?.epoch === epoch && (ignored.micros == null || this.isTooFarAhead(ignored.micros))
  }

  /** Only a time that advances is checked, so a stream that is already ahead (a clock was once wrong) continues. */
  isTooFarAhead (micros: number): boolean {
    const ofStreamMs = this.#shard.descriptor.settings.requireSignatures === true
      ? SIGNED_STREAM_AHEAD_MAX_MS
      : undefined

    return micros > Math.max(this.#shard.lastTimestamp, this.#shard.descriptor.baseTimestamp) &&
      !isPlausible(micros, this.#options.clock.nowMicros(), this.#shard.isCatalog ? CATALOG_AHEAD_MAX_MS : ofStreamMs)
  }

  /** Ignores a master that has sent blocks with a time that is too far ahead. */
  ignoreForTime (from: ShardIndex, epoch: number, micros: number): void {
    this.#ignored[from] = { epoch, micros }
    this.reportImplausible(from, `records of ${new Date(micros / 1000).toISOString()}`)
  }

  /** Ignores a master that has sent a seal without the votes that it needs. */
  ignoreForSeal (from: ShardIndex, epoch: number, err: Error): void {
    const { peerId } = this.#shard.descriptor.shards[from]!
    this.#options.log.error('%s: refused a seal of the master %s. Check that node: %e', this.#shard.name, peerId, err)
    this.#ignored[from] = { epoch }
  }

  reportImplausible (from: ShardIndex, what: string): void {
    if (!this.#implausibleShards.includes(from)) {
      this.#implausibleShards.push(from)
      this.#options.log.error(
        '%s: the copy of %s reports impossible values: %s. Check that node, and the clock of this one',
        this.#shard.name,
        this.#shard.descriptor.shards[from]!.peerId,
        what
      )
    }
  }

  reportRefusedCut ({ from, height }: NonNullable<Ready['refusedCut']>): void {
    if (!this.#cuttingShards.includes(from)) {
      this.#cuttingShards.push(from)
      this.#options.log.error(
        '%s: refused to cut the committed records from height %d on for %s. ' +
          'That node is faulty, or a majority has lost them. ' +
          'If the stream stops, remove that node, and run: catenary stream recover %s',
        this.#shard.name,
        height,
        this.#shard.descriptor.shards[from]!.peerId,
        this.#shard.stream
      )
    }
  }
}
