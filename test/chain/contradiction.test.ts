import { expect } from 'chai'
import { contradictionOf, signedHistoriesOf } from '../../src/chain/proofs/contradiction.js'
import { signer } from './examples.js'
import { SignedStream } from './signed-stream.js'
import type { Proof } from '../../src/chain/index.js'

describe('two proofs of a stream', () => {
  /** Returns two copies of a stream with the same first block. */
  function twins (): [SignedStream, SignedStream] {
    const [one, other] = [new SignedStream(), new SignedStream()]
    other.frames.push(one.append(['both']))
    other.append(['only here'])

    return [one, other]
  }
  const compared = (one: Proof, other: Proof): unknown =>
    contradictionOf(signedHistoriesOf(one), signedHistoriesOf(other))

  it('show no contradiction if one continues the other', async () => {
    const [one, other] = twins()

    expect(compared(await one.proof(0, 1), await other.proof(0, 2))).to.equal(undefined)
  })

  it('name the common signer of different blocks, also if they prove another height', async () => {
    const [one, other] = twins()
    one.append(['different', 'more'])
    const proof = await one.proof(0, 1, { receipt: await one.receipt([1, 2]) })

    expect(compared(proof, await other.proof(1, 2)))
      .to.deep.equal({ segment: one.stream, height: 1, signers: [signer(1).peerId] })
  })

  it('name the common signer of a seal and of a receipt beyond it', async () => {
    const [one, other] = twins()
    await one.seal([0, 1, 2], [0, 2])
    one.append(['next segment'])
    other.append(new Array<string>(20).fill('beyond'))

    expect(compared(await other.proof(20, 21), await one.proof(2, 3)))
      .to.deep.equal({ segment: one.stream, height: 2, signers: [signer(0).peerId] })
  })
})
