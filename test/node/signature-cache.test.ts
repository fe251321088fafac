import { expect } from 'chai'
import { concat, fromText } from '../../src/chain/index.js'
import { CACHED_SIGNATURES_MAX, withSignatureCache } from '../../src/node/components/signature-cache.js'
import { peerIdOf, signerOf } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { seededKey } from '../cluster/seeded-keys.js'

describe("a node's cache of signatures", () => {
  it('accepts a known signature only with its own key and bytes', async () => {
    const verify = withSignatureCache(verifySignature)
    const signer = signerOf(seededKey('signer'))
    const bytes = fromText('a claim')
    const signature = await signer.sign(bytes)
    const results = (): unknown[] => [
      verify(signer.peerId, bytes, signature),
      verify(peerIdOf(seededKey('other')), bytes, signature),
      verify(signer.peerId, fromText('another claim'), signature),
      verify(signer.peerId, bytes, new Uint8Array(64)),
      verify(signer.peerId, bytes.subarray(1), concat([signature, bytes.subarray(0, 1)]))
    ]

    expect([results(), results()]).to.deep.equal(Array(2).fill([true, false, false, false, false]))
  })

  it('verifies a signature again only after it has left the cache', async () => {
    const verified: string[] = []
    const verify = withSignatureCache(peerId => verified.push(peerId) > 0)
    const others = Array.from({ length: CACHED_SIGNATURES_MAX }, (_, index) => `other ${index}`)
    for (const peerId of ['first', 'first', ...others, 'other 0', 'first']) {
      await verify(peerId, fromText('a claim'), new Uint8Array(64))
    }

    expect(verified).to.deep.equal(['first', ...others, 'first'])
  })
})
