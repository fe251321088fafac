import { expect } from 'chai'
import { statedOf } from '../../src/node/services/erasures.js'
import { someId } from '../protocols/world.js'
import type { NamedStream } from '../../src/cluster/catalog.js'

describe("a node's statement about the erasures of a stream", () => {
  it('names what is left of the stream and of its companion, and not of others', () => {
    const [stream, companion, other] = [someId(1), someId(2), someId(3)]
    const catalog = {
      erasuresOf: () => [],
      byStream: (id: string) => ({ genesis: id === companion ? { companionOf: stream } : {} }) as NamedStream
    }
    const own = [`${stream}/a`, `${companion}/b`, `${companion}/quarantined/c.data`, 'quarantined/d.data']

    expect(statedOf(stream, { asOf: 1, left: [...own, `${other}/e`] }, catalog).left).to.deep.equal(own)
  })
})
