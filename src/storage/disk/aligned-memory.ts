/** Memory from which a disk can read directly (docs/decisions/tunings.md#disk). */
import { addon } from '../../base/addon.js'

/** Node's types don't declare it. */
declare const WebAssembly: { Memory: new(size: { initial: number }) => { readonly buffer: ArrayBuffer } }

/** the unit of WebAssembly's memory */
const WASM_PAGE_BYTES = 64 * 1024
const HUGE_PAGE_BYTES = 2 * 1024 * 1024

interface NativeMemory {
  /** Asks the system for huge pages in this untouched memory. Returns the offset of the first one. */
  useHugePages(memory: Uint8Array): number
}

/**
 * Returns zeros that begin at a page; undefined if there is no such memory. With the addon they are in huge pages, if
 * the system has some: a write of a megabyte then reaches the disk as one piece instead of 256.
 */
export function alignedMemory (bytes: number): Buffer | undefined {
  // one more, because the memory may begin anywhere in a huge page
  const hugePages = Math.ceil(bytes / HUGE_PAGE_BYTES) + 1
  let memory: ArrayBuffer
  try {
    // unlike other buffers, WebAssembly's memory begins at a page
    memory = new WebAssembly.Memory({ initial: hugePages * HUGE_PAGE_BYTES / WASM_PAGE_BYTES }).buffer
  } catch {
    // V8 runs without WebAssembly, or the process may not reserve the address space that it needs
    return undefined
  }
  const native = addon.maps as NativeMemory | undefined

  return Buffer.from(memory, native?.useHugePages(new Uint8Array(memory)) ?? 0, bytes)
}
