/**
 * Lets the layers tell the garbage collector when it is worth running. Nothing happens unless the program that owns the
 * process has called `tuneCollector`.
 */

/**
 * V8 marks its whole heap whenever buffers have grown by 64 MiB. With a much lower limit than this one, the requests in
 * flight would survive two collections, and then stay until a full one.
 */
const YOUNG_BYTES = 32 * 1024 * 1024

export interface Collector {
  /** Collects the young objects at the end of this turn of the event loop. */
  collectYoung(): void
  /** Begins a collection of all objects, which continues in the background. */
  collectAll(): void
}

let collector: Collector | undefined
let youngBytes = 0

export function setCollector (own: Collector): void {
  collector = own
}

/** Returns true if Catenary decides when this process collects its buffers and maps. */
export function hasCollector (): boolean {
  return collector != null
}

/** Counts a new buffer, so that it is collected while it is young. */
export function noteAllocated (bytes: number): void {
  youngBytes += bytes
  if (youngBytes > YOUNG_BYTES) {
    youngBytes = 0
    collector?.collectYoung()
  }
}

/** Works like `Buffer.allocUnsafeSlow`, and counts the buffer. */
export function allocateBuffer (length: number): Buffer<ArrayBuffer> {
  noteAllocated(length)

  return Buffer.allocUnsafeSlow(length)
}

/** Works like `Buffer.allocUnsafe`, and counts the buffer. */
export function allocatePooled (length: number): Buffer<ArrayBuffer> {
  noteAllocated(length)

  return Buffer.allocUnsafe(length)
}

/** Works like `Buffer.concat`, and counts the buffer. */
export function joinBuffers (parts: readonly Uint8Array[]): Buffer<ArrayBuffer> {
  const joined = Buffer.concat(parts)
  noteAllocated(joined.length)

  return joined
}

/** Begins a full collection, which releases the maps that are no longer used. */
export function collectMaps (): void {
  collector?.collectAll()
}
