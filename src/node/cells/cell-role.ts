/** What `startNode` and the code that runs a node's cells know about each other. */
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { HttpOptions, MetricsSource } from '../../observe/http.js'
import type { Room } from '../../storage/room/room.js'
import type { NodeRuntime } from '../runtime.js'
import type { NodeOptions } from '../start/options.js'

export interface CellHealth extends Pick<HttpOptions, 'unready' | 'unlive'> {
  /** undefined without the option `metrics` */
  readonly metrics: MetricsSource | undefined
}

/** A cell that has locked its directory, and is about to start. */
export interface CellParts {
  readonly runtime: NodeRuntime
  /** the options with the cell's part of the limits, and with the addresses that it listens on and announces */
  readonly options: NodeOptions
  readonly privateKey: Ed25519PrivateKey
  readonly room: Pick<Room, 'shared' | 'usage'>
  readonly health: CellHealth
}

export interface CellRole {
  /** the number of cells that the node is to have */
  readonly cells: number
  /** Returns the health of the whole node. Only the first cell has this function, and serves HTTP. */
  healthOfNode?(own: CellHealth): CellHealth
  /** If it throws, the cell doesn't start. */
  attach(parts: CellParts): void | Promise<void>
}
