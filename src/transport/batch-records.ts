/**
 * Passes the TLS records of a large message to libp2p together. Node.js emits each record of 16 KiB on its own, and
 * every one would pass through a readable stream, two event targets and yamux's decoder, although yamux can't use any
 * of them until its whole frame has arrived.
 */
import { Uint8ArrayList } from 'uint8arraylist'
import { systemClock } from '../base/clock.js'
import type { Readable } from 'node:stream'

/** most bytes of plain text in a TLS record (RFC 8446, section 5.1) */
export const RECORD_BYTES = 16 * 1024

/**
 * Holds back the full records that `socket` receives, since more usually follow. `deliver` gets them before the socket
 * emits anything else, or at the end of this turn of the event loop. Small messages are never delayed.
 */
export function batchRecords (socket: Readable, deliver: (records: Uint8ArrayList) => void): void {
  const push = socket.push.bind(socket)
  let held: Uint8Array[] = []
  const flush = (): void => {
    if (held.length > 0) {
      const records = Uint8ArrayList.fromUint8Arrays(held)
      held = []
      deliver(records)
    }
  }

  socket.push = (chunk: Uint8Array | null) => {
    // a paused socket applies its own backpressure, and what it has buffered comes first
    if (chunk?.length !== RECORD_BYTES || socket.readableFlowing !== true || socket.readableLength > 0) {
      flush()
      return push(chunk)
    }
    if (held.push(chunk) === 1) {
      systemClock.defer(flush)
    }

    return true
  }
  socket.prependListener('error', flush).prependListener('close', flush)
}
