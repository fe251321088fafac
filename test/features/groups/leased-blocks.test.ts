import { expect } from 'chai'
import { encodeRecord, fillFrame, FrameBuilder } from '../../../src/chain/index.js'
import { LeasedBlocks } from '../../../src/features/groups/client/leased-blocks.js'
import { VerifiedBatch } from '../../../src/client/read/stream-record.js'
import type { Frame } from '../../../src/chain/index.js'
import type { GroupOrder } from '../../../src/features/groups/rules/types.js'
import type { Lease } from '../../../src/features/groups/client/delivery.js'

const BLOCKS = 10
const KEYS = 5
const SEGMENT = `b${'a'.repeat(52)}`

/** Frames of ten records each, whose keys come again after five. */
const frames = Array.from({ length: 100 }, (_, index): Frame => {
  const builder = new FrameBuilder()
  for (let n = 0; n < BLOCKS; n++) {
    builder.add(encodeRecord({ key: Buffer.from(`${n % KEYS}`), headers: [], value: Buffer.from('x') }))
  }
  const frame = builder.finish()
  fillFrame(frame, { height: index * BLOCKS, timestamp: 1, prevHash: new Uint8Array(32) })

  return frame
})

describe('the leased blocks of a group member', () => {
  let leases = 0
  const lease = (...runs: ReadonlyArray<readonly [from: number, to: number]>): Lease => ({
    type: 'leased',
    lease: ++leases,
    fence: leases,
    deliveries: 1,
    runs: runs.map(([from, to]) => ({ from, to }))
  })
  const read = (...indexes: number[]): VerifiedBatch =>
    new VerifiedBatch({
      segment: SEGMENT,
      number: 0,
      shards: [],
      confirmedBy: 0,
      frames: indexes.map(index => frames[index]!),
      from: 0,
      to: frames.length * BLOCKS,
      commitEnd: frames.length * BLOCKS,
      node: 'a node'
    })
  const make = (
    order: GroupOrder,
    isKeyTogether?: boolean
  ): { readonly holdings: LeasedBlocks, readonly next: () => number[] } => {
    const holdings = new LeasedBlocks(order, {
      groupStream: '',
      nowMs: () => 1,
      settle: async () => ({ lost: [] }),
      fail: async () => {}
    }, isKeyTogether)
    return {
      holdings,
      next: () => {
        const taken: Parameters<LeasedBlocks['handOut']>[0] = []
        holdings.handOut(taken, 100, 1)
        taken.forEach(delivery => {
          holdings.passOn(delivery)
        })
        return taken.map(({ record: { height } }) => height)
      }
    }
  }

  it('are read again if they are older than the last 64 frames, however small these are', () => {
    const { holdings } = make('any')
    holdings.take(lease([990, 991]))
    holdings.fill(read(...frames.keys()))

    holdings.take(lease([360, 361]))
    expect(holdings.hasToRead).to.equal(false)
    holdings.take(lease([359, 360]))
    expect(holdings.hasToRead).to.equal(true)
  })

  it('are delivered from frames that were read before the lease', () => {
    const { holdings, next } = make('any')
    holdings.take(lease([0, 2]))
    holdings.fill(read(0, 1))
    holdings.take(lease([2, 4], [12, 13]))
    expect(next()).to.deep.equal([0, 1, 2, 3, 12])
    expect(holdings.hasToRead).to.equal(false)
  })

  it("don't count as the next blocks of the stream once a lease lies elsewhere, though those were read ahead", () => {
    const { holdings } = make('any')
    for (const from of [0, 3, 6, 9]) {
      holdings.take(lease([from, from + 3]))
    }
    expect(holdings.isAlone).to.equal(true)
    holdings.fill(read(0, 1, 2))
    holdings.take(lease([20, 22]))
    expect(holdings.isAlone).to.equal(false)
  })

  for (const isKeyTogether of [false, true]) {
    it(`wait, where keys have an order, for earlier blocks that aren't read yet${isKeyTogether ? ', also where a batch has a key several times' : ''}`, () => {
      const { holdings, next } = make('key', isKeyTogether)
      holdings.take(lease([20, 21]))
      holdings.fill(read(2))
      expect(next()).to.deep.equal([20])
      // what another one gave back, and a block of the same key after it, whose frame is here
      holdings.take(lease([1, 2], [21, 22]))
      expect(next()).to.deep.equal([])
      expect(holdings.toRead()).to.deep.equal({ from: 1, to: 22 })
      holdings.fill(read(0))
      expect([...next(), ...next()]).to.deep.equal([1, 21])
    })
  }

  it('are delivered one at a time for each key, each after the previous one', () => {
    const { holdings, next } = make('key')
    holdings.take(lease([0, 7]))
    holdings.fill(read(0))
    expect(next()).to.deep.equal([0, 1, 2, 3, 4])
    expect(next()).to.deep.equal([5, 6])
  })

  it('can be lost in part, whether they were read or not', () => {
    const { holdings, next } = make('any')
    holdings.take(lease([0, 4], [10, 12]))
    holdings.fill(read(0))
    holdings.lose([{ from: 1, to: 3 }, { from: 10, to: 11 }], 'no reason')
    expect(next()).to.deep.equal([0, 3])
    expect(holdings.parts().map(({ from, to }) => [from, to])).to.deep.equal([[0, 1], [3, 4], [11, 12]])
  })

  it('stay with the handler that is still working on them when the group leases them to this member again', () => {
    const { holdings } = make('any')
    const first = lease([0, 2])
    holdings.take(first)
    holdings.fill(read(0))
    const taken: Parameters<LeasedBlocks['handOut']>[0] = []
    holdings.handOut(taken, 2, 1)
    const [working, ended] = taken
    working!.isAtHandler = true
    holdings.lose(first.runs, 'no reason')
    expect([working!.isLost, ended!.isLost, holdings.parts()]).to.deep.equal([true, true, []])
    const second = lease([0, 2])
    holdings.take(second)
    expect([working!.isLost, working!.lease]).to.deep.equal([false, second])
    const others: typeof taken = []
    holdings.handOut(others, 10, 1)
    expect(others.map(({ record: { height } }) => height)).to.deep.equal([1])
  })

  it('stay in memory by their size, not by their number, once they are settled', () => {
    const { holdings } = make('any')
    const [blocks, blockBytes] = [64, 1_000_000]
    for (let height = 0; height < blocks; height++) {
      const builder = new FrameBuilder()
      builder.add(new Uint8Array(blockBytes))
      const frame = builder.finish()
      fillFrame(frame, { height, timestamp: 1, prevHash: new Uint8Array(32) })
      holdings.take(lease([height, height + 1]))
      holdings.fill(
        new VerifiedBatch({
          segment: SEGMENT,
          number: 0,
          shards: [],
          confirmedBy: 0,
          frames: [frame],
          from: height,
          to: height + 1,
          commitEnd: blocks,
          node: 'a node'
        })
      )
      const taken: Parameters<LeasedBlocks['handOut']>[0] = []
      holdings.handOut(taken, 1, 1)
      expect(taken).to.have.lengthOf(1)
      taken[0]!.settleWith(Promise.resolve(), 'done')
    }
    expect(holdings.handedOutBytes).to.be.within(blockBytes, 4 * blockBytes)
  })
})
