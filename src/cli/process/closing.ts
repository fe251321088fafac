import { onAbort } from '../../base/abort.js'
import { systemClock } from '../../base/clock.js'
import type { Writer } from '../../api/surface.js'

/** limit without any acknowledgement after an interruption, in ms */
const INTERRUPTED_TIMEOUT_MS = 5000

/**
 * Returns the function that closes the writer. After an interruption, it waits as long as the cluster acknowledges
 * blocks.
 *
 * @param acknowledged - returns the number of acknowledged blocks
 */
export function closerOf (
  writer: Pick<Writer, 'close'>,
  interrupt: AbortSignal,
  acknowledged: () => number,
  clock = systemClock
): () => Promise<void> {
  let disarm = (): void => {}
  let closing: Promise<void> | undefined
  const close = async (timeoutMs?: number): Promise<void> => {
    const closed = writer.close({ timeoutMs })
    closing ??= closed
    await closed
  }
  const giveTime = (before: number): void => {
    disarm = clock.after(INTERRUPTED_TIMEOUT_MS, () => {
      const now = acknowledged()
      if (now > before) {
        giveTime(now)
      } else {
        close(0).catch(() => {/* the function returned reports it */})
      }
    })
  }
  const stop = onAbort(interrupt, () => {
    giveTime(acknowledged())
  })

  return async () => {
    try {
      await (closing ?? close())
    } finally {
      stop()
      disarm()
    }
  }
}
