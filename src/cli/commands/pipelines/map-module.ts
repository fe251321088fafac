import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { textOption } from '../../syntax/arguments.js'
import { UsageError } from '../../syntax/usage-error.js'
import type { MapRecord } from '../../../api/surface.js'
import type { Terminal } from '../../output/terminal.js'

/** the option `--map` of the commands `pipe` and `pipeline verify` */
export const mapOption = textOption(
  'JavaScript module whose default export returns the new data for a record, or undefined to leave the record out'
)

/** @throws {UsageError} if the module can't be loaded, or exports no function */
export async function loadMap (file: string, { cwd }: Pick<Terminal, 'cwd'>): Promise<MapRecord> {
  const found = await import(pathToFileURL(resolve(cwd, file)).href).catch((err: unknown) => {
    throw new UsageError(`--map: could not load ${file}: ${(err as Error).message}`)
  }) as { readonly default?: unknown, readonly map?: unknown }
  const map = found.default ?? found.map
  if (typeof map !== 'function') {
    throw new UsageError(`--map: ${file} must export a function, as default or as map`)
  }

  return map as MapRecord
}
