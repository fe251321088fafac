import { expect } from 'chai'
import * as fc from 'fast-check'
import { CompactionError } from '../../../src/base/errors.js'
import {
  encodeRecord,
  eraseInPlace,
  fillFrame,
  FrameBuilder,
  fromText,
  hashToId,
  parseFrame,
  sha256,
  survivorProducerOf,
  verifyFrame
} from '../../../src/chain/index.js'
import { audit } from '../../../src/features/tables/rules/audit.js'
import { Marks } from '../../../src/features/tables/rules/marks.js'
import { collect, rejection } from '../../client/support.js'
import type { CompactionPlan, Frame } from '../../../src/chain/index.js'
import type { CompactionInput, EncodedSurvivor } from '../../../src/features/tables/rules/marks.js'

const SEGMENT = sha256(fromText('segment'))
const PLAN_HASH = sha256(fromText('plan'))
const PLAN: CompactionPlan = {
  baseNumber: 0,
  gaps: 0,
  horizon: { number: 1, id: hashToId(SEGMENT), height: 1_000_000 },
  dropBelow: 0,
  expiredBefore: 0
}

interface Written {
  readonly key: number | undefined
  readonly isTombstone: boolean
  readonly isErased: boolean
}

/** Returns a frame for each record, whose time is its height. */
function framesOf (records: readonly Written[], from = 0): Frame[] {
  return records.map(({ key, isTombstone, isErased }, index) => {
    const height = from + index
    const builder = new FrameBuilder()
    builder.add(
      encodeRecord({
        key: key == null ? undefined : fromText(`${key}`),
        headers: [],
        value: isTombstone ? undefined : fromText('value')
      })
    )
    const frame = builder.finish()
    fillFrame(frame, { height, timestamp: height, prevHash: SEGMENT })
    eraseInPlace(frame, isErased ? [{ from: height, to: height + 1 }] : [])
    const stored = parseFrame(frame.bytes)
    verifyFrame(stored)
    return stored
  })
}

function companionOf (survivors: readonly EncodedSurvivor[], planHash = PLAN_HASH): Frame[] {
  return survivors.map(({ height, bytes }, index) => {
    const builder = new FrameBuilder({ producer: survivorProducerOf(planHash).producer, sequences: true })
    builder.add(bytes, height + 1)
    const frame = builder.finish()
    fillFrame(frame, { height: index + 1, timestamp: 0, prevHash: PLAN_HASH })
    return frame
  })
}

async function* each<T> (items: readonly T[]): AsyncGenerator<T> {
  yield* items
}

function inputOf (generation: readonly Frame[], dirty: readonly Frame[]): CompactionInput {
  return { generation: () => each(generation), dirty: () => each(dirty.map(frame => ({ frame, segment: SEGMENT }))) }
}

async function survivorsOf (marks: Marks): Promise<EncodedSurvivor[]> {
  return (await collect(marks.encoded())).flat()
}

const valueOf = (key: number): Written => ({ key, isTombstone: false, isErased: false })

describe('the marking of survivors', () => {
  it('agrees with a map over two generations, whatever has expired', async () => {
    const records = fc.array(
      fc.record({
        key: fc.option(fc.nat(5), { nil: undefined }),
        isTombstone: fc.boolean(),
        isErased: fc.nat(5).map(number => number === 0)
      }),
      { maxLength: 12 }
    )
    await fc.assert(
      fc.property(records, records, fc.nat(12), fc.nat(12), async (old, dirty, dropBelow, expiredBefore) => {
        const first = await survivorsOf(await Marks.of(inputOf([], framesOf(old)), PLAN))
        const marks = await Marks.of(inputOf(companionOf(first), framesOf(dirty, old.length)), {
          ...PLAN,
          dropBelow,
          expiredBefore
        })

        const all = [...old, ...dirty].map((record, height) => ({ ...record, height })).filter(({ isErased }) =>
          !isErased
        )
        const latest = all.filter(({ key, height }) =>
          height >= expiredBefore && (key == null || all.findLast(other => other.key === key)!.height === height)
        )
        const dropped = latest.filter(({ key, isTombstone, height }) =>
          key != null && isTombstone && height < Math.min(dropBelow, old.length) &&
          (dirty.length > 0 || height !== all.at(-1)!.height)
        )
        const expected = latest.filter(record => !dropped.includes(record)).map(({ height }) => height)
        expect((await survivorsOf(marks)).map(({ height }) => height)).to.deep.equal(expected)
        expect(marks).to.include({ survivors: expected.length, deletesEnd: (dropped.at(-1)?.height ?? -1) + 1 })
        expect(marks.start).to.be.at.most(expiredBefore)
      })
    )
  })

  it('has the same result if its keys take several passes', async () => {
    const frames = framesOf(Array.from({ length: 3_000 }, (_, index) => valueOf(index % 2_000)))
    let passes = 0
    const input = inputOf([], frames)
    const marks = await Marks.of({ ...input, dirty: () => (passes++, input.dirty()) }, PLAN, 32 * 1024)
    expect(passes).to.be.above(3)
    expect((await survivorsOf(marks)).map(({ height }) => height)).to.deep.equal(
      frames.slice(1_000).map(({ height }) => height)
    )
  })
})

describe('the audit of a companion', () => {
  const frames = framesOf([valueOf(1), valueOf(2), valueOf(1), { ...valueOf(3), isTombstone: true }, valueOf(4)])
  let marks: Marks
  let right: EncodedSurvivor[]

  before(async () => {
    marks = await Marks.of(inputOf([], frames), PLAN)
    right = await survivorsOf(marks)
  })

  it('describes the survivors, and ignores the blocks of other plans', async () => {
    const own = companionOf(right)
    const { manifest, ...figures } = await audit(marks, PLAN_HASH, each([...companionOf(right, SEGMENT), ...own]))
    expect(figures).to.include({ records: 4, firstTombstone: 3, oldest: 1 })
    expect(manifest.parts).to.deep.equal([{
      lastHeight: 4,
      lastTime: 4,
      end: 5,
      hash: Uint8Array.from(own[3]!.lastHash)
    }])
  })

  it('names the height of a hidden, a revived or a changed record', async () => {
    const [revived] = await survivorsOf(await Marks.of(inputOf([], frames.slice(0, 1)), PLAN))
    const changed = { height: 2, bytes: right[1]!.bytes.with(-1, 0) }
    for (
      const [survivors, words] of [
        [right.toSpliced(1, 1), 'lacks the record at height 2'],
        [right.slice(0, -1), 'lacks the record at height 4'],
        [[revived!, ...right], 'has a record at height 0'],
        [[...right, { ...revived!, height: 9 }], 'has a record at height 9'],
        [right.with(1, changed), 'at height 2 differs']
      ] as const
    ) {
      const err = await rejection(audit(marks, PLAN_HASH, each(companionOf(survivors))))
      expect(err).to.be.instanceOf(CompactionError).with.property('message').that.contains(words)
    }
  })
})
