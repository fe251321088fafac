/**
 * A node assembled from ports: its runtime and the services that run on it. The caller provides storage and network.
 */
import { ErasedHeightsFiller } from '../cluster/erased-heights-filler.js'
import { LostWatch } from '../cluster/lost-watch.js'
import { OutageLog } from '../actors/maintenance/outage-log.js'
import { unlessAborted } from '../base/abort.js'
import { withNodeNames } from '../base/node-names.js'
import { activeMembers } from '../placement/holders.js'
import { describeObstacle } from '../protocols/admin/stop-obstacle.js'
import { clientOf } from './local-connector.js'
import { registerMetrics } from './node-metrics.js'
import { serveProtocols } from './protocols.js'
import { NodeRuntime } from './runtime.js'
import { ServiceList } from './service-list.js'
import { invariant } from '../base/errors.js'
import { LockCompleter } from './services/lock-completer.js'
import { formatCount } from '../base/format-count.js'
import type { CellRoster } from '../cluster/cell-roster.js'
import type { SegmentOwner } from '../actors/shard/segment-owner.js'
import type { NodeParts } from './node-parts.js'
import type { Service } from './service-list.js'
import type { Feature, NodeFeature } from './feature.js'
import type { ClientClass } from './local-connector.js'
import type { UpgradeNeededError } from '../base/errors.js'

/** limit for reading the catalog during a readiness check, in ms: probes time out after a second */
const READ_TIMEOUT_MS = 500
/** limit for the last catalog entries of a stopping node, in ms: they are optional, and there may be no majority */
const LAST_WORDS_MS = 500

/** Everything with a start or a stop. Services are started in this order, and stopped in reverse. */
const SERVICES: ReadonlyArray<(runtime: NodeRuntime) => Service> = [
  ({ storage }) => ({
    name: 'storage',
    stop: async () => {
      await storage.close()
    }
  }),
  // before anything is written or opened, because it has the cluster's level
  ({ catalog }) => ({
    name: 'state of the catalog',
    start: async () => {
      await catalog.load()
    }
  }),
  ({ generations }) => generations,
  ({ pressure }) => pressure,
  ({ host }) => ({
    name: 'connections',
    stop: async () => {
      await host.stop()
    }
  }),
  ({ access }) => ({
    name: 'permissions',
    stop: () => {
      access.stop()
    }
  }),
  ({ certificateVerifier }) => ({
    name: 'certificates',
    start: async () => {
      await certificateVerifier.load()
    }
  }),
  runtime => ({
    name: 'shards',
    start: async () => {
      await runtime.startShards()
    },
    stop: async () => {
      await runtime.stopShards()
    }
  }),
  ({ evictedProducers }) => evictedProducers,
  ({ catchUpGate }) => catchUpGate,
  // no other node connects before this one speaks all protocols
  runtime => ({
    name: 'protocols',
    start: async () => {
      await serveProtocols(runtime)
    }
  }),
  ({ host }) => ({
    name: 'addresses',
    start: async () => {
      await host.start()
    }
  }),
  ({ hub }) => ({
    name: 'streams between nodes',
    start: () => {
      hub.start()
    },
    stop: async () => {
      await hub.stop()
    }
  }),
  ({ directory }) => ({
    name: 'directory',
    start: () => {
      directory.start()
    },
    stop: async () => {
      await directory.stop()
    }
  }),
  ({ directoryActor }) => ({
    name: 'announcements',
    stop: async () => {
      await directoryActor.stop()
    }
  }),
  ({ client }) => ({
    name: 'client',
    stop: async () => {
      await client.close({ timeoutMs: LAST_WORDS_MS })
    }
  }),
  ({ services: { observe } }) => observe,
  ({ catalog }) => ({
    name: 'catalog',
    start: () => {
      catalog.start()
    },
    stop: async () => {
      await catalog.stop()
    }
  }),
  ({ membership }) => membership,
  ({ takeover }) => takeover,
  // it starts when it is given the number of cells
  ({ cellRoster }) => ({
    name: 'cells',
    stop: async () => {
      await cellRoster.stop()
    }
  }),
  runtime => new LostWatch(runtime),
  runtime => new ErasedHeightsFiller(runtime),
  runtime => new OutageLog(runtime),
  runtime => new LockCompleter(runtime),
  ({ removal }) => removal,
  ({ erasureWatch }) => erasureWatch
]

export class NodeCore<C = unknown> {
  readonly #clientClass: ClientClass<C>
  readonly peerId: string
  /** resolves when the catalog has removed this node from its cluster: stop it then */
  readonly removed: Promise<void>
  /** resolves if this build doesn't support the level that the cluster has now: stop it then */
  readonly unsupported: Promise<UpgradeNeededError>
  readonly #parts: NodeParts
  readonly #runtime: NodeRuntime
  readonly #services: ServiceList
  #hasStarted = false

  /** @param features - each after those that it uses */
  constructor (parts: NodeParts, features: readonly Feature[], clientClass: ClientClass<C>) {
    this.#clientClass = clientClass
    const runtime = new NodeRuntime(parts, features.flatMap(({ listeners = [] }) => listeners))
    addFeatures(runtime, features)
    const { events, gate, shards } = runtime
    this.#parts = parts
    this.#runtime = runtime
    this.peerId = runtime.self
    this.removed = new Promise(resolve => {
      events.on('node:removed', () => {
        resolve()
      })
    })
    this.unsupported = new Promise(resolve => events.on('node:unsupported', resolve))
    registerMetrics(runtime)
    watchMembers(runtime)
    this.#services = new ServiceList([
      ...parts.endpoint == null ? [] : [parts.endpoint],
      ...SERVICES.map(create => create(runtime)),
      ...runtime.features.services,
      {
        name: 'gate',
        stop: async () => {
          await gate.close()
        }
      },
      ...parts.beside?.(runtime) ?? [],
      {
        name: 'readiness',
        start: () => {
          this.#hasStarted = true
        },
        stop: () => {
          this.#hasStarted = false
        }
      },
      {
        name: 'masterships',
        stop: async () => {
          await shards.resign()
        }
      }
    ])
  }

  /** the node's shards of open segments, read-only */
  get owners (): Iterable<SegmentOwner> {
    return this.#runtime.shards.owners
  }

  /** admits and retires the node's further cells, if this is its first cell */
  get cellRoster (): CellRoster {
    return this.#runtime.cellRoster
  }

  /** for the code that runs the node's cells */
  get runtime (): NodeRuntime {
    return this.#runtime
  }

  get addresses (): readonly string[] {
    return this.#parts.host.addresses()
  }

  get name (): string | undefined {
    return this.#runtime.catalog.member(this.peerId)?.name
  }

  /** Adds the members' names to their peer ids in a text for people. */
  withNames (text: string): string {
    return withNodeNames(text, peerId => this.#runtime.catalog.member(peerId)?.name)
  }

  client (): C {
    return clientOf(this.#clientClass, this.#runtime, false)
  }

  /** URL of the node's health checks and metrics */
  get metrics (): string | undefined {
    return this.#parts.endpoint?.url
  }

  /**
   * Returns the reasons why the node isn't ready: it must follow the catalog and hold its segments. The state of users'
   * streams doesn't matter, because then all nodes would seem broken at the same time.
   */
  async whyUnready (): Promise<readonly string[]> {
    if (!this.#hasStarted) {
      return ['it is starting, or stopping']
    }
    const { catalogStream, clock, reconciler, generations, repairer, shards, takeover } = this.#runtime
    if (!catalogStream.isRead) {
      // the next readiness check tries again
      await unlessAborted(catalogStream.catchUp(), clock.timeout(READ_TIMEOUT_MS)).catch(() => {})
    }
    const { soon } = repairer.missing
    const { unchecked, unrestored } = reconciler.countUnsure()
    const { failedShards, unopened } = shards

    return [
      ...generations.unready,
      ...catalogStream.isRead ? [] : ["it is still reading the catalog, which needs most of the catalog's nodes"],
      ...unopened.size > 0 ? [`it still has to open ${formatCount(unopened.size, 'segment')}`] : [],
      ...failedShards > 0
        ? [
          `${formatCount(failedShards, 'open segment')} failed here, and will lack this node's vote until the next seal`
        ]
        : [],
      ...unrestored > 0 ? [`waiting for \`catenary restore\` of ${formatCount(unrestored, 'stream')}`] : [],
      ...unchecked > 0 ? [`it is still checking ${formatCount(unchecked, 'stream')} for missing segments`] : [],
      ...soon > 0 ? [`${formatCount(soon, 'segment is', 'segments are')} still to be copied here`] : [],
      ...takeover.unready
    ].map(reason => this.withNames(reason))
  }

  /** Returns the reasons against stopping the node now; empty if it is safe. @param reserve - as for `StopCheck` */
  async whyUnstoppable (reserve: boolean): Promise<readonly string[]> {
    if (!this.#hasStarted) {
      return ['it is starting, or stopping']
    }

    return (await this.#runtime.stopCheck.ownObstacles(reserve)).map(obstacle =>
      this.withNames(describeObstacle(obstacle))
    )
  }

  /** Starts the node; resolves when it serves requests. If it rejects, `stop` must still be called. */
  async start (): Promise<void> {
    await this.#services.start()
  }

  /** Stops serving and releases all resources, the storage last. Idempotent. */
  async stop (): Promise<void> {
    this.#runtime.log('stopping')
    this.#runtime.stopCheck.stopping()
    await this.#services.stop()
  }
}

function addFeatures (core: NodeRuntime, features: readonly Feature[]): void {
  const created = new Map<Feature, NodeFeature>()
  const use = <T extends NodeFeature>(feature: Feature<T>): T => {
    invariant(created.has(feature), () => `the feature ${feature.name} must be listed before those that use it`)
    return created.get(feature) as T
  }
  for (const feature of features) {
    const added = feature.create(core, use)
    const { copies } = added
    created.set(feature, added)
    core.features.add(added)
    if (copies !== 'none') {
      core.eraser.addPlace(copies)
    }
  }
}

/** Reports when the set of nodes that accept new segments, or of lost ones, or a node's zone changes. */
function watchMembers ({ members, events }: NodeRuntime): void {
  const now = (): string =>
    activeMembers(members.cells()).map(({ peerId, isLost, zone }) => `${peerId} ${isLost === true} ${zone}`).sort()
      .join()
  let before = now()
  members.onChange(() => {
    if (now() !== before) {
      before = now()
      events.emit('members:changed', members.cells())
    }
  })
}
