import { onAbort } from '../../base/abort.js'

/** Resolves when the signal aborts, and keeps the process alive until then. */
export async function interrupted (signal: AbortSignal): Promise<void> {
  if (signal.aborted) {
    return
  }
  await new Promise<void>(resolve => {
    // a listener alone doesn't keep the process alive
    const alive = setInterval(() => {}, 60_000)
    onAbort(signal, () => {
      clearInterval(alive)
      resolve()
    })
  })
}
