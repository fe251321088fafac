/** Notifies observers, such as the web console, of changes on this node. */
import { GrowthHistory } from '../../observe/growth-history.js'
import { SeriesHistory } from '../../observe/series-history.js'
import { Job } from '../../actors/runtime/job.js'
import { HISTORY_EVERY_MS, HISTORY_INTERVALS } from '../../protocols/observe/intervals.js'
import { judged, NodeStatusReader } from './node-status.js'
import { HISTORY_STREAMS_MAX, SERIES_MAX } from '../../chain/pb/options.pb.js'
import type { ShardManagerEvents } from '../../actors/lifecycle/shard-manager.js'
import type { Events } from '../../base/events.js'
import type { Logger } from '../../base/log.js'
import type { SegmentId, StreamId } from '../../chain/index.js'
import type { MetricHistory } from '../../observe/metric-history.js'
import type { RecentLines } from '../../observe/recent-lines.js'
import type { ShardStatus } from '../../protocols/admin/service.js'
import type { ObserveService } from '../../protocols/observe/calls.js'
import type {
  ObservedLine,
  Series,
  SeriesRequest,
  StatusChanges,
  WatchRequest
} from '../../protocols/observe/service.js'
import type { NodeStatusOptions } from './node-status.js'

/** how often the shards are compared with their last state while someone watches, in ms: once for all watchers */
const LOOK_EVERY_MS = 2_000
/** number of removed segments that are remembered for watchers: those that are further behind get everything */
const GONE_MAX = 1_024
/** smaller changes of the free disk space don't count */
const ROOM_STEP_BYTES = 16 * 1024 * 1024
const NO_SERIES: Series = { endMs: 0, everyMs: HISTORY_EVERY_MS, count: 0, values: new Map() }
const WRITES = { everyMs: HISTORY_EVERY_MS, intervals: HISTORY_INTERVALS, keysMax: HISTORY_STREAMS_MAX }

export interface NodeObserveServiceOptions extends NodeStatusOptions {
  readonly log: Logger
  readonly events: Events<Pick<ShardManagerEvents, 'append:acknowledged'>>
  readonly startId: string
  /** @default none */
  readonly metricHistory?: Pick<MetricHistory, 'read'> | undefined
  /** the node's log @default none */
  readonly recentLines?: RecentLines | undefined
}

/** Records the history of writes all the time, and compares the state of shards while someone watches. */
export class NodeObserveService extends Job implements ObserveService {
  readonly #options: NodeObserveServiceOptions
  readonly #status: NodeStatusReader
  readonly #history = new GrowthHistory(WRITES)
  readonly #byteHistory = new GrowthHistory(WRITES)
  readonly #lags = new SeriesHistory({
    everyMs: HISTORY_EVERY_MS,
    intervals: HISTORY_INTERVALS,
    keysMax: SERIES_MAX
  })
  /** the shards as they were last seen, with the revision in which they changed */
  readonly #shards = new Map<SegmentId, { readonly status: ShardStatus, readonly revision: number }>()
  #gone: Array<{ readonly segment: SegmentId, readonly revision: number }> = []
  /** everything else in the status: what is rare, and what changes with writes */
  #rest = { state: '', progress: '' }
  #revision = 1
  /** the last revision in which more than heights and sizes changed */
  #stateRevision = 1
  #lookedMs = -Infinity
  #lookedMicros = 0
  /** cursors are valid as long as permissions stay the same: with others, a watcher may find other streams */
  #unchanged: AbortSignal | undefined
  #generation = 0

  constructor (options: NodeObserveServiceOptions) {
    super('history of writes', HISTORY_EVERY_MS, options)
    this.#options = options
    this.#status = new NodeStatusReader(options)
    options.events.on('append:acknowledged', ({ stream, blocks, bytes }) => {
      this.#history.add(stream, blocks)
      this.#byteHistory.add(stream, bytes)
    })
  }

  protected run (): void {
    const nowMs = this.#options.clock.nowMicros() / 1000
    this.#history.record(nowMs)
    this.#byteHistory.record(nowMs)
  }

  /** @param lags - in seconds, by the id of the group's stream */
  recordLags (lags: Iterable<readonly [StreamId, number]>): void {
    this.#lags.record(this.#options.clock.nowMicros() / 1000, () => lags)
  }

  async watch ({ since, waitMs, progressMs = 0 }: WatchRequest, caller: string): Promise<StatusChanges> {
    const { clock } = this.#options
    const untilMs = clock.nowMs() + waitMs
    const progressAtMs = clock.nowMs() + Math.min(progressMs, waitMs)
    for (;;) {
      this.#look()
      const prefix = `${this.#options.startId}-${this.#generation}-`
      const revision = since?.startsWith(prefix) === true ? Number(since.slice(prefix.length)) : 0
      const cursor = `${prefix}${this.#revision}`
      const earlyMs = progressAtMs - clock.nowMs()
      if (cursor !== since && (revision < this.#stateRevision || earlyMs <= 0 || this.signal.aborted)) {
        return { cursor, ...await this.#changes(revision, caller) }
      }
      const leftMs = Math.min(untilMs - clock.nowMs(), earlyMs > 0 ? earlyMs : Infinity, LOOK_EVERY_MS)
      // once the node stops, delays end immediately
      if (leftMs <= 0 || this.signal.aborted) {
        return { cursor, isAll: false, gone: [] }
      }
      await clock.delay(leftMs, this.signal)
    }
  }

  async history ({ afterMs }: SeriesRequest, caller: string): Promise<Series> {
    return this.#visible(this.#history.read(afterMs), caller)
  }

  async byteHistory ({ afterMs }: SeriesRequest, caller: string): Promise<Series> {
    return this.#visible(this.#byteHistory.read(afterMs), caller)
  }

  async lags ({ afterMs }: SeriesRequest, caller: string): Promise<Series> {
    return this.#visible(this.#lags.read(afterMs), caller)
  }

  async metrics ({ afterMs }: SeriesRequest): Promise<Series> {
    return this.#options.metricHistory?.read(afterMs) ?? NO_SERIES
  }

  async logLines ({ after }: { readonly after: number }): Promise<readonly ObservedLine[]> {
    return this.#options.recentLines?.after(after) ?? []
  }

  /** Leaves out the streams that the caller may not find. */
  #visible (series: Series, caller: string): Series {
    return {
      ...series,
      values: new Map([...series.values].filter(([stream]) => this.#status.mayFind(caller, { stream })))
    }
  }

  async #changes (since: number, caller: string): Promise<Omit<StatusChanges, 'cursor'>> {
    const gone = this.#gone.filter(({ revision }) => revision > since).map(({ segment }) => segment)
    const shards = [...this.#shards.values()].flatMap(({ status, revision }) => revision > since ? [status] : [])

    return {
      status: {
        ...this.#status.readWithoutShards(caller),
        // the shards are as of this time, so that watchers can compute rates
        nowMicros: this.#lookedMicros,
        shards: await judged(this.#options.clock, shards, shard => this.#status.mayFind(caller, shard))
      },
      isAll: since === 0,
      gone
    }
  }

  /** Compares the state of the node with the last one, unless that was done just now. */
  #look (): void {
    const { access, clock, self } = this.#options
    if (access.unchanged !== this.#unchanged) {
      this.#unchanged = access.unchanged
      this.#generation++
      this.#lookedMs = -Infinity
    }
    const nowMs = clock.nowMs()
    if (nowMs - this.#lookedMs < LOOK_EVERY_MS) {
      return
    }
    this.#lookedMs = nowMs
    this.#lookedMicros = clock.nowMicros()
    const revision = this.#revision + 1
    const present = new Set<SegmentId>()
    let hasChanged = false
    let hasProgressed = false
    for (const status of this.#status.shards()) {
      present.add(status.segment)
      const known = this.#shards.get(status.segment)
      // the next segment of a stream is part of its progress
      const isSameState = known == null
        ? status.state === 'opened' && status.number > 0
        : hasSameState(known.status, status)
      if (known == null || !isSameState || !hasSameProgress(known.status, status)) {
        this.#shards.set(status.segment, { status, revision })
        hasChanged ||= !isSameState
        hasProgressed = true
      }
    }
    for (const segment of this.#shards.keys()) {
      if (!present.has(segment)) {
        this.#shards.delete(segment)
        this.#gone.push({ segment, revision })
        hasProgressed = true
      }
    }
    if (this.#gone.length > GONE_MAX) {
      this.#gone = []
      this.#generation++
    }
    const { nodes, freeBytes, sealed, forks, catalogEnd } = this.#status.readWithoutShards(self)
    const rest = {
      state: JSON.stringify([nodes, forks.length, catalogEnd]),
      progress: `${Math.round(freeBytes / ROOM_STEP_BYTES)} ${sealed}`
    }
    if (hasChanged || rest.state !== this.#rest.state) {
      this.#stateRevision = revision
      this.#revision = revision
    } else if (hasProgressed || rest.progress !== this.#rest.progress) {
      this.#revision = revision
    }
    this.#rest = rest
  }
}

function hasSameState (a: ShardStatus, b: ShardStatus): boolean {
  return a.role === b.role && a.epoch === b.epoch && a.state === b.state && a.reason === b.reason && a.name === b.name
}

function hasSameProgress (a: ShardStatus, b: ShardStatus): boolean {
  return a.commitEnd === b.commitEnd && a.end === b.end && a.durableEnd === b.durableEnd && a.endKnown === b.endKnown &&
    a.bytes === b.bytes
}
