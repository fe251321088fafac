/** Reads what a run of a backup has, without a cluster. */
import { onlyGiven } from '../../src/base/undefined-options.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { collect } from '../client/support.js'

/** Returns the texts of a stream's records in a run, by default the newest one. */
export async function textsInRun (backup: string, name: string, run?: number): Promise<string[]> {
  await using archive = await openArchive(backup, onlyGiven({ run, acceptErased: true }))
  const stream = await archive.openStream(name)

  return (await collect(stream.stream())).map(block => block.text())
}
