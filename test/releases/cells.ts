/** The frozen data directory of a node with two cells. It is a cluster of its own, because cells are processes. */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { connect } from '../../src/api/connect.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { CellMachine } from '../cluster/cell-machine.js'
import { collect } from '../cluster/keyed-records.js'
import type { Client } from '../../src/api/surface.js'

export const CELLS_FOLDER = 'with-cells'
const CELLS = 2
const PARTITIONS = 8

export interface CellContents {
  /** the peer id of each cell */
  readonly cells: readonly string[]
  /** for each partition, the peer id of its cell, and the tokens of its records */
  readonly partitions: ReadonlyArray<{ readonly cell: string | undefined, readonly tokens: readonly string[] }>
}

/** Creates the node in a directory, and writes a record to each partition of a stream. */
export async function createCells (dir: string): Promise<void> {
  const [machine] = await CellMachine.create(dir, 1)
  await whileRunning(dir, machine!, async client => {
    const stream = await client.createStream('spread', {
      content: 'bytes',
      partitions: PARTITIONS,
      segmentBytes: 64 * 1024
    })
    for (const partition of stream.partitions) {
      await partition.append('one record')
    }
  })
  await rm(machine!.logFile)
}

export async function describeCells (dir: string): Promise<CellContents> {
  const [machine] = await CellMachine.open(dir)

  return await whileRunning(dir, machine!, async client => {
    const stream = await client.openStream('spread')
    const partitions = await Promise.all(stream.partitions.map(async partition => {
      const blocks = await collect(partition.stream({ fresh: true }))
      return { cell: (await partition.info()).master?.peerId, tokens: blocks.map(({ token }) => token) }
    }))
    return { cells: (await machine!.cells()).map(({ peerId }) => peerId), partitions }
  })
}

async function whileRunning<T> (dir: string, machine: CellMachine, work: (client: Client) => Promise<T>): Promise<T> {
  try {
    await machine.start(CELLS)
    await machine.until('/readyz')
    await using client = await connect({ peers: machine.process.addresses, keyFile: join(dir, OPERATOR_KEY_FILE) })
    return await work(client)
  } finally {
    await machine.process.stop()
  }
}
