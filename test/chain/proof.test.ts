import { expect } from 'chai'
import {
  CatenaryError,
  InvalidArgumentError,
  InvalidCertificateError,
  InvalidProofError
} from '../../src/base/errors.js'
import {
  decodeProof,
  encodeProof,
  formatToken,
  hashToId,
  idToHash,
  PROOF_FILE_BYTES_MAX,
  verifyProof,
  verifyProofFile,
  verifyProofFiles,
  verifyWithWebCrypto
} from '../../src/chain/index.js'
import { sign, signer, signers, verifySignature } from './examples.js'
import { SignedStream } from './signed-stream.js'
import type { Certificate, Proof, VerifySignature } from '../../src/chain/index.js'

/** Three segments, each on other shards; the last has two frames. */
async function threeSegments (): Promise<SignedStream> {
  const stream = new SignedStream()
  stream.append(['one', 'two'])
  await stream.seal([1, 2, 3])
  stream.append(['three'])
  await stream.seal([2, 3, 4], [3, 1])
  stream.append(['four', 'five'])
  stream.append(['six'])

  return stream
}

async function refusal (proof: Proof | Promise<Proof>): Promise<string> {
  return verifyProof(await proof, verifySignature).then(() => {
    throw new Error('the proof was accepted')
  }, (err: unknown) => {
    expect(err).to.be.instanceOf(CatenaryError)
    return (err as Error).message
  })
}

describe('a proof', () => {
  let stream: SignedStream

  beforeEach(async () => {
    stream = await threeSegments()
  })

  it('needs a newer verifier for a seal with an unknown field only if a majority has certified that', async () => {
    for (const [signed, name] of [[2, 'UpgradeNeededError'], [1, 'InvalidCertificateError']] as const) {
      const later = await threeSegments()
      await later.seal(later.signers, later.signers.slice(0, signed), [0xa0, 0x06, 1])
      later.append(['seven'])

      expect(await verifyProof(await later.proof(later.end - 1, later.end), verifySignature).catch((err: Error) => err))
        .to.include({ name })
    }
  })

  it('contains which blocks are where, and which nodes signed for them', async () => {
    const { segment } = stream.segment
    const [first, , second, , third, fourth] = stream.frames
    const proven = await verifyProof(await stream.proof(7, 8), verifySignature)

    expect(proven).to.deep.include({
      stream: stream.stream,
      name: 'orders',
      segment,
      number: 2,
      epoch: 3,
      end: 8,
      copies: 3,
      signers: [signer(2).peerId, signer(3).peerId]
    })
    expect(proven.records.map(({ data }) => Buffer.from(data).toString())).to.deep.equal(['six'])
    expect(proven.records[0]).to.include({
      token: formatToken(idToHash(segment), fourth!.lastHash),
      height: 7,
      timestamp: fourth!.timestamp
    })
    expect(first!.height + second!.height + third!.height).to.equal(0 + 3 + 5)
  })

  it('is for the stream that the caller names, or otherwise only consistent', async () => {
    const proof = await stream.proof(7, 8)
    expect(await verifyProof(proof, verifySignature)).to.include({ isStreamConfirmed: false, name: 'orders' })
    expect(await verifyProof(proof, verifySignature, { stream: stream.stream })).to.include({ isStreamConfirmed: true })
    const other: string = stream.segment.segment
    const err = await verifyProof(proof, verifySignature, { stream: other }).then(
      () => undefined,
      (err: unknown) => err
    )
    expect(err).to.be.instanceOf(InvalidProofError).and.to.have.property('message').that.contains(`not of ${other}`)
  })

  it("is verified by the platform's own WebCrypto, as in a browser", async () => {
    const proof = await stream.proof(7, 8)
    expect(await verifyProof(proof, verifyWithWebCrypto)).to.deep.equal(await verifyProof(proof, verifySignature))

    const [first, second] = proof.receipt.signatures
    const forged = {
      ...proof,
      receipt: { ...proof.receipt, signatures: [first!, { ...second!, signature: first!.signature }] }
    }
    expect(await verifyProof(forged, verifyWithWebCrypto).then(() => undefined, (err: unknown) => err)).to.be
      .instanceOf(InvalidCertificateError)
    expect(await verifyWithWebCrypto('nobody', Buffer.alloc(1), first!.signature)).to.equal(false)
  })

  it('requires a source to verify it with', async () => {
    const wrong: unknown = await (verifyProof as (proof: Proof) => Promise<unknown>)(await stream.proof(7, 8)).catch((
      err: unknown
    ) => err)
    expect(wrong).to.be.instanceOf(InvalidArgumentError).with.property('message').that.includes('verifySignature')
  })

  it('can cover a part of a frame, several frames, and blocks of an earlier segment', async () => {
    const text = async (from: number, to: number): Promise<string[]> =>
      (await verifyProof(await stream.proof(from, to), verifySignature)).records.map(({ data }) =>
        Buffer.from(data).toString()
      )

    expect(await text(6, 7)).to.deep.equal(['five'])
    expect(await text(5, 8)).to.deep.equal(['four', 'five', 'six'])
    expect(await text(1, 2)).to.deep.equal(['two'])
    expect(await text(3, 5)).to.deep.equal(['three'])
  })

  it('leads from any block of a long segment to a leaf, or to the end', async () => {
    const long = new SignedStream()
    long.append(['zero'])
    await long.seal([0, 1, 2])
    for (let frame = 0; frame < 20; frame++) {
      long.append(Array.from({ length: 1 + frame % 7 }, (_, index) => `block ${frame}.${index}`))
    }
    const texts = long.frames.flatMap(frame => [...frame.data()]).map(String)
    for (let height = 2; height < long.end; height++) {
      const proof = await long.proof(height, height + 1)
      expect(
        (await verifyProof(proof, verifySignature)).records.map((
          { height, data }
        ) => [height, String(Buffer.from(data))])
      ).to.deep.equal([[height, texts[height]]])
      // no more than that, and the headers of 15 others
      expect(Buffer.from(proof.blocksBytes).includes('block', 35 + 16 + texts[height]!.length + 16)).to.equal(false)
      expect(proof.blocksBytes.length).to.be.below(35 + 40 + 15 * 67)
    }
  })

  it('can cover only a hash, without a block', async () => {
    const proven = await verifyProof(await stream.proof(8, 8), verifySignature)

    expect(proven.records).to.deep.equal([])
    expect(hashToId(proven.hash)).to.equal(hashToId(stream.frames.at(-1)!.lastHash))
  })

  it('remains valid for a stream that has ended, by the certificate of its last seal', async () => {
    const { certificate } = await stream.seal(undefined)
    const proof = await stream.proof(7, 8, { receipt: certificate, seals: stream.seals.slice(0, -1) })

    expect((await verifyProof(proof, verifySignature)).records).to.have.length(1)
    expect(await refusal({ ...proof, seals: stream.seals })).to.match(/ends the stream/)
  })

  it('is rejected without a majority of the segment that the seals lead to', async () => {
    expect(await refusal(stream.proof(7, 8, { receipt: await stream.receipt([2]) }))).to.match(
      /1 of 3 copies are no majority/
    )
    expect(await refusal(stream.proof(7, 8, { receipt: await stream.receipt([2, 2]) }))).to.match(/signed twice/)
    expect(await refusal(stream.proof(7, 8, { receipt: await stream.receipt([0, 1]) }))).to.match(/has no copy of/)
  })

  it('is rejected if signatures are over different epochs, or by another incarnation', async () => {
    const receipt = await stream.receipt([2])
    const other = await stream.receipt([3], { epoch: receipt.epoch + 1 })
    expect(
      await refusal(
        stream.proof(7, 8, { receipt: { ...receipt, signatures: [...receipt.signatures, ...other.signatures] } })
      )
    ).to.match(/is wrong/)

    const reborn = await sign(signer(3), receipt, 'ff'.repeat(16))
    expect(await refusal(stream.proof(7, 8, { receipt: { ...receipt, signatures: [...receipt.signatures, reborn] } })))
      .to.match(/has no copy of/)
  })

  it("is rejected if a seal is missing, out of place, or not certified by the previous segment's shards", async () => {
    const [first, second] = stream.seals
    const receiptOf = async (signedBy: readonly number[]): Promise<Certificate> => {
      const { certificate } = second!
      return {
        ...certificate,
        signatures: await Promise.all(signedBy.map(async index => sign(signer(index), certificate)))
      }
    }

    expect(await refusal(stream.proof(7, 8, { seals: [first!] }))).to.match(/the seals lead to/)
    expect(await refusal(stream.proof(7, 8, { seals: [second!] }))).to.match(/follows on segment|below its segment/)
    expect(await refusal(stream.proof(7, 8, { seals: [second!, first!] }))).to.match(
      /follows on segment|below its segment/
    )
    expect(await refusal(stream.proof(7, 8, { seals: [first!, { ...second!, certificate: first!.certificate }] }))).to
      .match(/it is of segment/)
    expect(
      await refusal(
        stream.proof(7, 8, { seals: [first!, { ...second!, certificate: { ...second!.certificate, end: 4 } }] })
      )
    ).to.match(/speaks of height 4/)
    expect(await refusal(stream.proof(7, 8, { seals: [first!, { ...second!, certificate: await receiptOf([2, 4]) }] })))
      .to.match(/has no copy of/)
    expect(await refusal(stream.proof(7, 8, { seals: [first!, { ...second!, certificate: await receiptOf([1]) }] }))).to
      .match(/no majority/)
    const frame = stream.frames[2]!
    expect(await refusal(stream.proof(7, 8, { seals: [first!, { ...second!, frameBytes: frame.bytes }] }))).to.match(
      /kind seal/
    )
    expect(
      await refusal(
        stream.proof(7, 8, {
          seals: [first!, { ...second!, frameBytes: Buffer.concat([second!.frameBytes, frame.bytes]) }]
        })
      )
    ).to.match(/alone/)
  })

  it('is rejected if its blocks are incomplete, or not those of the receipt', async () => {
    const proof = await stream.proof(5, 7)
    const { blocksBytes } = proof
    const first = 35 + 32 // header, salt and data

    expect(await refusal({ ...proof, blocksBytes: blocksBytes.subarray(0, -1) })).to.match(/height 7 is incomplete/)
    expect(await refusal({ ...proof, blocksBytes: blocksBytes.subarray(0, first) })).to.match(
      /from 5 to 7, and has those from 5 to 6/
    )
    expect(await refusal({ ...proof, to: 6, blocksBytes: blocksBytes.subarray(0, first) })).to.match(
      /do not lead to the receipt's root/
    )
    expect(
      await refusal({
        ...proof,
        blocksBytes: Buffer.concat([blocksBytes.subarray(first), blocksBytes.subarray(0, first)])
      })
    ).to.match(/height 7 is not what belongs there/)
    expect(await refusal({ ...proof, prevHash: proof.receipt.hash })).to.match(/another hash than the receipt/)
    expect(await refusal({ ...proof, path: [proof.receipt.hash] })).to.match(/another hash than the receipt/)
    expect(await refusal({ ...proof, from: 6, to: 8 })).to.match(/do not lead to the receipt's root/)
    expect(await refusal({ ...proof, to: 9 })).to.match(/from 5 to 9/)
    expect(await refusal({ ...proof, to: 6 })).to.match(/height 6 is not what belongs there/) // it has data that it doesn't speak of
  })
})

describe("a proof's file", () => {
  const check = async (bytes: Uint8Array): Promise<Error> =>
    verifyProofFile(bytes, verifySignature).then(() => {
      throw new Error('the file was accepted')
    }, (err: Error) => err)

  it('is decoded as it was encoded', async () => {
    const file = encodeProof(await (await threeSegments()).proof(6, 8))

    expect(Buffer.from(encodeProof(decodeProof(file))).equals(file)).to.equal(true)
    expect((await verifyProofFile(file, verifySignature)).records).to.have.length(2)
  })

  it('is rejected with any byte of it changed, naming the invalid part', async () => {
    const stream = new SignedStream()
    stream.append(['one'])
    await stream.seal([2, 3, 4])
    stream.append(['two'])
    const file = Buffer.from(encodeProof(await stream.proof(2, 3)))
    // the same signature is checked many thousand times: only the first time with arithmetic
    const known = new Map<string, boolean | Promise<boolean>>()
    const verify: VerifySignature = async (peerId, bytes, signature) => {
      const key = `${peerId} ${Buffer.from(bytes).toString('base64')} ${Buffer.from(signature).toString('base64')}`
      known.set(key, known.get(key) ?? verifySignature(peerId, bytes, signature))
      return await known.get(key)!
    }
    await verifyProofFile(file, verify)

    const reasons = new Map<string, number>()
    for (let at = 0; at < file.length; at++) {
      const value = file[at]!
      const others = [value ^ 0x20, value === 0x41 ? 0x42 : 0x41, 0x20, 0]
      for (const changed of [value ^ 1, others[at % others.length]!]) {
        if (changed === value || (changed === 0x20 && value === 0x0a)) {
          continue
        }
        file[at] = changed
        const err = await verifyProofFile(file, verify).then(() => undefined, (err: unknown) => err)
        expect(err, `byte ${at} changed from ${value} to ${changed}`).to.be.instanceOf(CatenaryError)
        const { name } = err as Error
        reasons.set(name, (reasons.get(name) ?? 0) + 1)
      }
      file[at] = value
    }
    expect([...reasons.keys()]).to.include.members([
      'InvalidProofError',
      'InvalidCertificateError',
      'InvalidTokenError'
    ])
    expect(await verifyProofFile(file, verify)).to.have.property('end', 3)
  })

  it('is accepted with other white space, alone and side by side', async () => {
    const stream = await threeSegments()
    const [file, next] = [await stream.proof(6, 7), await stream.proof(7, 8)].map(proof =>
      Buffer.from(encodeProof(proof)).toString()
    ) as [string, string]
    const rangesOf = async (text: string): Promise<number[][]> => {
      const ranges: number[][] = []
      for await (const { from, to } of verifyProofFiles([Buffer.from(text)], verifySignature)) {
        ranges.push([from, to])
      }
      return ranges
    }

    for (
      const text of [file.trimEnd(), ` ${file}\n\n`, JSON.stringify(JSON.parse(file)), file.replaceAll('  ', '\t')]
    ) {
      expect(await rangesOf(text)).to.deep.equal([[6, 7]])
    }
    expect(await rangesOf((file + next).replaceAll('\n', '\r\n'))).to.deep.equal([[6, 7], [7, 8]])
  })

  it('is rejected if something is encoded differently, missing or added', async () => {
    const file = Buffer.from(encodeProof(await (await threeSegments()).proof(6, 8))).toString()
    const changed = async (change: (text: string) => string): Promise<string> => {
      expect(change(file)).to.not.equal(file)
      const err = await check(Buffer.from(change(file)))
      expect(err).to.be.instanceOf(InvalidProofError)
      return err.message
    }

    expect(await changed(text => text.replace('"version": 4', '"version": 4.0'))).to.match(/as it would be written/)
    expect(await changed(text => text.replace('"version": 4', '"version": 3'))).to.match(/version 3 is not 4/)
    expect(await changed(text => text.replace('{\n', '{\n  "more": 1,\n'))).to.match(/as it would be written/)
    expect(await changed(text => text.replace('{\n', '{\n  "version": 4,\n'))).to.match(/as it would be written/)
    expect(await changed(text => text.replace('"seals": [', '"seals": {'))).to.match(/not JSON/)
    expect(await changed(text => text.replace(/"seals": \[.*?\n {2}\]/s, '"seals": 3'))).to.match(
      /seals of the file is not a list/
    )
    expect(await changed(text => text.replace(/"from": \d+/, '"from": "6"'))).to.match(
      /from of the file is not a safe integer/
    )
    expect(await changed(text => text.replace(/"blocks": "[^"]*"/, '"blocks": "=="'))).to.match(
      /blocks of the file is not base64/
    )
    expect(await changed(text => text.replace('"receipt": {', '"receipt": [{').replace('  "from"', '"f"'))).to.match(
      /not JSON/
    )
    expect(await changed(text => text.replace('"from": 6', '"from": 5'))).to.match(/records from 5 to/)
    expect(await check(new Uint8Array(PROOF_FILE_BYTES_MAX + 1))).to.be.instanceOf(InvalidProofError)
  })

  it("contains the name in the stream's genesis", async () => {
    const stream = await threeSegments()
    const file = Buffer.from(encodeProof(await stream.proof(7, 8))).toString()

    expect((await check(Buffer.from(file.replace(stream.stream, stream.segment.segment)))).message).to.match(
      /the genesis is that of/
    )
    expect(signers).to.have.length(5)
  })
})

describe('several consecutive proofs', () => {
  const heightsOf = async (chunks: readonly Uint8Array[]): Promise<Array<[number, number]>> => {
    const heights: Array<[number, number]> = []
    for await (const { from, to } of verifyProofFiles(chunks, verifySignature)) {
      heights.push([from, to])
    }
    return heights
  }
  const refusalOf = async (...files: readonly Uint8Array[]): Promise<string> =>
    heightsOf(files).then(() => 'none', (err: unknown) => (err as Error).message)

  it('are valid if each continues the previous one, however their bytes arrive', async () => {
    const stream = await threeSegments()
    const files = [
      encodeProof(await stream.proof(0, 3)),
      encodeProof(await stream.proof(3, 5)),
      encodeProof(await stream.proof(5, 8))
    ]
    const bytes = Buffer.concat(files)
    const expected = [[0, 3], [3, 5], [5, 8]]

    expect(await heightsOf([bytes])).to.deep.equal(expected)
    expect(await heightsOf(Array.from({ length: bytes.length }, (_, at) => bytes.subarray(at, at + 1)))).to.deep.equal(
      expected
    )
    expect(await heightsOf([files[1]!])).to.deep.equal([[3, 5]])
    expect(await verifyProofFile(bytes, verifySignature).then(() => 'held', (err: unknown) => (err as Error).message))
      .to.contain('several proofs side by side')
  })

  it('are rejected if one continues another history at the right height', async () => {
    const [one, other] = [new SignedStream(), new SignedStream()]
    one.append(['read her file', 'later'])
    other.append(['did nothing', 'later'])

    expect(await refusalOf(encodeProof(await one.proof(0, 1)), encodeProof(await other.proof(1, 2))))
      .to.contain('from height 1 on, it continues another history')
  })

  it('are rejected if one is missing, for another stream, truncated, or invalid', async () => {
    const stream = await threeSegments()
    const [first, second, third] = [
      encodeProof(await stream.proof(0, 3)),
      encodeProof(await stream.proof(3, 5)),
      encodeProof(await stream.proof(5, 8))
    ]
    const other = new SignedStream(128 * 1024)
    other.append(['one'])

    expect(await refusalOf(first, third)).to.contain('it goes on at height 5, and what is before ends at 3')
    expect(await refusalOf(second, first)).to.contain('it goes on at height 0, and what is before ends at 5')
    expect(await refusalOf(first, encodeProof(await other.proof(0, 1)))).to.match(
      /it is of stream b\S+, and goes on with b/
    )
    expect(await refusalOf(first, second.subarray(0, -3))).to.contain('not JSON')
    expect(await refusalOf(first, Buffer.from(' x'))).to.contain('not JSON')
    expect(await refusalOf()).to.contain('not JSON')
    expect(await refusalOf(Buffer.alloc(PROOF_FILE_BYTES_MAX), Buffer.alloc(1))).to.contain(
      'there is no end of a proof'
    )
  })
})
