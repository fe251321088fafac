/**
 * What the programs of this folder measure memory by: each runs in a process of its own, and prints how many bytes are
 * still held.
 */
import { setImmediate as turn } from 'node:timers/promises'

/** what a collection frees may hold something else that only the next one frees */
const ROUNDS = 5

const subjects = new Set<object>()

/** Bytes that this process uses, on the heap and outside of it, without garbage. Needs `--expose-gc`. */
export async function usedBytes (): Promise<number> {
  for (let round = 0; round < ROUNDS; round++) {
    await turn()
    globalThis.gc!()
  }
  const { heapUsed, external } = process.memoryUsage()

  return heapUsed + external
}

/**
 * Prints how many more bytes this process uses than before. `subject`, which is examined, stays reachable until then.
 */
export async function reportGrowth (beforeBytes: number, subject: object): Promise<void> {
  subjects.add(subject)
  process.stdout.write(String(await usedBytes() - beforeBytes))
}
