import { rejects } from 'node:assert/strict'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { BusyError, SequenceTakenError } from '../../src/base/errors.js'
import { bytesEqual, fillFrame, FrameBuilder, hashToId } from '../../src/chain/index.js'
import { AckedBatch } from '../../src/client/write/acked-batch.js'
import { RepeatedAppends } from '../../src/node/services/repeated-appends.js'
import { noPeers } from '../actors/fixtures.js'
import { APPEND_ANSWER_BYTES_MAX, decodeAppendAnswer, encodeAppendAnswer } from '../../src/protocols/append/codec.js'
import { filledFrame, unplacedFrame, withErased } from '../chain/examples.js'
import { ManualClock } from '../manual-clock.js'
import type { AppendAck } from '../../src/protocols/append/service.js'
import type { Frame, Height } from '../../src/chain/index.js'
import type { RepeatedAppendsOptions } from '../../src/node/services/repeated-appends.js'

const STREAM = hashToId(Buffer.alloc(32, 0xaa))
const PRODUCERS = [1, 2, 3].map(fill => Buffer.alloc(16, fill))
/** so long a read of the log takes here: ten of them, and it was looked back for too long */
const READ_MS = 1_000

/** Finds repeated blocks among these frames. A read of them takes a second. */
function repeatsIn (frames: readonly Frame[], clock = new ManualClock()): RepeatedAppends {
  const store = {
    end: frames.at(-1)!.end,
    load: () => undefined,
    read: (from: Height) => {
      void clock.advance(READ_MS)
      return frames.filter(({ end }) => end > from).slice(0, 5).map(({ bytes }) => bytes)
    }
  }

  return new RepeatedAppends({
    sealHistory: { find: async () => ({ segment: STREAM, stream: STREAM }) },
    segments: { firstKept: () => undefined },
    shards: { readable: async () => ({ store, read: store.read }) },
    self: 'this node',
    peers: noPeers,
    clock
  } as unknown as RepeatedAppendsOptions)
}

/** Producers that write frames of so many blocks, in this order; and a service that finds them. */
class Written {
  readonly #frames: Frame[] = []
  /** heights of each producer's blocks: that of sequence 1 first */
  readonly heights: Height[][] = PRODUCERS.map(() => [])
  readonly #repeats: RepeatedAppends

  constructor (frames: ReadonlyArray<readonly [producer: number, blocks: number]>) {
    let [height, prevHash] = [0, new Uint8Array(32)]
    for (const [producer, blocks] of frames) {
      const frame = this.#frame(producer, this.heights[producer]!.length + 1, blocks)
      fillFrame(frame, { height, timestamp: 1_700_000_100_000_000, prevHash })
      this.#frames.push(frame)
      this.heights[producer]!.push(...Array.from({ length: blocks }, (_, index) => height + index))
      height += blocks
      prevHash = new Uint8Array(frame.lastHash)
    }
    this.#repeats = repeatsIn(this.#frames)
  }

  #frame (producer: number, sequence: number, blocks: number): Frame {
    return unplacedFrame(Array.from({ length: blocks }, (_, index) => Buffer.from(`${producer} ${sequence + index}`)), {
      producer: PRODUCERS[producer],
      sequence
    })
  }

  /** Heights of a block that is written again, and of those after it; undefined if it was looked for too long. */
  async again (producer: number, first: number, blocks: number): Promise<Height[] | undefined> {
    const repeated = { height: this.heights[producer]!.at(-1)!, exact: false, first, until: first + blocks - 1 }
    try {
      const { more = [], ...place } = await this.#repeats.placesOf(
        { stream: STREAM, frame: this.#frame(producer, first, blocks) } as never,
        repeated
      )
      return [place, ...more].flatMap(({ height, count = blocks }) =>
        Array.from({ length: count }, (_, index) => height + index)
      )
    } catch (err) {
      expect(err).to.be.instanceOf(BusyError)
      return undefined
    }
  }
}

describe('blocks that a producer sends again', () => {
  const producers = fc.nat(PRODUCERS.length - 1)

  it('are found at their positions, whatever was searched before', async () => {
    let found = 0
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(producers, fc.integer({ min: 1, max: 4 })), { minLength: 20, maxLength: 60 }),
        fc.array(fc.tuple(producers, fc.nat(), fc.integer({ min: 1, max: 4 })), { minLength: 20, maxLength: 20 }),
        async (frames, questions) => {
          const written = new Written(frames)
          for (const [producer, at, wanted] of questions) {
            const heights = written.heights[producer]!
            if (heights.length > 0) {
              const first = 1 + at % heights.length
              const told = await written.again(producer, first, Math.min(wanted, heights.length - first + 1))
              found += told == null ? 0 : 1
              expect(heights.slice(first - 1, first - 1 + (told?.length ?? 0))).to.deep.equal(told ?? [])
            }
          }
        }
      ),
      { numRuns: 100 }
    )
    expect(found).to.be.greaterThan(1_000)
  })

  it('are found in the end, however old they are, even more at the same time than may wait for a search', async () => {
    const written = new Written(Array.from({ length: 300 }, (_, index) => [index % 2, 1]))
    const wanted = new Set(Array.from({ length: 17 }, (_, index) => 50 + index))
    for (let tries = 0; wanted.size > 0; tries++) {
      expect(tries).to.be.lessThan(20)
      await Promise.all([...wanted].map(async first => {
        if (await written.again(0, first, 1) != null) {
          wanted.delete(first)
        }
      }))
    }
  })
})

describe('blocks that a producer sends again with other salts', () => {
  const producer = PRODUCERS[0]!
  const sentAgain = (data: readonly Uint8Array[]): Frame => {
    const builder = new FrameBuilder({ producer, sequence: 1 }) // with random salts
    data.forEach(bytes => {
      builder.add(bytes)
    })
    return builder.finish()
  }
  const answered = async (stored: Frame, frame: Frame, count = frame.count): Promise<AppendAck> => {
    const ack = await repeatsIn([stored]).placesOf({ stream: STREAM, frame } as never, {
      height: stored.height,
      exact: true,
      first: 1,
      until: count
    })
    const answer = encodeAppendAnswer({ id: 1, ack, credit: 0 })
    expect(answer.length).to.be.at.most(APPEND_ANSWER_BYTES_MAX)
    return decodeAppendAnswer(answer).ack!
  }
  const data = ['yes', '', 'a block with more than sixteen bytes'].map(text => Buffer.from(text))

  it('have the hashes of the stored ones', async () => {
    const stored = filledFrame(data, { producer, sequence: 1 })
    const frame = sentAgain(data)
    const acked = new AckedBatch(frame, await answered(stored, frame), false, 'a node')

    expect(data.map((_, index) => acked.token(index))).to.deep.equal(
      data.map((_, index) => `${STREAM}.${hashToId(stored.hashOf(index))}`)
    )
  })

  it('have the hashes of the stored ones even if the data of some has been erased', async () => {
    const stored = filledFrame(data, { producer, sequence: 1 })
    const frame = sentAgain(data)
    const acked = new AckedBatch(frame, await answered(withErased(stored, 0, 2), frame), false, 'a node')

    expect(data.map((_, index) => acked.hash(index)).every((hash, index) => bytesEqual(hash, stored.hashOf(index)))).to
      .equal(true)
  })

  it('are not recognized if an erased block had data of another length', async () => {
    const stored = withErased(filledFrame(data, { producer, sequence: 1 }), 0)

    await rejects(answered(stored, sentAgain([Buffer.from('no'), ...data.slice(1)])), SequenceTakenError)
  })

  it('are acknowledged up to the first erased one, if the unchanged salts before it would fill an answer', async () => {
    const many = Array.from({ length: 10_000 }, (_, index) => Buffer.from(String(index)))
    const stored = withErased(filledFrame(many, { producer, sequence: 1 }), 9000)
    const ack = await answered(stored, unplacedFrame(many, { producer, sequence: 1 }))

    expect([ack.count, ack.stored]).to.deep.equal([9000, undefined])
  })

  it('are acknowledged in parts if their salts need more space than an answer has', async () => {
    const many = Array.from({ length: 10_000 }, (_, index) => Buffer.from(String(index)))
    const stored = filledFrame(many, { producer, sequence: 1 })
    const ack = await answered(stored, sentAgain(many))
    expect(ack.count).to.be.within(2_000, 4_000)

    const frame = sentAgain(many.slice(0, ack.count))
    expect(bytesEqual(new AckedBatch(frame, ack, false, 'a node').hash(ack.count! - 1), stored.hashOf(ack.count! - 1)))
      .to.equal(true)
  })
})

describe('a large frame that a producer sends again unchanged', () => {
  it('is acknowledged as a whole, although its salts would not fit into an answer', async () => {
    const written = new Written([[0, 6000], [0, 6000], [0, 1]])

    expect(await written.again(0, 1, 6000)).to.deep.equal(written.heights[0]!.slice(0, 6000))
    expect(await written.again(0, 6001, 6000)).to.deep.equal(written.heights[0]!.slice(6000, 12_000))
  })
})
