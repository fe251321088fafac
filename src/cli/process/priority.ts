import { readdirSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import { IS_LINUX } from '../../base/platform.js'

/**
 * Lets other programs on this machine run first, such as a node. With the lowest priority, requests would time out on a
 * busy machine. Does nothing where the system refuses it.
 */
export function lowerPriority (): void {
  try {
    // on Linux, each thread has its own priority
    const ids = IS_LINUX ? readdirSync('/proc/self/task').map(Number) : [process.pid]
    for (const id of ids) {
      setPriority(id, constants.priority.PRIORITY_BELOW_NORMAL)
    }
  } catch {
    // the work is the same at any priority
  }
}
