/**
 * Passes yamux's frames from a TLS socket to libp2p in one piece each. Node.js emits each record of 16 KiB in new
 * memory. Every one would pass through two event targets and yamux's decoder, and then be copied into its message. Here
 * TLS decrypts into one buffer, from which the bytes are copied into their frame, and messages are views of that.
 */
import type { TLSSocket } from 'node:tls'

const HEADER_BYTES = 12
/** most that is allocated for a frame before its data arrives: a channel's largest write. Larger ones come in parts */
export const PART_BYTES_MAX = 1024 * 1024 + HEADER_BYTES
/** for all sockets, with the size of the largest record (RFC 8446, section 5.1). It has only zeros between two reads */
export const RECORD = Buffer.alloc(16 * 1024)

/** Joins the bytes of a connection that carries nothing but yamux's frames. It leaves their validation to yamux. */
export class FrameJoiner {
  /** the beginning of a header */
  #header: Buffer | undefined
  /** bytes that the current frame still lacks */
  #left = 0
  #part: Buffer | undefined
  #filled = 0

  /** Returns the frames, and parts of huge ones, that these bytes complete. It keeps and returns only copies. */
  add (arrived: Buffer): Buffer[] {
    const bytes = this.#header == null ? arrived : Buffer.concat([this.#header, arrived])
    const joined: Buffer[] = []
    this.#header = undefined
    for (let at = 0; at < bytes.length;) {
      if (this.#left === 0) {
        const from = at
        for (let size = sizeAt(bytes, at); at + size <= bytes.length; size = sizeAt(bytes, at)) {
          at += size
        }
        if (at > from) {
          joined.push(Buffer.from(bytes.subarray(from, at))) // small frames stay together
        }
        if (at + HEADER_BYTES > bytes.length) {
          this.#header = at < bytes.length ? Buffer.from(bytes.subarray(at)) : undefined
          break
        }
        this.#left = sizeAt(bytes, at)
      }
      this.#part ??= Buffer.allocUnsafeSlow(Math.min(this.#left, PART_BYTES_MAX))
      const copied = bytes.copy(this.#part, this.#filled, at)
      at += copied
      this.#left -= copied
      this.#filled += copied
      if (this.#filled === this.#part.length) {
        joined.push(this.#part)
        this.#part = undefined
        this.#filled = 0
      }
    }

    return joined
  }
}

/** Returns the size of the frame that begins there, as far as that is known. Only version 0 and type 0 has data. */
function sizeAt (bytes: Buffer, at: number): number {
  return HEADER_BYTES +
    (at + HEADER_BYTES <= bytes.length && bytes.readUInt16BE(at) === 0 ? bytes.readUInt32BE(at + 8) : 0)
}

/**
 * Passes what `socket` receives to `deliver`, instead of its listeners for `data`.
 *
 * @returns false if this Node.js can't read into reused memory, which only costs time
 */
export function readWholeFrames (socket: TLSSocket, deliver: (frames: Buffer) => void): boolean {
  const joiner = new FrameJoiner()
  socket.removeAllListeners('data').on('data', (record: Buffer) => {
    joiner.add(record).forEach(deliver)
  })
  while (socket.readableLength > 0) {
    socket.read() // emits what has arrived so far
  }

  return readInto(socket, RECORD, length => {
    const frames = joiner.add(RECORD.subarray(0, length))
    RECORD.fill(0, 0, length) // records may be erased later
    frames.forEach(deliver)
  })
}

/** Node's option `onread`, which TLS over an existing socket only has through private members. */
function readInto (socket: TLSSocket, memory: Buffer, onRead: (length: number) => void): boolean {
  const { _handle: handle } = socket as { _handle?: { useUserBuffer?(memory: Buffer): void } | null }
  const [buffer, callback] = ['kBuffer', 'kBufferCb'].map(name =>
    Object.getOwnPropertySymbols(socket).find(({ description }) => description === name)
  )
  if (buffer == null || callback == null || handle?.useUserBuffer == null) {
    return false
  }
  Object.assign(socket, { [buffer]: memory, [callback]: onRead })
  handle.useUserBuffer(memory)

  return true
}
