import PQueue from 'p-queue'
import { withDeadline } from '../../base/deadline.js'
import { DeadlineError } from '../../base/errors.js'
import { SingleFlight } from '../../base/single-flight.js'
import { NONCE_BYTES, signCommand, stampCommand } from '../../chain/index.js'
import { installCatalogSnapshot } from '../../cluster/catalog-snapshot.js'
import { isDelegated, lastOrderedAt } from '../../cluster/state/catalog-state.js'
import type { Events } from '../../base/events.js'
import type { Height, CatalogChange, Signer, Timestamp } from '../../chain/index.js'
import type { CoreClient } from '../../client/core-client.js'
import type { Partition } from '../../client/partition.js'
import type { FollowedBlock } from '../../cluster/catalog-store.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { CatalogWriter } from '../../cluster/catalog-writer.js'
import type { SnapshotOptions } from '../../cluster/catalog-snapshot.js'
import type { AdminService } from '../../protocols/admin/calls.js'
import type { ConfirmCommandRequest } from '../../protocols/admin/service.js'

const LOOKUP_TIMEOUT_MS = 5_000
const RECHECK_PAUSE_MS = 100
/** how long `submitAndSpread` waits for another node, in ms */
const SPREAD_TIMEOUT_MS = 2_000

export interface CatalogStreamOptions extends SnapshotOptions {
  readonly signer: Signer
  /** the node's own client */
  readonly client: CoreClient
  readonly catalog: Pick<CatalogActor, 'reached' | 'state'>
  readonly services: { readonly admin: Pick<AdminService, 'command'> }
  /** `catalog:read`: the catalog was read to its end for the first time in this run */
  readonly events: Events<{ 'catalog:read': Height | undefined }>
}

/** Reads and writes the catalog with a client, like any other stream. */
export class CatalogStream implements CatalogWriter {
  readonly #options: CatalogStreamOptions
  #isRead = false
  /** the changes for Kafka clients, which the catalog only accepts in the order in which they were signed */
  readonly #delegated = new PQueue({ concurrency: 1 })
  readonly #catchingUp = new SingleFlight(async () => {
    await this.#catchUp()
  })
  readonly #rechecking = new SingleFlight(async () => {
    await this.#catchUp()
    await this.#options.clock.delay(RECHECK_PAUSE_MS)
  })

  constructor (options: CatalogStreamOptions) {
    this.#options = options
  }

  /** true if it was read to its end in this run: a stream that it doesn't name didn't exist then */
  get isRead (): boolean {
    return this.#isRead
  }

  async *follow (from: number, signal: AbortSignal): AsyncIterable<FollowedBlock> {
    const { client, cluster } = this.#options
    const stream = await client.openPartition(cluster, { signal })
    for await (const { height, timestamp, data } of stream.stream({ from, follow: true, signal })) {
      yield { height, timestamp, data }
    }
  }

  /** Appends a command with this node's current time, by which it is validated. @returns its height */
  async append (command: Uint8Array, signal?: AbortSignal): Promise<Height> {
    const stream = await this.#open()

    return (await stream.append(stampCommand(command, this.#options.clock.nowMicros()), { signal })).height
  }

  async submit (change: CatalogChange): Promise<Height> {
    return (await this.#submitInOrder(change)).height
  }

  /** Works like `submit`, and waits until these nodes have applied the change. Returns those that are up, but late. */
  async submitAndSpread (change: CatalogChange, nodes: ReadonlySet<string>): Promise<Set<string>> {
    const { client: { context: { connector, metadata } }, clock, peers, self } = this.#options
    const submitted = await this.#submitInOrder(change)
    const others = [...nodes].filter(node => node !== self && peers.isUp(node))
    const unconfirmed = new Set<string>()
    await Promise.all(others.map(async node => {
      const late = (): Error => new DeadlineError(`${node} did not confirm the command`)
      await withDeadline(clock, SPREAD_TIMEOUT_MS, { late }, async signal => {
        await connector.confirmCommand(metadata.peer(node), submitted, signal)
      }).catch(() => unconfirmed.add(node))
    }))

    return unconfirmed
  }

  async #submitInOrder (change: CatalogChange): Promise<ConfirmCommandRequest> {
    const { catalog, clock, signer } = this.#options
    if (!isDelegated(change)) {
      return await this.#submit(change, clock.nowMicros())
    }

    return await this.#delegated.add(async () =>
      await this.#submit(change, Math.max(clock.nowMicros(), lastOrderedAt(catalog.state, signer.peerId) + 1))
    )
  }

  async #submit (change: CatalogChange, issuedAt: Timestamp): Promise<ConfirmCommandRequest> {
    const { clock, cluster, services, signer } = this.#options
    const command = await signCommand(change, { cluster, signer, nonce: clock.randomHex(NONCE_BYTES), issuedAt })
    const height = await services.admin.command(command, signer.peerId)

    return { command, height }
  }

  async snapshot (signal: AbortSignal): Promise<Uint8Array | undefined> {
    return await installCatalogSnapshot(this.#options, signal)
  }

  /** Resolves once everything that was committed before the call has been applied. */
  async catchUp (): Promise<void> {
    await this.#catchingUp.run()
  }

  /**
   * Like `catchUp`, but rate-limited. A rejected client may have just received its permission, and unauthorized clients
   * may retry any number of times.
   */
  async recheck (): Promise<void> {
    await this.#rechecking.run()
  }

  async #open (): Promise<Partition> {
    const { client, cluster, clock } = this.#options

    return await client.openPartition(cluster, { signal: clock.timeout(LOOKUP_TIMEOUT_MS) })
  }

  async #catchUp (): Promise<void> {
    const stream = await this.#open()
    const { height } = await stream.tail({ fresh: true })
    if (height != null) {
      await this.#options.catalog.reached(height, LOOKUP_TIMEOUT_MS)
    }
    if (!this.#isRead) {
      this.#isRead = true
      this.#options.events.emit('catalog:read', height)
    }
  }
}
