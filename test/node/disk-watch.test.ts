import { expect } from 'chai'
import { DiskWatch } from '../../src/node/components/disk-watch.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from '../actors/fixtures.js'

describe("the check of a node's disk", () => {
  it('notices a disk that rejects writes, reserves no space on it, and recovers with it', async () => {
    const clock = new ManualClock()
    const storage = await MemoryStorage.make({ clock })
    const log = memoryLog()
    const watch = new DiskWatch({ storage, hub: { withdraw () {} }, clock, log })
    const { roomBytes } = storage
    watch.start()
    await clock.advance(1)
    expect(watch.trouble).to.equal(undefined)

    storage.fail('read-only file system')
    await clock.advance(5_000)
    expect(watch.trouble).to.equal('read-only file system')
    await clock.advance(5_000)
    expect(storage.roomBytes).to.equal(0)

    storage.fail(undefined)
    await clock.advance(5_000)
    expect(watch.trouble).to.equal(undefined)
    await clock.advance(1_000)
    expect(storage.roomBytes).to.equal(roomBytes)
    expect(log.lines).to.have.length(2)
    expect(log.errors).to.deep.equal([log.lines[0]])
    await watch.stop()
    await storage.close()
  })

  it('withdraws the node while its disk answers nothing, and names the disk, but not while it still syncs', async () => {
    const clock = new ManualClock()
    const log = memoryLog()
    const check = Promise.withResolvers<undefined>()
    const storage = { checkDisk: async () => await check.promise, syncs: { lastMs: 0 } }
    let reason: Error | undefined
    const withdraw = (err: Error | undefined): void => {
      reason = err
    }
    const watch = new DiskWatch({ storage, hub: { withdraw }, clock, log })
    watch.start()
    for (let syncs = 0; syncs < 3; syncs++) {
      await clock.advance(9_000)
      storage.syncs.lastMs = clock.nowMs()
    }
    expect([reason, watch.trouble]).to.deep.equal([undefined, undefined])

    await clock.advance(11_000)
    expect(reason?.message).to.equal("the node's disk has not answered for 10 s")
    expect([watch.trouble, log.errors.length]).to.deep.equal([reason?.message, 1])

    check.resolve(undefined)
    await clock.advance(1)
    expect([reason, watch.trouble]).to.deep.equal([undefined, undefined])
    await watch.stop()
  })
})
