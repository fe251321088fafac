import { expect } from 'chai'
import { hashToId, readErasureStatement, sha256, signErasureStatement } from '../../src/chain/index.js'
import { LEFT_MAX } from '../../src/chain/pb/options.pb.js'
import { signer, verifySignature } from './examples.js'

describe('a statement of what a node has destroyed', () => {
  it('reports that it has data in more segments than it can name, whose streams are then unknown', async () => {
    const cluster = hashToId(sha256(Buffer.from('a cluster')))
    const stream = hashToId(sha256(Buffer.from('a stream')))
    const { peerId, privateKey } = signer(1)
    const by = { peerId, sign: async (bytes: Uint8Array) => privateKey.sign(bytes) }
    const stated = async (count: number): Promise<readonly string[]> => {
      const left = Array.from({ length: count }, (_, index) => `${stream}/${index}`)
      const signed = await signErasureStatement(
        {
          cluster,
          incarnation: 'ab'.repeat(16),
          asOf: 7,
          nonce: 'cd'.repeat(16),
          left,
          removed: [],
          stream,
          erasuresDigest: new Uint8Array(32),
          members: [],
          time: 1
        },
        by
      )
      return (await readErasureStatement(signed, { cluster }, verifySignature)).left
    }
    expect((await stated(LEFT_MAX)).every(entry => entry.startsWith(stream))).to.equal(true)
    const cut = await stated(LEFT_MAX + 1)
    expect(cut).to.have.length(LEFT_MAX)
    expect(cut.at(-1)).to.equal('more segments than a statement can name')
  })
})
