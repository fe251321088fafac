import { expect } from 'chai'
import { NotAllowedError } from '../../src/base/errors.js'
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
  const [a, b, , d] = signed.frames as [Frame, Frame, Frame, Frame]
  const reader = 'reader'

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

  it('skips no frame of a piece that has a broken link', async () => {
    expect(await heights([[a], [b, d]], new Error('damaged'))).to.deep.equal([0, 1, 2, 3])
  })

  it("never uses the node's own permissions for a reader that it has refused", async () => {
    const refusal = new NotAllowedError('reader', 'read', 'orders')

    expect(await failureOf(heights([], refusal, { reader }))).to.equal(refusal)
  })
})
