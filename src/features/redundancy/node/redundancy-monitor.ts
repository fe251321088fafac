/**
 * Counts the copies of the streams that this node masters, for the metrics. While a stream is at risk, its copies are
 * counted in every run of this job. They are also counted after the stream has got a new segment or master, and after
 * any node has come or gone. Otherwise they are only counted every few minutes.
 */
import { Job } from '../../../actors/runtime/job.js'
import { kindOf } from '../../../chain/index.js'
import { countByZone } from '../../../placement/zones.js'
import { isAtRisk } from '../../../cluster/census/copy-census.js'
import type { StreamId } from '../../../chain/index.js'
import type { Core } from '../../../node/feature.js'
import type { CopyCount } from '../../../protocols/redundancy/redundancy.pb.js'

export const COUNT_EVERY_MS = 10_000
/**
 * The interval between two counts of the copies of all streams, in ms. These regular counts are needed because a
 * damaged copy on another node causes no event here.
 */
const COUNT_ALL_EVERY_MS = 5 * 60_000

export type RedundancyMonitorOptions = Pick<
  Core,
  'self' | 'census' | 'segments' | 'shards' | 'members' | 'peers' | 'events' | 'meter' | 'pressure' | 'clock' | 'log'
>

export class RedundancyMonitor extends Job {
  readonly #options: RedundancyMonitorOptions
  readonly #changed = new Set<StreamId>()
  #atRisk: readonly CopyCount[] = []
  /** the nodes that were up at the last count of all streams, and the time of that count */
  #countedAll = { nodes: '', atMs: -Infinity }

  constructor (options: RedundancyMonitorOptions) {
    super('counting copies', COUNT_EVERY_MS, options)
    this.#options = options
    const { events, meter } = options
    events.on('master:elected', ({ stream }) => {
      this.#changed.add(stream)
    })
    meter.gauge(
      'catenary_underreplicated_streams',
      'Streams that this node is master of and that have segments with too few copies on the nodes that are up',
      () => this.#atRisk.filter(({ shortSegments }) => shortSegments > 0).length
    )
    meter.gauge(
      'catenary_zone_majority_streams',
      'Streams that this node is master of and of whose copies one zone has a majority, although that could be avoided',
      () => this.#byZone(),
      'zone'
    )
  }

  protected override readonly canWait = (): boolean => true

  protected async run (): Promise<void> {
    const due = [...this.#due()].filter(stream => this.#isResponsibleFor(stream))
    this.#changed.clear()
    const counts = await this.#options.census.count(due)
    this.#atRisk = counts.filter(isAtRisk)
  }

  #due (): Iterable<StreamId> {
    const { segments, members, peers, clock } = this.#options
    const nowMs = clock.nowMs()
    const nodes = JSON.stringify(
      members.cells().map((
        { peerId, zone, isDraining }
      ) => [zone, isDraining, peers.isUp(peerId), peers.incarnationOf(peerId)])
    )
    if (nodes === this.#countedAll.nodes && nowMs - this.#countedAll.atMs < COUNT_ALL_EVERY_MS) {
      return [...this.#changed, ...this.#atRisk.map(({ stream }) => stream)]
    }
    this.#countedAll = { nodes, atMs: nowMs }

    return segments.streams
  }

  /**
   * Returns true if this node reports on a stream. A locked stream has no master, so the first holder of its last
   * segment that is up reports on it. A companion isn't reported, because it is counted with its compacted stream.
   */
  #isResponsibleFor (stream: StreamId): boolean {
    const { self, segments, shards, members, peers } = this.#options
    const last = segments.of(stream).at(-1)
    if (last == null || kindOf(segments.newest(stream)?.settings.name ?? '').holds === 'survivors') {
      return false
    }
    if (!shards.hasLockedEnd(stream)) {
      return shards.tail(stream)?.role === 'master'
    }
    const first = segments.holdersOf(last, members.cells()).find(({ peerId }) => peerId === self || peers.isUp(peerId))

    return first?.peerId === self
  }

  /**
   * Returns for each zone the number of streams that have too many of their copies in that zone (at least half),
   * although a better placement exists. Zones without such a stream are included, with 0.
   */
  #byZone (): Map<string, number> {
    const majorities = this.#atRisk.flatMap(({ zoneMajority }) =>
      zoneMajority?.isAvoidable === true ? zoneMajority : []
    )
    const counts = countByZone(majorities)

    return new Map(this.#options.members.cells().map(({ zone }) => [zone, counts.get(zone) ?? 0]))
  }
}
