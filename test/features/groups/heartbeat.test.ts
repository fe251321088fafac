import { expect } from 'chai'
import { GROUP } from '../../../src/features/groups/protocol/calls.js'
import { Lane } from '../../../src/protocols/wire/admission.js'
import { dialCalls, serveCalls } from '../../../src/protocols/wire/calls.js'
import { giveUpSignal } from '../../patience.js'
import { allowAll, someId, until, World } from '../../protocols/world.js'
import type { GroupService } from '../../../src/features/groups/protocol/calls.js'

describe("a member's heartbeat", () => {
  const world = new World()
  afterEach(async () => {
    await world.close()
  })

  it('is answered by a node that has no room for another request', async () => {
    const node = await world.node()
    const client = await world.node()
    node.members = new Set()
    let heartbeats = 0
    const service = { groupCredit: async () => void heartbeats++ } as unknown as GroupService
    await serveCalls(node.gate, GROUP, service, allowAll)
    const { admission } = node.gate
    const flood = Promise.withResolvers<void>()
    const flooding = admission.run(new Lane('flood'), { weight: 1_000 }, async () => await flood.promise)

    const heartbeat = { stream: someId(1), session: '5c'.repeat(16), blocks: 0 }
    const calling = dialCalls(client.network, GROUP).groupCredit(node.where, heartbeat, giveUpSignal())
    await until(() => heartbeats + admission.waiting > 0)
    const duringFlood = heartbeats
    flood.resolve()
    await Promise.all([flooding, calling])

    expect(duringFlood).to.equal(1)
  })
})
