import { expect } from 'chai'
import { fillFrame, FrameBuilder, toHex } from '../../../src/chain/index.js'
import { groupSource } from '../../../src/features/groups/node/group-source.js'
import type { GroupSourceOptions } from '../../../src/features/groups/node/group-source.js'
import type { SourcePart } from '../../../src/features/groups/node/source-feed.js'

const STREAM = `b${'a'.repeat(52)}`
const HASH = '11'.repeat(32)

describe('the source of a group', () => {
  it('continues after a segment that was trimmed since, once all earlier blocks are done', async () => {
    const builder = new FrameBuilder()
    builder.add(Buffer.from('the first that is left'))
    const frame = builder.finish()
    const prevHash = new Uint8Array(32).fill(2)
    fillFrame(frame, { height: 5, timestamp: 1, prevHash })
    const stream = {
      id: STREAM,
      recoveries: async () => [],
      // as a stream reads on where only a seal is gone
      async *batches ({ from }: { readonly from: number }) {
        if (from < frame.end) {
          yield { frames: [frame], commitEnd: frame.end }
        }
      }
    }
    const options = {
      client: { peerId: 'me', openPartition: async () => stream },
      services: {
        read: {
          async *read () {
            throw new Error('it is not here')
          }
        }
      }
    } as unknown as GroupSourceOptions
    const parts: SourcePart[] = []
    for await (
      const part of groupSource(STREAM, options).follow({ height: 3, hash: HASH }, 'any', new AbortController().signal)
    ) {
      parts.push(part)
    }

    expect(parts.flatMap(({ blocks }) => blocks)).to.deep.equal([
      { from: 3, to: 5, isData: false, hash: toHex(prevHash) },
      { from: 5, to: 6, isData: true, keys: undefined, hash: toHex(frame.lastHash) }
    ])
  })
})
