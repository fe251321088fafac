import { systemClock } from '../../base/clock.js'
import type { Output, Terminal } from './terminal.js'

export interface Looks {
  readonly everyMs: number
  /** 0: until Ctrl-C */
  readonly looks: number
}

/** Refreshes output at intervals, in place on a terminal. With more than one look, Ctrl-C is a normal end. */
export async function eachLook (
  { everyMs, looks }: Looks,
  terminal: Terminal,
  output: Output,
  look: (signal: AbortSignal) => Promise<{ readonly value: object, readonly text: string } | undefined>
): Promise<void> {
  const { interrupt: signal, stdout } = terminal

  try {
    if (looks === 1) {
      signal.throwIfAborted()
    }
    for (let count = 1; !signal.aborted && !stdout.destroyed; count++) {
      const seen = await look(signal)
      if (seen != null) {
        if (output.isJson || looks === 1) {
          await output.result(seen.value, seen.text)
        } else {
          await output.redraw(`${seen.text}\n`)
        }
      }
      if (count === looks) {
        return
      }
      await systemClock.delay(everyMs, signal)
    }
  } catch (err) {
    if (!signal.aborted || looks === 1) {
      throw err
    }
  }
}
