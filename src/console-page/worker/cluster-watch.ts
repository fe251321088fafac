/** Follows the state of the cluster: every node reports what changes on it. */
import { Cancellation } from '../../base/abort.js'
import { NotAllowedError } from '../../base/errors.js'
import { HISTORY_EVERY_MS, METRICS_EVERY_MS } from '../../protocols/observe/intervals.js'
import { CopyCounts } from './copy-counts.js'
import { healthOf } from './health.js'
import { overviewOf } from './overview.js'
import { merged } from './series.js'
import { WriteRates } from './write-rates.js'
import type { Clock } from '../../base/clock.js'
import type { Client } from '../../api/client.js'
import type { NodeConnector } from '../../client/ports.js'
import type { NodeStatus, ShardStatus, StreamSummary } from '../../protocols/admin/service.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { Series } from '../../protocols/observe/service.js'
import type { Health } from './health.js'
import type { NodePool } from './node-pool.js'
import type { Overview, WatchedReport } from './overview.js'
import type { RatesView } from './write-rates.js'

/** how soon the page learns of a new state of a node or a copy, in ms */
const UPDATE_MS = 1_000
/** the same until the first update, which needs an answer of every node */
const FIRST_MS = 20
/** how often it gets new heights and rates: nearly all CPU time of an open page is spent on these updates */
export const PROGRESS_MS = 10_000
/** a node that has been silent for longer has had no progress since its last answer */
const QUIET_MS = PROGRESS_MS + 3_000
/** longest wait for a change on a node */
const WAIT_MS = 15_000
const RETRY_MS = 2_000

export interface ClusterWatchOptions {
  readonly client: Pick<Client, 'countCopies' | 'listStreams' | 'peers'>
  readonly connector: Pick<NodeConnector, 'history' | 'metrics' | 'watch'>
  readonly pool: NodePool
  /** the cluster's id */
  readonly cluster: string
  readonly clock: Clock
  /** @param rates - undefined if they haven't changed */
  readonly onOverview: (overview: Overview, rates: RatesView | undefined) => void
  /** called if the page may not read the histories */
  readonly onNoHistory: () => void
}

class WatchedNode {
  readonly peer: PeerAddresses
  readonly shards = new Map<string, ShardStatus>()
  status: NodeStatus | undefined
  cursor: string | undefined
  /** number of answers with a status, and when the last one arrived */
  answers = 0
  answeredMs = 0
  error: Error | undefined
  metrics: Series | undefined
  health: Health | undefined
  /** end of the last interval of writes that was received */
  writesEndMs = 0
  /** when the histories were last read */
  historyMs = -Infinity

  constructor (peer: PeerAddresses) {
    this.peer = peer
  }
}

/** Keeps what is known of the cluster while the page is hidden, and continues later. */
export class ClusterWatch {
  readonly #options: ClusterWatchOptions
  readonly #nodes = new Map<string, WatchedNode>()
  readonly #rates = new WriteRates()
  readonly #counts: CopyCounts
  #summaries: readonly StreamSummary[] = []
  /** height of the catalog as of which the streams were listed */
  #listedAsOf = 0
  #overview: Overview | undefined
  readonly #first = Promise.withResolvers<void>()
  #hasChanged = false
  #hasNewRates = false
  /** the overview that the page has, without its numbers, and when it was sent */
  #sent = { outline: '', atMs: -Infinity, isNewest: true }

  constructor (options: ClusterWatchOptions) {
    this.#options = options
    this.#counts = new CopyCounts(options.client, options.clock)
  }

  get overview (): Overview | undefined {
    return this.#overview
  }

  /** resolves once there is an overview */
  get ready (): Promise<void> {
    return this.#first.promise
  }

  /** the nodes that answer */
  get peers (): readonly PeerAddresses[] {
    return [...this.#nodes.values()].flatMap(({ peer, error }) => error == null ? [peer] : [])
  }

  /**
   * Follows the cluster until the signal aborts.
   *
   * @throws {NotAllowedError} without any permission
   * @throws {CatenaryError} if the streams can't be listed
   */
  async run (stop: AbortSignal): Promise<void> {
    const { client, clock } = this.#options
    const ended = new Cancellation(stop)
    const { signal } = ended
    const watched = new Set<string>()
    this.#hasChanged = true
    this.#sent.atMs = -Infinity
    try {
      for (; !signal.aborted; await clock.delay(this.#overview == null ? FIRST_MS : UPDATE_MS, signal)) {
        const statuses = [...this.#nodes.values()].flatMap(({ status }) => status ?? [])
        const newest = statuses.sort((a, b) => (b.catalogEnd ?? 0) - (a.catalogEnd ?? 0))[0]
        for (const peer of [...client.peers, ...newest?.nodes ?? []]) {
          if (!watched.has(peer.peerId)) {
            watched.add(peer.peerId)
            void this.#follow(peer, signal)
          }
        }
        for (const { error } of this.#nodes.values()) {
          if (error instanceof NotAllowedError) {
            throw error
          }
        }
        const { catalogEnd = 0 } = newest ?? {}
        if (catalogEnd > this.#listedAsOf) {
          this.#summaries = await client.listStreams({ signal })
          this.#listedAsOf = catalogEnd
          this.#hasChanged = true
        }
        this.#send()
        void this.#count(signal)
      }
    } finally {
      ended.abort(new Error('The page no longer follows the cluster'))
    }
  }

  async #count (signal: AbortSignal): Promise<void> {
    const streams = this.#overview?.streams.map(({ id }) => id) ?? []
    if (await this.#counts.update(streams, this.#sent.outline, signal)) {
      this.#hasChanged = true
    }
  }

  /** Sends a new state immediately, and new numbers when they are due. */
  #send (): void {
    const nowMs = this.#options.clock.nowMs()
    const isDue = nowMs - this.#sent.atMs >= PROGRESS_MS
    // the rates of streams fall to 0 some time after the last change
    const isOutdated = this.#hasChanged || (isDue && (!this.#sent.isNewest || this.#overview?.isBusy === true))
    const nodes = [...this.#nodes.values()]
    if (!isOutdated || nodes.length === 0 || nodes.some(({ status, error }) => status == null && error == null)) {
      return
    }
    this.#hasChanged = false
    const overview = overviewOf(
      nodes.map(node => this.#reportOf(node)),
      this.#summaries,
      this.#overview,
      this.#counts.byStream
    )
    this.#overview = overview
    const outline = JSON.stringify([
      overview.nodes.map((
        { peerId, name, state, connected, health }
      ) => [peerId, name, state, connected, health == null]),
      overview.streams.map((
        { name, copies, count, isForked, recordsPerSecond }
      ) => [name, copies, isForked, recordsPerSecond == null, (count?.shortSegments ?? 0) > 0, count?.zoneMajority])
    ])
    this.#sent.isNewest = isDue || outline !== this.#sent.outline
    if (this.#sent.isNewest) {
      this.#sent = { outline, atMs: nowMs, isNewest: true }
      const untilMs = Math.min(...nodes.map(({ error, writesEndMs }) => (error == null && writesEndMs) || Infinity))
      this.#options.onOverview(overview, this.#hasNewRates ? this.#rates.read(overview.streams, untilMs) : undefined)
      this.#hasNewRates = false
      this.#first.resolve()
    }
  }

  #reportOf ({ peer: { peerId, addresses }, status, shards, error, health, answeredMs }: WatchedNode): WatchedReport {
    if (status == null || error != null) {
      return { peerId, addresses, error: error! }
    }
    const { clock, pool } = this.#options
    const quietMs = pool.keeps(peerId) ? Math.max(0, clock.nowMs() - answeredMs - QUIET_MS) : 0
    const nowMicros = (status.nowMicros ?? 0) + quietMs * 1000

    return { peerId, addresses, health, status: { ...status, nowMicros, shards: [...shards.values()] } }
  }

  async #follow (peer: PeerAddresses, signal: AbortSignal): Promise<void> {
    const { clock, pool } = this.#options
    const node = this.#nodes.get(peer.peerId) ?? new WatchedNode(peer)
    this.#nodes.set(peer.peerId, node)
    node.error = undefined
    const isKept = pool.keeps(peer.peerId)
    while (!signal.aborted) {
      // the second answer comes as soon as possible, because rates need two
      const canWait = isKept && node.cursor != null
      const isPrompt = !canWait || node.answers < 2
      let waitMs = 0
      if (canWait) {
        waitMs = isPrompt || this.#isWorking(node) ? METRICS_EVERY_MS : WAIT_MS
      }
      try {
        await pool.ask(peer.peerId, signal, async signal => {
          await this.#readStatus(node, waitMs, isPrompt ? 0 : PROGRESS_MS, signal)
          await this.#readHistories(node, signal)
        }, waitMs)
      } catch (err) {
        if (!signal.aborted) {
          node.cursor = undefined
          this.#hasChanged ||= node.error == null
          node.error = err as Error
          await clock.delay(RETRY_MS, signal)
        }
      }
      // a node that the page doesn't stay connected to is visited when it has more history
      if (!isKept) {
        await clock.delay(HISTORY_EVERY_MS, signal)
      }
    }
  }

  /** Returns true if the node copies or scrubs, or may begin to: its metrics show the progress. */
  #isWorking ({ health, status, shards }: WatchedNode): boolean {
    return health?.copying != null || health?.scrubbing != null ||
      status?.nodes.some(({ draining }) => draining != null) === true ||
      [...shards.values()].some(({ state }) => state === 'copying')
  }

  async #readStatus (node: WatchedNode, waitMs: number, progressMs: number, signal: AbortSignal): Promise<void> {
    const { connector, cluster, clock } = this.#options
    const { cursor, status, isAll, gone } = await connector.watch(
      node.peer,
      { since: node.cursor, waitMs, progressMs },
      signal
    )
    if (status != null && status.cluster !== cluster) {
      throw new Error(`it belongs to another cluster, ${status.cluster}`)
    }
    node.cursor = cursor
    if (isAll) {
      node.shards.clear()
    }
    gone.forEach(segment => node.shards.delete(segment))
    status?.shards.forEach(shard => node.shards.set(shard.segment, shard))
    if (status != null) {
      node.status = status
      node.answers++
      node.answeredMs = clock.nowMs()
    }
    this.#hasChanged ||= status != null || node.error != null
    node.error = undefined
  }

  async #readHistories (node: WatchedNode, signal: AbortSignal): Promise<void> {
    const { connector, clock, onNoHistory } = this.#options
    const isEarly = node.metrics?.count === 0 || this.#isWorking(node)
    if (clock.nowMs() - node.historyMs < (isEarly ? METRICS_EVERY_MS : HISTORY_EVERY_MS)) {
      return
    }
    node.historyMs = clock.nowMs()
    try {
      const writes = await connector.history(node.peer, { afterMs: node.writesEndMs }, signal)
      node.writesEndMs = writes.endMs
      this.#rates.add(writes)
      this.#hasNewRates = true
      const afterMs = node.metrics?.endMs ?? 0
      node.metrics = merged(node.metrics, await connector.metrics(node.peer, { afterMs }, signal))
      node.health = healthOf(node.metrics)
      this.#hasChanged = true
    } catch (err) {
      // the node has just answered, so after any other error it gets another chance
      if (err instanceof NotAllowedError) {
        onNoHistory()
      }
    }
  }
}
