/**
 * Passes the TLS records of a large message to libp2p together, in few pieces of memory. Node.js allocates a buffer for
 * each record of 16 KiB and emits it on its own, and every one would pass through a readable stream, two event targets
 * and yamux's decoder, although yamux can't use any of them until its whole frame has arrived.
 */
import { Uint8ArrayList } from 'uint8arraylist'
import { systemClock } from '../../base/clock.js'
import type { TLSSocket } from 'node:tls'

/** most bytes of plain text in a TLS record (RFC 8446, section 5.1) */
export const RECORD_BYTES = 16 * 1024
/** Full records share memory of this size. A connection keeps one, and fills it before it gets the next. */
const SLAB_BYTES = 16 * RECORD_BYTES

/** All sockets decrypt into this buffer. Its content is copied before any other code runs. */
const received = Buffer.allocUnsafeSlow(RECORD_BYTES)

/** The members behind a socket's option `onread`, which Node.js ignores for TLS on an existing socket. */
interface Internals {
  [member: symbol]: unknown
  readonly _handle?: { useUserBuffer?(buffer: Uint8Array): void } | null
}

/**
 * Passes what `socket` receives to `deliver` instead of emitting it, unless the socket is paused. Full records are held
 * back, since more usually follow: until a shorter one arrives, the socket ends, or this turn of the event loop does.
 * Small messages are never delayed. Does nothing in a version of Node.js that lacks the members it needs.
 */
export function batchRecords (socket: TLSSocket, deliver: (records: Uint8ArrayList) => void): void {
  const batch = new Batch(deliver)
  const push = socket.push.bind(socket)
  socket.push = (chunk: Uint8Array | null) => {
    batch.flush()
    return push(chunk)
  }
  socket.prependListener('error', batch.flush).prependListener('close', batch.flush)

  onRead(socket, bytes => {
    // a paused socket applies its own backpressure, and what it has buffered comes first
    if (socket.readableFlowing !== true || socket.readableLength > 0) {
      return socket.push(copyOfReceived(bytes))
    }
    if (bytes === RECORD_BYTES) {
      batch.hold(received)
    } else {
      batch.endWith(copyOfReceived(bytes))
    }

    return true
  })
}

/** Makes a socket read into `received`, and call `handle` with the number of bytes. It stops if that returns false. */
function onRead (socket: TLSSocket, handle: (bytes: number) => boolean): void {
  const internals = socket as unknown as Internals
  const symbols = Object.getOwnPropertySymbols(socket)
  const [buffer, callback] = ['kBuffer', 'kBufferCb'].map(name =>
    symbols.find(({ description }) => description === name)
  )
  if (buffer != null && callback != null && internals._handle?.useUserBuffer != null) {
    internals[buffer] = received
    internals[callback] = handle
    internals._handle.useUserBuffer(received)
  }
}

function copyOfReceived (bytes: number): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes)
  received.copy(copy)

  return copy
}

/** The records of one socket that weren't delivered yet. */
class Batch {
  readonly #deliver: (records: Uint8ArrayList) => void
  #pieces: Uint8Array[] = []
  #slab: Buffer | undefined
  /** the part of the slab that follows on the pieces */
  #from = 0
  #to = 0

  constructor (deliver: (records: Uint8ArrayList) => void) {
    this.#deliver = deliver
  }

  /** Adds a copy of a full record. */
  hold (record: Uint8Array): void {
    if (this.#pieces.length === 0 && this.#from === this.#to) {
      systemClock.defer(this.flush)
    }
    if (this.#slab == null || this.#to === SLAB_BYTES) {
      this.#endPiece()
      this.#slab = Buffer.allocUnsafeSlow(SLAB_BYTES)
      this.#from = this.#to = 0
    }
    this.#slab.set(record, this.#to)
    this.#to += RECORD_BYTES
  }

  /** Adds a record, and delivers all. */
  endWith (record: Uint8Array): void {
    this.#endPiece()
    this.#pieces.push(record)
    this.flush()
  }

  readonly flush = (): void => {
    this.#endPiece()
    if (this.#pieces.length > 0) {
      const records = Uint8ArrayList.fromUint8Arrays(this.#pieces)
      this.#pieces = []
      this.#deliver(records)
    }
  }

  #endPiece (): void {
    if (this.#from < this.#to) {
      this.#pieces.push(this.#slab!.subarray(this.#from, this.#to))
      this.#from = this.#to
    }
  }
}
