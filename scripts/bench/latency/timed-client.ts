/** The client process of one system. It runs the turns that `TimedSystem` requests. Each row keeps its topic. */
import { on } from 'node:events'
import { TimedLoad } from './timed-load.js'
import { connectTopics } from './topics.js'
import type { TimedTarget } from './servers.js'
import type { TurnRequest } from './timed-system.js'

process.once('disconnect', () => process.exit())
const openTopic = await connectTopics(JSON.parse(process.argv[2]!) as TimedTarget)
const loads = new Map<string, TimedLoad>()
process.send!({})

for await (const [{ step, row, seconds }] of on(process, 'message') as AsyncIterable<[TurnRequest]>) {
  const load = loads.get(row) ?? await TimedLoad.open(row, openTopic)
  loads.set(row, load)
  const result = await load[step](seconds)
  process.send!(result ?? {})
}
