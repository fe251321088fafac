/** All that is measured, Catenary first. */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { BUILD_BEFORE } from '../harness/figure.js'
import { catenary } from './catenary.js'
import { nats, syncingNats } from './nats.js'
import { scraped } from './scraped.js'
import type { Subject } from './subject.js'

export const SUBJECTS: readonly Subject[] = [catenary, nats, syncingNats]

/** What it costs to be watched. */
export const WATCHED: readonly Subject[] = [catenary, scraped]

/** This build and the one in `folder`, each with its own nodes and clients. */
export async function besideBuild (folder: string): Promise<readonly Subject[]> {
  const other = await import(pathToFileURL(resolve(folder, 'dist/scripts/bench/peers/catenary.js')).href) as {
    readonly catenary: Subject
  }

  return [catenary, { ...other.catenary, name: BUILD_BEFORE, isOurs: true }]
}
