/** The directories of a node's further cells. Each is a data directory of its own, inside that of the node. */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { orIfMissing } from './disk/disk.js'

export const CELLS_FOLDER = 'cells'

export function cellFolder (data: string, cell: number): string {
  return join(data, CELLS_FOLDER, String(cell))
}

/** Returns the numbers of the cells that have a directory in a node's data directory, in ascending order. */
export async function cellsIn (data: string): Promise<number[]> {
  const names = await readdir(join(data, CELLS_FOLDER)).catch(orIfMissing<string[]>([]))

  return names.filter(name => /^[1-9]\d?$/.test(name)).map(Number).sort((a, b) => a - b)
}
