import { get } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'

const PROBE_EVERY_MS = 1_000
/** as the chart's probes have it */
const TIMEOUT_MS = 5_000

/**
 * Asks the nodes whether they live, as Kubernetes does, while something goes on. Resolves with how often that failed,
 * of how many times.
 */
export async function probed (
  http: readonly string[],
  act: () => Promise<void>
): Promise<{ readonly failed: number, readonly asked: number }> {
  let failed = 0
  let asked = 0
  let isOver = false
  const probing = Promise.all(http.map(async url => {
    while (!isOver) {
      asked++
      failed += await isLive(url) ? 0 : 1
      await delay(PROBE_EVERY_MS)
    }
  }))
  try {
    await act()
  } finally {
    isOver = true
    await probing
  }

  return { failed, asked }
}

/** Each probe has a connection of its own: `fetch` would wait for one that an earlier probe has given up. */
async function isLive (url: string): Promise<boolean> {
  return await new Promise<boolean>(resolve => {
    get(`${url}/livez`, { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, answer => {
      answer.resume().once('end', () => {
        resolve(answer.statusCode === 200)
      }).once('error', () => {
        resolve(false)
      })
    }).once('error', () => {
      resolve(false)
    })
  })
}
