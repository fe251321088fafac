import { eventually } from './eventually.js'
import type { Stream } from '../../src/api/surface.js'

/** Runs the pipeline `copy` until it has no lag, and stops it. */
export async function pipeAll (source: Stream, target: Stream): Promise<void> {
  const stop = new AbortController()
  const piping = source.pipe(target, { name: 'copy', signal: stop.signal })
  const lag = async (): Promise<unknown> => (await target.pipeline('copy').info().catch(() => undefined))?.lag
  await eventually('the pipeline has caught up', async () => await lag() === 0)
  stop.abort()
  await piping
}
