/** Some members of a group, and perhaps a pipeline: a process that is killed and stalled, and another one after it. */
import '../../src/base/polyfill.js'
import { appendFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { CatenaryError } from '../../src/base/errors.js'
import { connect } from '../../src/connect.js'
import { FLOW_GROUP, FLOW_SOURCE, mapOf } from './flow-options.js'
import type { FlowOptions } from './flow-options.js'

const MEMBERS = 5
const CONCURRENCY = 4
const HANDLE_MS_MAX = 10
const RETRY_MS = 200
const DEADLINE_MS = 120_000
/** several of these start concurrently, on a busy machine */
const REQUEST_MS = 10_000

const { cluster, peers, file, pipeline } = JSON.parse(process.argv[2]!) as FlowOptions
const client = await again(async () =>
  await connect({ cluster, peers, deadlineMs: DEADLINE_MS, requestTimeoutMs: REQUEST_MS })
)
process.once('disconnect', () => {
  process.exit()
})

await Promise.all([
  ...Array.from({ length: MEMBERS }, async (_, member) => {
    await again(async () => {
      const group = (await client.openStream(FLOW_SOURCE)).group(FLOW_GROUP.name, FLOW_GROUP.options)
      await group.consume(async ({ block }) => {
        // noted when it begins, by a call that a kill can't take back
        appendFileSync(file, `${Date.now()} ${process.pid}/${member} ${block.height}\n`)
        await delay(Math.random() * HANDLE_MS_MAX)
      }, { concurrency: CONCURRENCY })
    })
  }),
  pipeline == null ? undefined : again(async () => {
    const source = await client.openStream(FLOW_SOURCE)
    await source.pipe(await client.openStream(pipeline), { name: pipeline, map: mapOf(pipeline) })
  })
])

/** Calls that fail during a fault are retried; any other error ends the process, which is noticed. */
async function again<T> (work: () => Promise<T>): Promise<T> {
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
