/** A group's coordinator with the real source and log, on nodes in memory whose streams are recovered. */
import { expect } from 'chai'
import { GroupCoordinator } from '../../../src/features/groups/node/coordinator.js'
import { logOf } from '../../../src/features/groups/node/group-log.js'
import { systemClock } from '../../../src/base/clock.js'
import { UnknownSegmentError } from '../../../src/base/errors.js'
import { heightsOf } from '../../../src/chain/heights.js'
import { placeAt } from '../../../src/features/groups/client/source-position.js'
import { encodeGroupBlock } from '../../../src/features/groups/rules/codec.js'
import { holdings } from '../../../src/features/groups/rules/step.js'
import { lagOf } from '../../../src/features/groups/node/group-lag.js'
import { groupSource } from '../../../src/features/groups/node/group-source.js'
import { appendNumbers, setup } from '../../client/support.js'
import { eventually } from '../../cluster/eventually.js'
import { giveUpSignal } from '../../patience.js'
import { memoryLog } from '../../actors/fixtures.js'
import { NO_METER } from '../../../src/base/meter.js'
import type { Stream } from '../../../src/api/surface.js'
import type { GroupSourceOptions } from '../../../src/features/groups/node/group-source.js'
import type { Setup } from '../../client/support.js'

const SESSION = '11'.repeat(16)

describe('a group after a recovery', () => {
  let world: Setup
  let own: Stream
  let coordinator: GroupCoordinator
  let sourceOptions: GroupSourceOptions

  beforeEach(async () => {
    world = await setup()
    const { client, stream } = world
    await appendNumbers(stream, 0, 5)
    own = await client.createStream('group', { content: 'bytes' })
    const settings = {
      source: stream.id,
      order: 'any',
      sessionTimeoutMs: 30_000,
      maxDeliveries: 0,
      fenceBase: 1000
    } as const
    await own.append(
      encodeGroupBlock({
        commands: [{ type: 'created', settings, start: await placeAt(stream.parts.first, 0) }],
        snapshotAt: 0
      })
    )
    const read = (): never => {
      throw new UnknownSegmentError('on this node')
    }
    sourceOptions = {
      client,
      meter: NO_METER,
      logger: memoryLog,
      catalog: { firstErasedIn: () => undefined },
      services: { read: { read } }
    }
    await start()
    await holds(0, 1, 2, 3, 4)
  })
  afterEach(async () => {
    coordinator.end()
    await world.client.close()
  })

  async function start (): Promise<void> {
    coordinator = await GroupCoordinator.start({
      stream: own.id,
      log: logOf(own),
      recoveredAt: (await own.recoveries()).at(-1)?.timestamp,
      source: id => groupSource(id, sourceOptions),
      clock: systemClock,
      logger: memoryLog(),
      onEnd: () => {}
    }, giveUpSignal())
    await coordinator.subscribe({ session: SESSION, blocks: 100, peer: 'a member' }, giveUpSignal()).next()
  }

  /** Waits until the member holds exactly these blocks, and that is committed. */
  async function holds (...heights: number[]): Promise<void> {
    await eventually(
      `the member holds ${heights.join()}`,
      () => holdings(coordinator.state, SESSION).flatMap(({ runs }) => [...heightsOf(runs)]).join() === heights.join()
    )
    await coordinator.deadLetters()
  }

  for (const isRunning of [true, false]) {
    it(`counts its blocks beyond the cut as lost, and continues after the gap, ${isRunning ? 'while it runs' : 'at its start'}`, async () => {
      if (!isRunning) {
        coordinator.end()
      }
      const { resumeAt } = await world.log.recover(3)
      if (!isRunning) {
        await start()
      }
      await holds(0, 1, 2)
      world.log.put([Buffer.from('new')])
      await holds(0, 1, 2, resumeAt)

      coordinator.end()
      await start()
      expect(coordinator.state).to.include({ lost: 2, paused: '', blocks: 4 })
    })
  }

  it("passes the gap if it isn't ahead of the cut, and doesn't count it as lag", async () => {
    coordinator.end()
    world.log.put([Buffer.from('unread')])
    const { resumeAt } = await world.log.recover(6)
    world.log.put([Buffer.from('new')])
    const lag = await lagOf(world.stream.parts.first, coordinator.state, world.log.end, systemClock, {
      countedBytes: 1
    })
    expect(lag.lagRecords).to.equal(7 + 2) // the estimate includes the recovery's control blocks

    await start()
    await holds(0, 1, 2, 3, 4, 5, resumeAt)
    expect(coordinator.state.lost).to.equal(0)
  })

  it('can be moved into the gap, and finds no deferred blocks there', async () => {
    const { resumeAt } = await world.log.recover(5)
    await coordinator.submit({ type: 'move', to: await placeAt(world.stream.parts.first, 1e6) })
    expect(coordinator.state.next.height).to.equal(resumeAt)

    for (const from of [5, 1e6]) {
      const found = await groupSource(world.stream.id, sourceOptions).search(
        { from, to: resumeAt },
        new Set(),
        giveUpSignal()
      )
      expect(found).to.deep.include({ runs: [], to: resumeAt })
    }
  })

  it('gives out higher fences than those that its own stream has lost', async () => {
    const fences = (): number[] => holdings(coordinator.state, SESSION).map(({ fence }) => fence)
    const lost = Math.max(...fences())
    coordinator.end()
    await world.cluster.log(own.id).recover(1)
    await own.close() // its writer has lost blocks
    await start()
    await holds(0, 1, 2, 3, 4)

    expect(Math.min(...fences())).to.be.above(lost)
    const { fenceBase } = coordinator.state.settings
    coordinator.end()
    await start()
    expect(coordinator.state.settings.fenceBase).to.equal(fenceBase)
  })
})
