import { expect } from 'chai'
import { Events } from '../../../src/base/events.js'
import { Archiver } from '../../../src/features/archive/node/archiver.js'
import { memoryLog } from '../../actors/fixtures.js'
import { ManualClock } from '../../manual-clock.js'
import type { ArchiveRuntime } from '../../../src/features/archive/node/archive-runtime.js'
import type { SegmentObjects } from '../../../src/features/archive/node/segment-objects.js'

describe('the archiver of an overloaded node', () => {
  it('waits only while the disk has room', async () => {
    const runs: number[] = []
    for (const roomBytes of [1_000, 0]) {
      const runtime = {
        clock: new ManualClock(),
        log: memoryLog(),
        events: new Events(),
        pressure: { isOverloaded: true },
        storage: { roomBytes, capacityBytes: 1_000 },
        shards: { owners: [] }
      }
      const archiver = new class extends Archiver {
        protected override run (): void {
          runs.push(roomBytes)
        }
      }(runtime as unknown as ArchiveRuntime, {} as SegmentObjects)
      archiver.start()
      await archiver.stop()
    }

    expect(runs).to.deep.equal([0])
  })
})
