import { encodeRecord, FrameBuilder, PROBE_SEQUENCE } from '../../chain/index.js'
import type { Clock } from '../../base/clock.js'
import type { Frame, Sequence } from '../../chain/index.js'

/** Returns the append that asks a master for a producer's last sequence. A majority confirms the answer. */
export function probeFrame (producer: Uint8Array, clock: Clock): { readonly frame: Frame, readonly follows: Sequence } {
  const builder = new FrameBuilder({ producer, sequences: true, clock })
  builder.add(encodeRecord({ headers: [] }), PROBE_SEQUENCE)

  return { frame: builder.finish(), follows: PROBE_SEQUENCE - 1 }
}
