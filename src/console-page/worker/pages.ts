/** Reads what each page shows besides the state of the cluster and the blocks of a stream. */
import { systemClock } from '../../base/clock.js'
import { NotAllowedError } from '../../base/errors.js'
import { sourceOfGroupStream } from '../../chain/index.js'
import { HISTORY_EVERY_MS, METRICS_EVERY_MS } from '../../protocols/observe/intervals.js'
import { RECENT_EVENTS } from '../messages.js'
import { hasTooFewCopies } from '../view/problems.js'
import { openWhole } from './confirmed-or-linked.js'
import { CatalogEvents, NodeLogs } from './events.js'
import { readGroup, readGroups } from './groups.js'
import { KafkaGroups } from './kafka-groups.js'
import { permissionsOf } from './permissions.js'
import { readPipelines } from './pipelines.js'
import { merged } from './series.js'
import { isMerged } from '../../protocols/admin/merged-erasure.js'
import { FactReader } from './stream-facts.js'
import { WriteRates } from './write-rates.js'
import type { ErasureReport } from '../../client/admin/erasure-reports.js'
import type { Series } from '../../protocols/observe/service.js'
import type { FromWorker } from '../messages.js'
import type { Place } from '../view/address.js'
import type { ClusterWatch } from './cluster-watch.js'
import type { Connected } from './connect.js'
import type { Overview, StreamRow } from './overview.js'

/** how often the main content of a page is read again, and everything else on it, in ms */
const MAIN_MS = 3_000
/** A page gets the erased heights of this many earlier erasures, and of all that become due while it is open. */
const RANGED_ERASURES = 100
const ASIDE_MS = 15_000
/** how often an unfinished erasure is checked. Each check has every node sign a statement */
const REPORTS_MS = 10_000
/** how often it looks for streams whose facts it lacks */
const FACTS_MS = 1_000
/** most streams for which the page of the cluster reads all sizes */
const FEW_STREAMS = 256

type Source = readonly [
  everyMs: number,
  read: (overview: Overview, signal: AbortSignal) => Promise<FromWorker | undefined>
]

export class Pages {
  readonly #connected: Connected
  readonly #cluster: ClusterWatch
  readonly #catalog: CatalogEvents
  readonly #kafka: KafkaGroups
  readonly #facts: FactReader
  /** the lag of all groups, and how far each node has reported it */
  #lags: Series | undefined
  readonly #lagsEndMs = new Map<string, number>()

  constructor (connected: Connected, cluster: ClusterWatch) {
    this.#connected = connected
    this.#cluster = cluster
    this.#catalog = new CatalogEvents(connected)
    this.#kafka = new KafkaGroups(connected.client)
    this.#facts = new FactReader(connected.client)
  }

  /** Reads for a page until the signal aborts, and sends it what has changed. */
  async read (place: Place, signal: AbortSignal, send: (message: FromWorker) => void): Promise<void> {
    await this.#cluster.ready
    await Promise.all(
      this.#sourcesOf(place).map(async ([everyMs, read]) => {
        for (let sent = ''; !signal.aborted; await systemClock.delay(everyMs, signal)) {
          const message = await read(this.#cluster.overview!, signal)
          // a series has changed if its end has
          const text = JSON.stringify(message)
          if (message != null && text !== sent && !signal.aborted) {
            sent = text
            send(message)
          }
        }
      })
    )
  }

  #sourcesOf (place: Place): readonly Source[] {
    const { client } = this.#connected
    const groups: Source[1] = async ({ names }, signal) => ({
      type: 'groups',
      ...await readGroups(client, [...names.values()], signal)
    })
    const pipelines: Source[1] = async ({ names }, signal) => ({
      type: 'pipelines',
      ...await readPipelines(client, names, signal)
    })
    const facts = (isWanted: (row: StreamRow, overview: Overview) => boolean = () => true): Source => [
      FACTS_MS,
      async (overview, signal) => {
        const facts = await this.#facts.read(overview.streams.filter(row => isWanted(row, overview)), signal)
        return facts.length === 0 ? undefined : { type: 'facts', facts }
      }
    ]
    // a stream may seem to lack copies because it is locked, or its settings have changed
    const lacking = facts((row, { nodes, streams }) =>
      row.open?.number !== 0 && (streams.length <= FEW_STREAMS || hasTooFewCopies(row, nodes.length))
    )
    const lags: Source = [ASIDE_MS, async (_, signal) => await this.#readLags(signal)]

    switch (place.page) {
      case 'cluster':
        return [
          lacking,
          this.#keyNames(),
          [ASIDE_MS, groups],
          [ASIDE_MS, pipelines],
          [MAIN_MS, async (overview, signal) => await this.#readRecent(overview, signal)]
        ]
      case 'node':
        return [lacking, this.#metricsOf(place.peerId)]
      case 'streams':
        return [[ASIDE_MS, groups], facts(), this.#byteRates(), this.#permissions()]
      case 'stream': {
        const isShown = ({ name, whole, id }: StreamRow): boolean => [name, whole, id].includes(place.name)
        return [
          facts(isShown),
          this.#keyNames(),
          this.#erasuresOf(place.name),
          this.#erasureReportsOf(place.name),
          [MAIN_MS, async ({ names, streams }, signal) => {
            const shown = new Set<string | undefined>(streams.filter(isShown).map(({ name }) => name))
            const own = [...names.values()].filter(name => shown.has(sourceOfGroupStream(name)))
            return { type: 'groups', of: place.name, ...await readGroups(client, own, signal) }
          }]
        ]
      }
      case 'groups':
        return [[MAIN_MS, groups], facts(({ id }) => this.#kafka.sources.has(id)), lags, [
          MAIN_MS,
          async ({ names }, signal) => ({ type: 'kafka-groups', ...await this.#kafka.read(names, signal) })
        ]]
      case 'group':
        return [[
          MAIN_MS,
          async ({ names }, signal) => ({
            type: 'group',
            detail: await readGroup(client, place, [...names.values()], signal)
          })
        ], lags]
      case 'pipelines':
        return [[MAIN_MS, pipelines]]
      case 'events':
        return [this.#events(), this.#keyNames()]
    }
  }

  async #readRecent ({ catalogEnd }: Overview, signal: AbortSignal): Promise<FromWorker | undefined> {
    try {
      const events = await this.#catalog.read(catalogEnd, signal)
      return {
        type: 'recent',
        events: events.filter(({ isAboutNodes }, at) => at < RECENT_EVENTS || isAboutNodes === true),
        unusuallyErased: this.#catalog.unusuallyErased(systemClock.nowMicros())
      }
    } catch {
      return undefined // the rest of the page names the missing right, or the nodes that don't answer
    }
  }

  async #readLags (signal: AbortSignal): Promise<FromWorker | undefined> {
    const { connector, pool } = this.#connected
    await pool.askAll(this.#cluster.peers, signal, async (peer, signal) => {
      const more = await connector.lags(peer, { afterMs: this.#lagsEndMs.get(peer.peerId) ?? 0 }, signal)
      this.#lagsEndMs.set(peer.peerId, more.endMs)
      this.#lags = merged(this.#lags, more)
    })

    return this.#lags == null ? undefined : { type: 'lags', lags: this.#lags }
  }

  #byteRates (): Source {
    const { connector, pool } = this.#connected
    const rates = new WriteRates()
    const endMs = new Map<string, number>()

    return [HISTORY_EVERY_MS, async ({ streams }, signal) => {
      await pool.askAll(this.#cluster.peers, signal, async (peer, signal) => {
        const more = await connector.byteHistory(peer, { afterMs: endMs.get(peer.peerId) ?? 0 }, signal)
        endMs.set(peer.peerId, more.endMs)
        rates.add(more)
      })
      return { type: 'byte-rates', rates: rates.read(streams) }
    }]
  }

  /** Reads the names of keys from the verified catalog, so that a single node can't mislabel an author. */
  #keyNames (): Source {
    return [ASIDE_MS, async ({ catalogEnd }, signal) => {
      try {
        await this.#catalog.read(catalogEnd, signal)
        return { type: 'key-names', names: this.#catalog.keyNames() }
      } catch {
        return undefined // Without the catalog, the page shows peer ids.
      }
    }]
  }

  #permissions (): Source {
    const { client, user, userAccess } = this.#connected
    let readAsOf = -1

    return [MAIN_MS, async ({ catalogEnd, streams }, signal) => {
      if (catalogEnd === readAsOf) {
        return undefined
      }
      readAsOf = catalogEnd
      // nodes tell the user's permissions to a page with another key only if it may observe the cluster
      const entries = [...userAccess, ...await client.access.list({ peer: user, signal })]
      return {
        type: 'permissions',
        permissions: permissionsOf(entries, streams.map(({ name, whole = name }) => whole))
      }
    }]
  }

  /** Asks the nodes for their statements while an erasure is in progress, and after each change of the catalog. */
  #erasureReportsOf (name: string): Source {
    let doneAsOf = -1

    return [REPORTS_MS, async ({ catalogEnd }, signal) => {
      if (catalogEnd === doneAsOf) {
        return undefined
      }
      try {
        const stream = await openWhole(this.#connected.client, name, signal)
        const reports = new Map<number, ErasureReport>()
        await stream.parts.each(async ({ erasures }, index) => {
          if ((await erasures.summary(signal)).some(({ canceled }) => canceled == null)) {
            reports.set(stream.parts.base + index, await erasures.report({ signal }))
          }
        })
        doneAsOf = [...reports.values()].every(({ state }) => state !== 'in progress') ? catalogEnd : -1
        return { type: 'erasure-reports', stream: stream.id, reports }
      } catch {
        return undefined // The page then only shows that the erasures are due.
      }
    }]
  }

  #erasuresOf (name: string): Source {
    let dueSince: number | undefined
    let readAsOf = -1

    return [MAIN_MS, async ({ catalogEnd }, signal) => {
      if (catalogEnd === readAsOf) {
        return undefined
      }
      try {
        const stream = await openWhole(this.#connected.client, name, signal)
        const { base } = stream.parts
        // a refresh of the partitions would need a majority of the catalog
        const erasures =
          (await stream.parts.each(async ({ erasures }, index) =>
            (await erasures.summary(signal)).map(erasure => ({ ...erasure, partition: base + index }))
          )).flat()
            .sort((a, b) => a.height - b.height)
        const listed = erasures.filter(erasure => erasure.due != null && !isMerged(erasure))
        dueSince ??= listed.map(({ due }) => due!).sort((a, b) => a - b).at(-RANGED_ERASURES) ?? 0
        const since = dueSince
        const wanted = listed.filter(({ due }) => due! >= since)
        const due =
          (await stream.parts.each(async (part, index) =>
            wanted.some(({ partition }) => partition === base + index)
              ? (await part.erasures.confirmedDue(signal, since).catch(() => [])).map(due => ({
                ...due,
                partition: base + index
              }))
              : []
          )).flat()
        readAsOf = due.length < wanted.length ? -1 : catalogEnd // other nodes may learn of it later
        return { type: 'erasures', stream: stream.id, erasures, due }
      } catch {
        return undefined // the rest of the page names the missing right, or the nodes that don't answer
      }
    }]
  }

  #metricsOf (peerId: string): Source {
    const { connector, pool } = this.#connected
    let metrics: Series | undefined

    return [METRICS_EVERY_MS, async (_, signal) => {
      const peer = this.#cluster.peers.find(peer => peer.peerId === peerId)
      if (peer == null) {
        return undefined
      }
      try {
        const request = { afterMs: metrics?.endMs ?? 0 }
        metrics = merged(
          metrics,
          await pool.ask(peerId, signal, async signal => await connector.metrics(peer, request, signal))
        )
        return { type: 'metrics', peerId, metrics }
      } catch (err) {
        if (err instanceof NotAllowedError) {
          throw err
        }
        return undefined // the page shows that the node is unreachable
      }
    }]
  }

  #events (): Source {
    const logs = new NodeLogs(this.#connected)

    return [MAIN_MS, async ({ catalogEnd, names }, signal) => {
      const events = await Promise.all([
        this.#catalog.read(catalogEnd, signal),
        logs.read(this.#cluster.peers, names, signal)
      ])
      return {
        type: 'events',
        events: events.flat().sort((a, b) => b.timestamp - a.timestamp),
        from: this.#catalog.from
      }
    }]
  }
}
