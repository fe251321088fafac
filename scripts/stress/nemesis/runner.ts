/** What the programs that `Runners` starts have in common. */
import { setTimeout as delay } from 'node:timers/promises'
import { CatenaryError } from '../../../src/base/errors.js'
import { connect } from '../../../src/api/connect.js'
import type { Client } from '../../../src/api/surface.js'
import type { WorkloadOptions } from './runners.js'

const RETRY_MS = 200
const DEADLINE_MS = 120_000
/** several of these start concurrently, on a busy machine */
const REQUEST_MS = 10_000

process.once('disconnect', () => {
  process.exit()
})

/** Returns a new client of the cluster that the process's argument names. */
export async function connectRunner (): Promise<Client> {
  const { cluster, peers } = JSON.parse(process.argv[2]!) as WorkloadOptions

  return await again(async () =>
    await connect({ cluster, peers, deadlineMs: DEADLINE_MS, requestTimeoutMs: REQUEST_MS })
  )
}

/** Calls that fail during a fault are retried; any other error ends the process, which is noticed. */
export async function again<T> (work: () => Promise<T>): Promise<T> {
  while (true) {
    try {
      return await work()
    } catch (err) {
      if (
        !(err instanceof CatenaryError) ||
        ['InvariantError', 'InternalError', 'BrokenChainError', 'PipelineStoppedError'].includes(err.name)
      ) {
        throw err
      }
      process.stderr.write(`${new Date().toISOString()} ${err.name}: ${err.message}\n`)
      await delay(RETRY_MS)
    }
  }
}
