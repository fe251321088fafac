import { readFile } from 'node:fs/promises'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { untilIdle } from '../harness/processes.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'
import type { NamedProcess } from '../harness/processes.js'
import type { RunningSubject, Subject } from './subject.js'

/** What `catenary-client.ts` connects to. */
export interface CatenaryTarget {
  readonly cluster: string
  readonly peers: readonly string[]
}

/** The options of its client. */
export interface CatenaryMode {
  /** a reader verifies and counts, and makes no object for each record */
  readonly wholeFrames: boolean
}

/** this package's, from the compiled file */
const PACKAGE = new URL('../../../../package.json', import.meta.url)

export const catenary: Subject = {
  name: 'Catenary',
  isOurs: true,
  hasGroups: true,
  copies: [1, 3],
  client: new URL('catenary-client.js', import.meta.url).href,
  modes: [
    { suffix: '', options: { wholeFrames: false } satisfies CatenaryMode },
    { suffix: ', whole frames', options: { wholeFrames: true } satisfies CatenaryMode, loads: ['read'] }
  ],
  guarantees: {
    disk:
      '`sync`: fsync before every acknowledgement, shared by the writes of that moment; `interval`: within 50 ms after it',
    copies: 'its own: `master` waits for one, `quorum` for a majority',
    encrypted: 'TLS 1.3, between client and nodes and among nodes',
    verified: 'the client checks every hash of what it wrote and of what it reads',
    client: 'its own `writer()`, `frames()` and `consumeBatch()`'
  },

  async missing () {
    return undefined
  },

  async version () {
    return (JSON.parse(await readFile(PACKAGE, 'utf8')) as { version: string }).version
  },

  start: async (copies, folder) => await startCatenary(copies, folder)
}

/** @param settings - additional command-line arguments of node `index` @default none */
export async function startCatenary (
  copies: number,
  folder: string,
  settings?: (index: number) => readonly string[]
): Promise<RunningSubject> {
  return runningTestnet(await startTestnet({ nodes: copies, data: folder, settings }))
}

/** The testnet as a subject that runs. */
export function runningTestnet (testnet: Testnet): RunningSubject {
  const target: CatenaryTarget = { cluster: testnet.cluster, peers: testnet.peers }

  const running = (): NamedProcess[] =>
    testnet.nodes.flatMap(({ pid }, index) => pid == null ? [] : [{ name: `node ${index + 1}`, pid }])

  return {
    get processes () {
      return running()
    },
    target,
    // maps keep what they have read in memory; and a start reads all segments that are written to
    letGo: async () => {
      await Promise.all(testnet.nodes.map(async node => node.restart()))
      await untilIdle(running())
    },
    stop: async () => {
      await testnet.stop()
    }
  }
}
