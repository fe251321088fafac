import { readFile } from 'node:fs/promises'

/** Returns how many file descriptors this process may have, or `Infinity` if the system doesn't report that. */
export async function descriptorLimit (): Promise<number> {
  const limits = await readFile('/proc/self/limits', 'latin1').catch(() => '')

  return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Infinity)
}
