/** What the checks of overload and patience share: each measures rows, with this build or another one. */
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

/** the folder of the build that is measured */
export const build = resolve(process.env['CATENARY_BEFORE'] ?? fileURLToPath(new URL('../../../..', import.meta.url)))

/** Returns the description of a check with these rows. */
export function describeRows (all: object): string {
  return `Rows, all of them if none is named: ${Object.keys(all).join(', ')}\n\n` +
    'CATENARY_BEFORE: the folder of another build, to be measured instead of this one'
}

/** Returns the named rows, or all. It exits with 2 if one is unknown. */
export function chosenRows (all: object, named: readonly string[]): readonly string[] {
  const unknown = named.find(row => !(row in all))
  if (unknown != null) {
    console.error(`There is no row ${unknown}. Choose from ${Object.keys(all).join(', ')}`)
    process.exit(2)
  }

  return named.length > 0 ? named : Object.keys(all)
}

/** Cleans up and exits at a signal. */
export function onInterrupt (cleanUp: () => Promise<void>): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.once(signal, () => void cleanUp().finally(() => process.exit(1)))
  }
}
