import { expect } from 'chai'
import { FrameBuilder, pipelineProducerId, pipelineProducerName } from '../../../src/chain/index.js'
import { derivedFrom } from '../../../src/features/pipelines/client/derived.js'
import { someId } from '../../protocols/world.js'
import type { VerifiedBatch } from '../../../src/api/surface.js'

describe('the copies of dead letters', () => {
  it('are all found, even if each needed a producer of its own', async () => {
    const source = someId(1)
    const first = pipelineProducerName('billing', source)
    const frames = Array.from({ length: 200 }, (_, row) => {
      const producer = pipelineProducerId(row === 0 ? first : `${first}\0${row}`)
      const builder = new FrameBuilder({ producer, sequence: 200 - row })
      builder.add(Uint8Array.of(1))
      return Object.assign(builder.finish(), { hashOf: () => new Uint8Array(32) })
    })
    const target = {
      async *batches () {
        yield { frames, segment: source } as unknown as VerifiedBatch
      }
    }

    const found = await derivedFrom({ source, ranges: [{ from: 0, to: 200 }], pipelines: ['billing'] }, target)

    expect(found).to.have.length(200)
  })
})
