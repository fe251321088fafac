import { setTimeout as delay } from 'node:timers/promises'

/** Most conditions start a process, which takes CPU time from the nodes whose pauses are measured. */
const LOOK_EVERY_MS = 1_000
const TIMEOUT_MS = 360_000

/** Waits for a condition. @throws after six minutes, which is enough for a rollout */
export async function waitUntil (what: string, isMet: () => boolean | Promise<boolean>): Promise<void> {
  const giveUpAtMs = performance.now() + TIMEOUT_MS
  while (!await isMet()) {
    if (performance.now() > giveUpAtMs) {
      throw new Error(`Not within ${TIMEOUT_MS / 1000} s: ${what}`)
    }
    await delay(LOOK_EVERY_MS)
  }
}
