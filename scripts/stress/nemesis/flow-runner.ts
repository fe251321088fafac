/** Some members of a group, and perhaps a pipeline: a process that is killed and stalled, and another one after it. */
import { appendFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { FLOW_GROUP, FLOW_SOURCE, mapOf } from './flow-options.js'
import { again, connectRunner } from './runner.js'
import type { FlowOptions } from './flow-options.js'

const MEMBERS = 5
const CONCURRENCY = 4
const HANDLE_MS_MAX = 10

const { file, pipeline } = JSON.parse(process.argv[2]!) as FlowOptions
const client = await connectRunner()

await Promise.all([
  ...Array.from({ length: MEMBERS }, async (_, member) => {
    await again(async () => {
      const group = (await client.openStream(FLOW_SOURCE)).group(FLOW_GROUP.name, FLOW_GROUP.options)
      await group.consume(async ({ record: block }) => {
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
