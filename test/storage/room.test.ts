import { expect } from 'chai'
import { NoSpaceError } from '../../src/base/errors.js'
import { Room } from '../../src/storage/room/room.js'
import { SegmentFiles } from '../../src/storage/segments/segment-files.js'

describe('the free space of a disk', () => {
  it('is queried again every second, even if the clock was set back', () => {
    let nowMs = 1_000_000
    let freeBytes = 0
    const room = new Room(Infinity, () => ({ freeBytes, totalBytes: 0 }), () => nowMs)
    expect(room.availableBytes).to.equal(0)

    freeBytes = 500
    nowMs += 999
    expect(room.availableBytes).to.equal(0)
    nowMs += 1
    expect(room.availableBytes).to.equal(500)

    freeBytes = 700
    nowMs -= 60_000
    expect(room.availableBytes).to.equal(700)
  })

  it('is available except for 5 % of the disk, or 2 GiB of a large one', () => {
    const small = new Room(Infinity, () => ({ freeBytes: 1e9, totalBytes: 10e9 }), () => 0)
    const large = new Room(Infinity, () => ({ freeBytes: 45e9, totalBytes: 1e12 }), () => 0)

    expect([small.availableBytes, small.capacityBytes]).to.deep.equal([0.5e9, 9.5e9])
    expect([large.availableBytes, large.capacityBytes]).to.deep.equal([45e9 - 2 ** 31, 1e12 - 2 ** 31])
  })

  it('is known without a look at any segment', () => {
    const room = new Room(5_000, () => undefined, () => 0)
    let looks = 0
    for (let count = 0; count < 1_000; count++) {
      room.add({
        get bytes () {
          looks++
          return 2
        },
        writtenBytes: 2
      })
    }
    looks = 0

    expect([room.availableBytes, looks]).to.deep.equal([3_000, 0])
  })

  it("follows the sizes of a segment's files until they are released", () => {
    const room = new Room(1_000, () => ({ freeBytes: 2_000, totalBytes: 0 }), () => 0)
    const files = new SegmentFiles(room, 'segment', { bytes: 500 })
    room.promise(files)
    files.resize({ writtenBytes: 200, indexBytes: 10, packedBytes: 1 })
    expect(room.left()).to.deep.equal({ belowLimit: 489, onDisk: 1_700 })

    room.release(files)
    files.resize({ bytes: 300 })
    room.release(files)
    expect(room.left()).to.deep.equal({ belowLimit: 1_000, onDisk: 2_000 })
  })

  for (
    const [limitBytes, explanation] of [
      [Infinity, "50 available. The node's disk has 400 bytes free, of which 50 must remain free and 300 are reserved"],
      [520, '20 available. The node may use 520 bytes, and its segments have reserved 500']
    ] as const
  ) {
    it(`is explained when a segment doesn't fit, with a limit of ${limitBytes} bytes`, () => {
      const room = new Room(limitBytes, () => ({ freeBytes: 400, totalBytes: 1000 }), () => 0)
      room.add({ bytes: 500, writtenBytes: 200 })

      expect(() => {
        room.promise({ bytes: 100, writtenBytes: 0 })
      }).to.throw(NoSpaceError, explanation)
    })
  }
})
