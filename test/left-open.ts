/** Fails whatever leaves sockets, servers, processes, threads or timers behind: every test closes what it opens. */
import { getActiveResourcesInfo } from 'node:process'
import { setImmediate as turn, setTimeout as pause } from 'node:timers/promises'
import { patienceMs } from './patience.js'

/** what was closed just now may take some turns to be gone */
const GONE_WITHIN_MS = 5_000
const LOOK_EVERY_MS = 20

let before: string[] = []

/** What keeps this process alive that didn't before. */
function leftOpen (): string[] {
  const known = [...before]

  return getActiveResourcesInfo().filter(name => {
    const index = known.indexOf(name)
    if (index !== -1) {
      known.splice(index, 1)
    }

    return index === -1
  })
}

/** A handle in a diagnostic report. Only those of sockets have endpoints. */
interface Handle {
  readonly localEndpoint?: { readonly port: number } | null
  readonly remoteEndpoint?: { readonly port: number } | null
}

/** Returns where sockets lead to, which helps to find the code that opened them. */
function sockets (): string {
  const { libuv } = process.report.getReport() as { libuv: readonly Handle[] }

  return libuv.flatMap(({ localEndpoint: local, remoteEndpoint: remote }) =>
    local == null ? [] : `${local.port} to ${remote?.port ?? 'no peer'}`
  ).join(', ')
}

export const mochaHooks = {
  async beforeAll () {
    // the timer that ends a hook that takes too long exists from the next turn on, here and below
    await turn()
    before = getActiveResourcesInfo()
  },

  async afterAll (this: Mocha.Context) {
    const endMs = performance.now() + patienceMs(GONE_WITHIN_MS)
    while (leftOpen().length > 0 && performance.now() < endMs) {
      await pause(LOOK_EVERY_MS)
    }
    const left = leftOpen()
    if (left.length > 0) {
      throw new Error(
        `left open by ${this.test?.parent?.suites[0]?.title}: ${left.join(', ')}; sockets: ${sockets() || 'none'}`
      )
    }
  }
}
