/**
 * Makes a node's processes and directories match the wanted number of cells. Existing cells start without the catalog,
 * because a whole cluster may be starting. Creating and deleting a cell waits until the catalog has been read.
 */
import { join } from 'node:path'
import { Job } from '../../actors/runtime/job.js'
import { unlessAborted } from '../../base/abort.js'
import { WrongDirectoryError } from '../../base/errors.js'
import { CELLS_MAX } from '../../base/members.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { members as family } from '../../cluster/state/members.js'
import { ADDRESSES_MAX } from '../../cluster/state/members-state.js'
import { cellsIn } from '../../storage/cell-folders.js'
import { addressesForOthers } from '../../transport/node-host.js'
import { CLUSTER_FILE, readClusterFile } from '../start/cluster-file.js'
import { CellDirectory } from './cell-directory.js'
import { addressesOfCell, checkCellPorts, furtherCells } from './cell-options.js'
import type { NewCell } from '../../cluster/cell-roster.js'
import type { ClusterFile } from '../start/cluster-file.js'
import type { NodeOptions } from '../start/options.js'
import type { CellProcess } from './cell-process.js'
import type { CellParts } from './cell-role.js'

const LOOK_EVERY_MS = 1_000
const CATCH_UP_MS = 5_000

export interface KeptCells {
  /** the number of cells that the node is to have */
  readonly cells: number
  readonly processes: ReadonlyMap<number, CellProcess>
  /** Starts a cell's process, and resolves when it serves. A failure ends the node. */
  launch(number: number, peerId: string, options: NodeOptions): Promise<void>
  /** Ends the node. */
  fail(err: Error): void
}

export class CellKeeper extends Job {
  readonly #group: KeptCells
  readonly #parts: CellParts
  /** the numbers of the cells that may have a directory */
  readonly #onDisk = new Set<number>()
  #lastFailure = ''

  constructor (group: KeptCells, parts: CellParts) {
    super('keeping the cells', LOOK_EVERY_MS, parts.runtime)
    this.#group = group
    this.#parts = parts
  }

  /** Returns the numbers of the further cells that should be running. */
  expected (): number[] {
    return furtherCells(this.#group.cells)
  }

  /** Checks the cells' directories and ports, before the first cell starts. */
  async check (): Promise<void> {
    const { options } = this.#parts
    for (const number of await cellsIn(options.data)) {
      const { peerId } = await this.#directoryOf(number).inspect()
      if (peerId != null) {
        this.#onDisk.add(number)
      }
    }
    await checkCellPorts(options, [...new Set([...this.expected(), ...this.#onDisk])])
  }

  /** Starts the cells that have a directory. @throws {WrongDirectoryError} if a member's directory is missing */
  async startExisting (): Promise<void> {
    const { catalogStream, clock } = this.#parts.runtime
    try {
      await this.#checkNoneIsLost()
    } catch {
      // The saved state of the catalog may be older than the cell's removal.
      await unlessAborted(catalogStream.catchUp(), clock.timeout(CATCH_UP_MS)).catch(() => {/* that state decides */})
      await this.#checkNoneIsLost()
    }
    await Promise.all([...this.#onDisk].map(async number => {
      const { peerId, isComplete } = await this.#directoryOf(number).inspect()
      if (isComplete && !this.#isRemoved(peerId)) {
        await this.#launch(number, peerId!)
      }
    }))
    this.signal.throwIfAborted()
    this.#retireSurplus()
    this.start()
  }

  /** A surplus cell frees its space only at the end. So none retires unless a second copy of all their data fits. */
  #retireSurplus (): void {
    const { room, runtime: { cellRoster, storage, log } } = this.#parts
    const { cells, processes } = this.#group
    const surplus = [...processes.values()].filter(({ number }) => number >= cells)
    const retiring = cellRoster.further().filter(({ isRetiring }) => isRetiring).map(({ peerId }) => peerId)
    const neededBytes = surplus.filter(({ peerId }) => !retiring.includes(peerId))
      .reduce((sum, { usage }) => sum + usage.promised, 0)
    const leftBytes = storage.roomBytes * (room.shared?.cells ?? 1)
    if (neededBytes > leftBytes) {
      log.error(
        'could not go down to --cells %d, and keeps all cells: moving their data needs %d bytes, and %d are left. Free some space, and restart this node',
        cells,
        neededBytes,
        leftBytes
      )
      cellRoster.keep(CELLS_MAX)
      return
    }
    for (const { number } of surplus) {
      log.warn(
        'cell %d is surplus, and is deleted once its data has moved. To keep it, restart this node with a higher --cells than %d',
        number,
        cells
      )
    }
    cellRoster.keep(cells)
  }

  protected async run (signal: AbortSignal): Promise<void> {
    const { catalogStream, cellRoster, log } = this.#parts.runtime
    const numbers = new Set([...this.expected(), ...this.#onDisk, ...cellRoster.further().map(({ cell }) => cell!)])
    if (numbers.size === 0 && cellRoster.former().every(({ isForgotten }) => isForgotten)) {
      return
    }
    try {
      if (!catalogStream.isRead) {
        await unlessAborted(catalogStream.catchUp(), signal)
      }
      await this.#checkNoneIsLost()
      await this.#keepAll(numbers)
      this.#lastFailure = ''
    } catch (err) {
      if (err instanceof WrongDirectoryError) {
        this.#group.fail(err)
      } else if (!signal.aborted && (err as Error).message !== this.#lastFailure) {
        this.#lastFailure = (err as Error).message
        log.error('could not add or delete a cell yet, and keeps trying: %e', err)
      }
    }
  }

  async #keepAll (numbers: ReadonlySet<number>): Promise<void> {
    const { cellRoster } = this.#parts.runtime
    // This list comes first, because only the cells that are removed by now are certain to be deleted below.
    const retired = cellRoster.former().filter(({ peerId, isForgotten }) => !isForgotten && this.#hasRetired(peerId))
    const keeping = [...numbers].map(async number => await this.#keep(number))
    await Promise.allSettled(keeping)
    await Promise.all(keeping)
    for (const { peerId } of retired) {
      await unlessAborted(cellRoster.forget(peerId), this.signal)
    }
  }

  async #keep (number: number): Promise<void> {
    const { self, cellRoster, log } = this.#parts.runtime
    const running = this.#group.processes.get(number)
    if (running != null && !this.#isRemoved(running.peerId)) {
      return
    }
    await running?.stop()
    const directory = this.#directoryOf(number)
    const { peerId, hasDatabase, isComplete } = await directory.inspect()
    if (this.#isRemoved(self)) {
      return // A removed node keeps all its files.
    }
    const isMember = cellRoster.further().some(({ cell }) => cell === number)
    const isNeeded = isMember || number < this.#group.cells
    if (this.#isRemoved(peerId) && !this.#hasRetired(peerId!)) {
      throw new WrongDirectoryError(
        directory.path,
        'is from before this node was removed and joined again. Move it away'
      )
    }
    if (this.#isRemoved(peerId) || (peerId != null && !isNeeded && !isComplete)) {
      await directory.delete()
      this.#onDisk.delete(number)
      log.warn('cell %d is no longer needed, and its directory was deleted', number)
    } else if (isNeeded) {
      if (isMember && !hasDatabase) {
        log.warn(
          'cell %d has lost its directory, and starts empty. It gets back the data of which other nodes have copies',
          number
        )
      }
      this.#onDisk.add(number)
      await this.#launch(number, await this.#complete(directory))
    }
  }

  async #complete (directory: CellDirectory): Promise<string> {
    const { options, runtime: { cellRoster } } = this.#parts
    const { listen, announce } = addressesOfCell(options, directory.number)
    const dialled = announce.length > 0 ? announce : addressesForOthers(listen)
    const admit = async (cell: NewCell): Promise<ClusterFile> =>
      await unlessAborted(cellRoster.admit(cell), this.signal)

    return await directory.complete({ admit, former: () => cellRoster.former() }, dialled.slice(0, ADDRESSES_MAX))
  }

  async #launch (number: number, peerId: string): Promise<void> {
    const { options, runtime: { host } } = this.#parts
    const data = this.#directoryOf(number).path
    const addresses = addressesOfCell(options, number)
    const saved = await readClusterFile(join(data, CLUSTER_FILE))
    // The cell must not announce the addresses of its first start, because the node may have moved since.
    const nodes = saved.nodes.map(node => node.peerId === peerId ? { ...node, addresses: [] } : node)
    const { sources = [], etcd } = options.firstPeers ?? {}
    this.signal.throwIfAborted()

    await this.#group.launch(number, peerId, {
      ...options,
      ...addresses,
      data,
      cluster: { ...saved, nodes, trustKeys: options.cluster.trustKeys },
      firstPeers: { sources: [...sources, ...host.addresses()], etcd },
      name: undefined,
      console: undefined,
      onLog: undefined
    })
  }

  /** @throws {WrongDirectoryError} if the catalog lists a cell whose data is gone, unless the operator accepts that */
  async #checkNoneIsLost (): Promise<void> {
    const { options, runtime: { cellRoster } } = this.#parts
    if (options.newDirectory === true) {
      return
    }
    for (const { cell } of cellRoster.further().filter(({ cell }) => !this.#group.processes.has(cell!))) {
      const directory = this.#directoryOf(cell!)
      const { hasDatabase } = await directory.inspect()
      if (!hasDatabase) {
        throw new WrongDirectoryError(
          directory.path,
          `is missing or has no database, but this node has a cell ${cell}. Put the directory back. If it is lost, start the node with --new-directory. The cell then gets back only the data of which other nodes have copies`
        )
      }
    }
  }

  #isRemoved (peerId: string | undefined): boolean {
    return peerId != null && partOf(this.#parts.runtime.catalog.state, family).removed.has(peerId)
  }

  /** Returns true for a cell that was removed alone, after its data had moved, and not together with its node. */
  #hasRetired (peerId: string): boolean {
    const { catalog, self } = this.#parts.runtime
    const { members, removed } = partOf(catalog.state, family)

    return (removed.get(peerId) ?? 0) > (members.get(self)?.height ?? Infinity)
  }

  #directoryOf (number: number): CellDirectory {
    return new CellDirectory(this.#parts.options.data, this.#parts.privateKey, number)
  }
}
