import { expect } from 'chai'
import * as fc from 'fast-check'
import {
  BlockKind,
  erasedRanges,
  Frame,
  framesOf,
  isErasedIn,
  verifyFrame,
  withoutData
} from '../../src/chain/index.js'
import { filledFrame, withErased } from './examples.js'

const blocks = ['one', '', 'the third', 'four'].map(text => Buffer.from(text))
const run = (from: number, to: number): { from: number, to: number } => ({ from, to })

describe('blocks without their data', () => {
  it('have the same hashes, lengths and offsets as before, whichever of them are erased', async () => {
    const frame = filledFrame(blocks)
    const { height, end } = frame
    await fc.assert(fc.property(fc.subarray([0, 1, 2, 3]), erased => {
      const bytes = withoutData(frame.bytes, erased.map(index => run(height + index, height + index + 1)))
      const [kept] = [...framesOf(bytes)]
      expect(verifyFrame(kept!)).to.equal(true)
      expect(kept!.length).to.equal(frame.length)
      expect([...kept!.data()].map(data => Buffer.from(data).toString())).to.deep.equal(
        blocks.map((data, index) => erased.includes(index) ? '' : data.toString())
      )
      expect(Buffer.from(bytes).equals(erased.length === 0 ? frame.bytes : withErased(frame, ...erased).bytes)).to
        .equal(true)
    }))
    expect(withoutData(frame.bytes, [run(0, height), run(end, end + 9)])).to.equal(frame.bytes)
  })

  it('are distinguished from blocks that must have data', () => {
    const frame = withErased(filledFrame(blocks), 0, 1, 3)
    const { height } = frame
    expect(erasedRanges(frame)).to.deep.equal([run(height, height + 2), run(height + 3, height + 4)])
    expect(isErasedIn(frame, [run(0, height), run(height, height + 4)])).to.equal(true)
    expect(isErasedIn(frame, [run(height, height + 2)])).to.equal(false)
    expect(isErasedIn(frame, [])).to.equal(false)
    expect(isErasedIn(filledFrame(blocks), [])).to.equal(true)
  })

  it('are never control blocks', () => {
    const seal = filledFrame([Buffer.from('seal')], { kind: BlockKind.seal })
    expect(withoutData(seal.bytes, [run(0, 2 ** 40)])).to.equal(seal.bytes)
    expect(new Frame(seal.bytes).hasErased).to.equal(false)
  })
})
