/** The checksums that keep the frozen files from changing, in the format of `sha256sum`. */
import { hash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { RELEASES } from './release.js'

export const CHECKSUMS_FILE = join(RELEASES, 'SHA256SUMS')

/** Returns one line for each frozen file of a version. */
export function checksumsOf (version: string): string {
  return readdirSync(join(RELEASES, version)).sort()
    .map(name => `${hash('sha256', readFileSync(join(RELEASES, version, name)))}  ${version}/${name}\n`)
    .join('')
}
