/** A program that writes the events of the case `import` with the library's writer. */
import { auditEvents } from './audit-events.js'
import { connectToBuild } from './build-client.js'
import type { RunningBuild } from '../harness/builds.js'

export interface ImportOrder {
  readonly target: RunningBuild['target']
  readonly name: string
  readonly count: number
  readonly hasIds: boolean
}

const { target, name, count, hasIds } = JSON.parse(process.argv[2]!) as ImportOrder
const client = await connectToBuild(target)
const writer = (await client.openStream(name)).writer()
for (const event of auditEvents(count, hasIds)) {
  if (!writer.write(event)) {
    await writer.drained()
  }
}
await writer.close()
await client.close()
