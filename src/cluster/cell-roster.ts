/**
 * Keeps the catalog's list of this node's cells. It runs in the first cell, which admits the others. A surplus cell
 * drains like a node, and is then removed once its own list of segments allows that, and an operator's removal
 * would succeed too.
 */
import { NodeNeededError } from '../base/errors.js'
import { cellsOf } from '../base/members.js'
import { cellConsentBytes } from '../chain/catalog-command.js'
import { fromHex } from '../chain/index.js'
import { unlessAborted } from '../base/abort.js'
import { KeyedJob } from '../actors/runtime/keyed-job.js'
import { hasHandedOver } from './cell-handover.js'
import { partOf } from './state/catalog-state.js'
import { members as family } from './state/members.js'
import { formerCellsOf } from './state/cells.js'
import { retry } from '../base/retry.js'
import type { WorkOutcome } from '../actors/runtime/keyed-job.js'
import type { SealHistory } from '../actors/sealed/seal-history.js'
import type { Members } from '../base/members.js'
import type { DescribedSegment, Signer, StreamId } from '../chain/index.js'
import type { CatalogWriter } from './catalog-writer.js'
import type { HandoverOptions } from './cell-handover.js'
import type { ClusterFile } from './members.js'
import type { MemberRecord, MembersState } from './state/members-state.js'
import type { TakeoverOptions } from './takeover.js'

const LOOK_EVERY_MS = 1_000
/** pauses between attempts to remove a cell, each of which lists the cell's segments on every member */
const RETRY = { firstMs: 1_000, maxMs: 10_000 }
/** pauses between attempts to find the catalog's newest segment */
const CHECKPOINT_RETRY = { firstMs: 100, maxMs: 1_000, forMs: 30_000 }
/** how long a surplus cell may stay before a warning says why, in ms */
const PATIENCE_MS = 60_000

export type CellRosterOptions = HandoverOptions & Pick<TakeoverOptions, 'catalog' | 'client' | 'log'> & {
  readonly clusterFile: ClusterFile,
  readonly members: Pick<Members, 'cells'>,
  readonly catalogStream: Pick<CatalogWriter, 'submit'> & { catchUp(): Promise<void> },
  readonly sealHistory: Pick<SealHistory, 'newestOf'>,
  readonly shards: { tail(stream: StreamId): Pick<DescribedSegment, 'segment' | 'descriptor'> | undefined }
}

/** A further cell of this node that is about to start with a new data directory. */
export interface NewCell {
  /** has the cell's own key */
  readonly signer: Signer
  /** its number, from 1 */
  readonly cell: number
  readonly incarnation: string
  /** at least one multiaddr, with the peer id */
  readonly addresses: readonly string[]
}

export class CellRoster extends KeyedJob<string> {
  readonly #options: CellRosterOptions
  /** the cells that a warning has named, each with the kind of its obstacle */
  readonly #reported = new Set<string>()
  #count: number | undefined
  #patientUntilMs = Infinity

  constructor (options: CellRosterOptions) {
    super('retiring cells', { everyMs: LOOK_EVERY_MS, concurrency: 1, retry: RETRY }, options)
    this.#options = options
  }

  /** Returns the node's cells after the first one, as far as it has read the catalog. */
  further (): MemberRecord[] {
    return cellsOf(this.#part.members.values(), this.#options.self).slice(1)
  }

  /** Returns the node's removed cells. Their keys can't be admitted again. */
  former (): Array<{ readonly peerId: string, readonly isForgotten: boolean }> {
    return formerCellsOf(this.#part, this.#options.self)
      .map(peerId => ({ peerId, isForgotten: this.#part.forgotten.has(peerId) }))
  }

  /**
   * Admits a cell, or reports the new data directory of a known one. Repeating the call is harmless.
   *
   * @returns the cluster file with which the cell starts
   */
  async admit ({ signer, cell, incarnation, addresses }: NewCell): Promise<ClusterFile> {
    const { self, clusterFile, catalogStream, members } = this.#options
    const { cluster, checkpoint } = clusterFile
    const consent = await signer.sign(cellConsentBytes(cluster, self))
    const asOf = await catalogStream.submit({
      cellAdmitted: { peerId: signer.peerId, cell, incarnation: fromHex(incarnation), addresses, consent }
    })
    const { segment, descriptor: { number } } = await this.#newestOfCatalog()
    const isNewer = number > (checkpoint?.number ?? 0)
    const nodes = members.cells().filter(member => member.addresses.length > 0)
      .map(({ isDraining: _, isLost: __, formerCells: ___, ...member }) => member)

    return { ...clusterFile, nodes, isJoined: true, asOf, ...isNewer ? { checkpoint: { number, segment } } : {} }
  }

  /**
   * Retires the cells from the number `count` on, and cancels the retirement of the others. That happens in the
   * background, as soon as the catalog is available. A retiring cell is only removed while it runs.
   */
  keep (count: number): void {
    const isStarted = this.#count != null
    this.#count = count
    this.#patientUntilMs = this.#options.clock.nowMs() + PATIENCE_MS
    if (!isStarted) {
      this.start()
    }
  }

  /** Confirms that a removed cell's directory was deleted. Until then, statements about erased data name the cell. */
  async forget (peerId: string): Promise<void> {
    await this.#options.catalogStream.submit({ nodeForgotten: { peerId } })
  }

  /** Returns the catalog's newest segment. Just after a start, the nodes that know it may not be connected yet. */
  async #newestOfCatalog (): Promise<Pick<DescribedSegment, 'segment' | 'descriptor'>> {
    const { clusterFile: { cluster, checkpoint }, shards, sealHistory, clock } = this.#options
    const { signal } = this

    return await retry(
      async () => shards.tail(cluster) ?? await sealHistory.newestOf(cluster, signal, checkpoint),
      { ...CHECKPOINT_RETRY, clock, signal }
    )
  }

  get #part (): MembersState {
    return partOf(this.#options.catalog.state, family)
  }

  #isSurplus ({ cell = 0 }: MemberRecord): boolean {
    return cell >= this.#count!
  }

  protected due (): string[] {
    return this.further().filter(cell => cell.isRetiring === true || this.#isSurplus(cell)).map(({ peerId }) => peerId)
  }

  protected async work (peerId: string, signal: AbortSignal): Promise<WorkOutcome> {
    const { catalogStream, client, log } = this.#options
    await unlessAborted(catalogStream.catchUp(), signal)
    if (this.further().some(cell => (cell.isRetiring === true) !== this.#isSurplus(cell))) {
      await unlessAborted(catalogStream.submit({ cellsLimited: { count: this.#count! } }), signal)
      return 'unfinished'
    }
    if (this.#part.members.get(peerId)?.isRetiring !== true) {
      return 'done'
    }
    const isHandedOver = await hasHandedOver(peerId, this.#options, signal).catch((err: unknown) => {
      signal.throwIfAborted()
      log('could not check the copies of the surplus cell %s: %e', peerId, err)
      return false
    })
    if (!isHandedOver) {
      this.#warnOnce(peerId, undefined)
      return 'unfinished'
    }
    try {
      await client.cluster.remove(peerId, { signal })
    } catch (err) {
      if (!(err instanceof NodeNeededError)) {
        throw err
      }
      log('the surplus cell %s is still needed: %s', peerId, err.segments.join('; '))
      this.#warnOnce(peerId, err)
      return 'unfinished'
    }
    log('removed the surplus cell %s from the cluster', peerId)

    return 'done'
  }

  /** @param refusal - of the cell's removal; undefined while its data is still moving */
  #warnOnce (peerId: string, refusal: NodeNeededError | undefined): void {
    const { clock, log } = this.#options
    const key = `${peerId} ${refusal?.name}`
    if (clock.nowMs() < this.#patientUntilMs || this.#reported.has(key)) {
      return
    }
    this.#reported.add(key)
    const name = this.#part.members.get(peerId)?.name ?? peerId
    if (refusal == null) {
      log.warn(
        'the surplus cell %s stays until its data has moved, for which the nodes must be up and have free space. To see the progress: catenary node info %s',
        name,
        name
      )
      return
    }
    log.warn(
      'the surplus cell %s has handed over all that it has, but is still needed: %s. Start the nodes that are down. If the cell has lost the only copy, give that data up with: catenary node remove %s --force --accept-loss',
      name,
      refusal.segments.join('; '),
      name
    )
  }

  protected describe (peerId: string): string {
    return `retire or resume the cell ${peerId}`
  }
}
