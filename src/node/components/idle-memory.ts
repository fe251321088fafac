/**
 * Gives memory back to the system when a node has become idle: that of its caches, and what was freed. glibc keeps
 * freed memory for the process, which after a busy hour or a start with many shards is as much as the node uses.
 */
import { Job } from '../../actors/runtime/job.js'
import { addon } from '../../base/addon.js'
import type { JobOptions } from '../../actors/runtime/job.js'
import type { Events } from '../../base/events.js'

const LOOK_EVERY_MS = 5_000
/** a node is idle if its main thread has worked for less than this share of the time */
const IDLE_SHARE = 0.1
/** V8 collects the garbage of an idle process, within about this many intervals */
const TRIMS = 8

const nativeMemory = addon.maps as { trimHeap(): void } | undefined

export interface IdleMemoryOptions extends JobOptions {
  readonly storage: { dropCaches(): void }
  /** `caches:drop`: once after each busy time */
  readonly events: Events<{ 'caches:drop': undefined }>
}

export class IdleMemory extends Job {
  readonly #options: IdleMemoryOptions
  readonly #busyShare: () => number
  /** intervals since the node was last busy */
  #idleIntervals = 0

  /** @param busyShare - returns the share of the time since its last call in which the main thread has worked */
  constructor (options: IdleMemoryOptions, busyShare = eventLoopShare()) {
    super('giving back memory', LOOK_EVERY_MS, options)
    this.#options = options
    this.#busyShare = busyShare
  }

  protected run (): void {
    this.#idleIntervals = this.#busyShare() < IDLE_SHARE ? this.#idleIntervals + 1 : 0
    if (this.#idleIntervals === 1) {
      this.#options.storage.dropCaches()
      this.#options.events.emit('caches:drop', undefined)
    }
    if (this.#idleIntervals > 0 && this.#idleIntervals <= TRIMS) {
      nativeMemory?.trimHeap()
    }
  }
}

function eventLoopShare (): () => number {
  let before = performance.eventLoopUtilization()

  return () => {
    const { utilization } = performance.eventLoopUtilization(before)
    before = performance.eventLoopUtilization()
    return utilization
  }
}
