import { expect } from 'chai'
import { NoRoomError } from '../../src/base/errors.js'
import { Room } from '../../src/storage/room/room.js'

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
      }).to.throw(NoRoomError, explanation)
    })
  }
})
