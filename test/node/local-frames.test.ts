import { expect } from 'chai'
import { NotAllowedError, QuotaError } from '../../src/base/errors.js'
import { concat } from '../../src/chain/index.js'
import { localFrames } from '../../src/node/services/local-frames.js'
import { SignedStream } from '../chain/signed-stream.js'
import { collect } from '../client/support.js'
import { failureOf } from '../cluster/eventually.js'
import type { Frame } from '../../src/chain/index.js'
import type { LocalFramesOptions, LocalReaders } from '../../src/node/services/local-frames.js'

describe('the frames that a node reads locally', () => {
  const signed = new SignedStream()
  for (const text of ['a', 'b', 'c', 'd']) {
    signed.append([text])
  }
  const [a, b, c, d] = signed.frames as [Frame, Frame, Frame, Frame]
  let charged: unknown[]
  const rates = { count: (...used: unknown[]) => void charged.push(used), over: () => undefined }
  const reader = { peer: 'reader', rates }

  /** Returns the heights that are read if the disk returns these pieces once, and then fails. */
  async function heights (pieces: Frame[][], failure: Error, options?: Partial<LocalFramesOptions>): Promise<number[]> {
    const others = {
      async *batches ({ from }: { readonly from: number }) {
        yield { frames: signed.frames.slice(from), commitEnd: 4, to: 4 }
      }
    }
    const read = {
      async *read () {
        for (const frames of pieces.splice(0)) {
          yield { type: 'frames', bytes: concat(frames.map(({ bytes }) => bytes)), commitEnd: 4 }
        }
        throw failure
      }
    }
    const node = { client: { peerId: 'me', openPartition: async () => others }, services: { read } }
    const { signal } = new AbortController()
    const parts = await collect(
      localFrames(node as unknown as LocalReaders, signed.stream, { from: 0, until: 4, signal, ...options })
    )

    return parts.flatMap(({ frames }) => frames.map(({ height }) => height))
  }

  beforeEach(() => {
    charged = []
  })

  it('skips no frame of a piece that has a broken link', async () => {
    expect(await heights([[a], [b, d]], new Error('damaged'))).to.deep.equal([0, 1, 2, 3])
  })

  it("charges the reader's quota for the frames from other nodes", async () => {
    expect(await heights([[a, b, c]], new Error('missing'), { reader })).to.deep.equal([0, 1, 2, 3])
    expect(charged).to.deep.equal([['reader', 'read', signed.stream, { bytes: d.length, blocks: 1 }]])
  })

  it('reads nothing from other nodes for a reader that is over its quota', async () => {
    const over = new QuotaError('bytes a second', 1, 'reader', 'orders')
    const limited = { ...reader, rates: { ...rates, over: () => over } }

    expect(await failureOf(heights([], new Error('missing'), { reader: limited }))).to.equal(over)
  })

  it("never uses the node's own permissions for a reader that it has refused", async () => {
    const refusal = new NotAllowedError('reader', 'read', 'orders')

    expect(await failureOf(heights([], refusal, { reader }))).to.equal(refusal)
  })
})
