/** What tests ask of the report of an erasure. */
import { systemClock } from '../../src/base/clock.js'
import { describePlace } from '../../src/chain/index.js'
import { eventually } from './eventually.js'
import type { ErasureReport, Stream } from '../../src/api/surface.js'

/** Each report has every node sign a statement. */
const ASK_EVERY_MS = 1_000

/** Returns the unfinished lines of a report, without those about backups and former nodes. */
export function leftInCluster ({ places }: ErasureReport): string[] {
  return places.filter(({ state, kind, name }) =>
    state !== 'done' && kind !== 'backup' && !name.startsWith('the former')
  )
    .map(describePlace)
}

/** Waits until the nodes have done all that they can. Backups, former nodes and people may still be outstanding. */
export async function erasedInCluster (stream: Stream, limitMs = 150_000): Promise<ErasureReport> {
  return await eventually('the nodes have erased the data', async () => {
    const report = await stream.erasures.report().catch(() => undefined)
    const isWaiting = report?.places.some(({ state, kind }) => state === 'waiting' && kind !== 'backup') ?? true
    if (isWaiting) {
      await systemClock.delay(ASK_EVERY_MS)
    }
    return !isWaiting && report
  }, limitMs)
}
