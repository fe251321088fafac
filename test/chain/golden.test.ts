/**
 * What is on disks and in signatures: bytes that may never change. A new layout is a new version with files of its own.
 */
import { expect } from 'chai'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  bytesEqual,
  claimBytes,
  decodeCertificate,
  decodeDescriptor,
  decodeGenesis,
  decodeProducers,
  decodeSeal,
  decodeToken,
  encodeCertificate,
  encodeDescriptor,
  encodeGenesis,
  encodeProducers,
  encodeSeal,
  encodeStreamsNamed,
  encodeToken,
  formatToken,
  hashToId,
  parseFrame,
  parseToken,
  readCommand,
  SealReason,
  signCommand,
  streamIdOf,
  verifyCertificate,
  verifyFrame
} from '../../src/chain/index.js'
import { InvalidDescriptorError, InvariantError } from '../../src/base/errors.js'
import {
  claim,
  firstDescriptor,
  frames,
  genesis,
  laterDescriptor,
  place,
  sign,
  signer,
  shards,
  verifySignature
} from './examples.js'
import type { CatalogCommand } from '../../src/chain/index.js'
import { hex, modelBlocks } from './model.js'

const fixtures = join(import.meta.dirname, '../../../test/fixtures')

function golden (name: string): Buffer {
  return readFileSync(join(fixtures, `${name}.bin`))
}

function sha256 (...parts: (Uint8Array | string)[]): Buffer {
  return createHash('sha256').update(Buffer.concat(parts.map(part => Buffer.from(part)))).digest()
}

const receipt = { ...claim, signatures: [await sign(signer(0)), await sign(signer(2))] }
const producers = [
  { id: 'f0e0d0c0b0a090807060504030201000', sequence: 43, height: 5_000_000_002 },
  { id: '00000000000000000000000000000001', sequence: 1, height: 0 }
]

describe('golden bytes', () => {
  for (const [name, frame] of Object.entries(frames)) {
    it(`${name} is encoded as before`, () => {
      expect(hex(frame.bytes)).to.equal(golden(name).toString('hex'))
    })

    it(`${name} is decoded as before, and its hashes are those of the documented header`, () => {
      const read = parseFrame(golden(name))
      const model = modelBlocks(golden(name))
      expect(verifyFrame(read)).to.equal(name !== 'frame-unplaced')
      if (name === 'frame-unplaced') {
        expect(() => [...read.blocks()]).to.throw(InvariantError)
        return
      }

      expect([...read.blocks()].map(block => hex(block.hash))).to.deep.equal(model.map(block => hex(block.hash)))
      expect([...read.blocks()].map(block => BigInt(block.sequence))).to.deep.equal(model.map(block => block.sequence))
      expect([...read.blocks()].map(block => BigInt(block.height))).to.deep.equal(model.map(block => block.height))
      expect(read.lastSequence).to.equal(Number(model.at(-1)?.sequence))
    })
  }

  it("a block's hash is SHA-256 of 112 bytes of header, which contain the hash of its salt and data", () => {
    const frame = golden('frame-data-numbered')
    const [first, second] = [...modelBlocks(frame)]
    const salt = frame.subarray(128 + 4, 128 + 4 + 27) // 32 bytes with the data
    const header = Buffer.concat([
      sha256(salt, 'first'),
      Buffer.from('f0e0d0c0b0a090807060504030201000', 'hex'), // producer
      Buffer.from('0021141e240a0600', 'hex'), // 1,700,000,100,000,000 µs
      Buffer.from('00f2052a01000000', 'hex'), // height 5,000,000,000
      Buffer.from('2900000000000000', 'hex'), // sequence 41
      Buffer.from('01', 'hex'),
      Buffer.alloc(3), // kind data, zeros
      Buffer.from('05000000', 'hex'), // five bytes of data
      place.prevHash // hash of the block before
    ])

    expect(header.length).to.equal(112)
    expect(first?.header.toString('hex')).to.equal(header.toString('hex'))
    expect(first?.hash.toString('hex')).to.equal(sha256(header).toString('hex'))
    expect(second?.header.subarray(80).toString('hex')).to.equal(first?.hash.toString('hex'))
  })

  it('erased blocks keep their hashes, and nothing of their data', () => {
    const [numbered, erased] = [golden('frame-data-numbered'), golden('frame-data-erased')]

    expect(modelBlocks(erased).map(({ hash }) => hex(hash))).to.deep.equal(
      modelBlocks(numbered).map(({ hash }) => hex(hash))
    )
    expect([numbered.includes('first'), erased.includes('first'), erased.includes('the third block')]).to.deep.equal([
      true,
      false,
      true
    ])
    expect(erased.includes(numbered.subarray(128 + 4, 128 + 4 + 27))).to.equal(false)
  })

  it('descriptors are encoded and decoded as before', () => {
    expect(Buffer.from(encodeDescriptor(firstDescriptor)).toString('hex')).to.equal(
      golden('descriptor-first').toString('hex')
    )
    expect(Buffer.from(encodeDescriptor(laterDescriptor)).toString('hex')).to.equal(
      golden('descriptor-later').toString('hex')
    )
    expect(decodeDescriptor(golden('descriptor-first'))).to.deep.equal(firstDescriptor)
    expect(decodeDescriptor(golden('descriptor-later'))).to.deep.equal(laterDescriptor)
  })

  it("a genesis determines its stream's id: SHA-256 of the domain and the genesis' bytes", () => {
    const bytes = golden('genesis')

    expect(Buffer.from(encodeGenesis(genesis)).toString('hex')).to.equal(bytes.toString('hex'))
    expect(decodeGenesis(bytes)).to.deep.include({
      descriptor: firstDescriptor,
      creator: genesis.creator,
      nonce: genesis.nonce,
      createdAt: genesis.createdAt
    })
    expect(bytesEqual(decodeGenesis(bytes).descriptorBytes, golden('descriptor-first'))).to.equal(true)
    expect(streamIdOf(bytes)).to.equal(hashToId(sha256('catenary/genesis/1', bytes)))
    expect(streamIdOf(bytes)).to.equal('by4jfcarbev6tezd3cinlbbfrndoq2g4y76tbglnitb5mhgwcoooa')
  })

  it('seals contain the committed bytes of the descriptor', () => {
    const full = {
      reason: SealReason.full,
      successorBytes: golden('descriptor-later'),
      producersHash: sha256('a producers block')
    }

    expect(Buffer.from(encodeSeal(full)).toString('hex')).to.equal(golden('seal-full').toString('hex'))
    expect(Buffer.from(encodeSeal({ reason: SealReason.locked })).toString('hex')).to.equal(
      golden('seal-locked').toString('hex')
    )
    expect(golden('seal-locked').toString('hex')).to.equal('0804')
    expect(decodeSeal(golden('seal-full')).successor).to.deep.equal(laterDescriptor)
    expect(bytesEqual(decodeSeal(golden('seal-full')).successorBytes ?? place.prevHash, golden('descriptor-later'))).to
      .equal(true)
    expect(decodeSeal(golden('seal-locked'))).to.deep.equal({
      reason: SealReason.locked,
      successor: undefined
    })
  })

  it("producers' blocks are encoded and decoded as before", () => {
    expect(Buffer.from(encodeProducers(1, 2, producers)).toString('hex')).to.equal(golden('producers').toString('hex'))
    expect(decodeProducers(golden('producers'))).to.deep.equal({ part: 1, parts: 2, producers })
  })

  it("the catalog's blocks contain the committed genesis", async () => {
    const cluster = streamIdOf(golden('genesis'))
    const read = async (bytes: Uint8Array): Promise<CatalogCommand> =>
      await readCommand(bytes, cluster, verifySignature)

    expect(Buffer.from(encodeStreamsNamed([golden('genesis')])).toString('hex')).to.equal(
      golden('catalog-stream-named').toString('hex')
    )
    expect(
      bytesEqual(
        (await read(golden('catalog-stream-named'))).change.streamsNamed?.geneses[0] ?? place.prevHash,
        golden('genesis')
      )
    ).to.equal(true)
    expect(await read(new Uint8Array(0))).to.deep.equal({ change: { streamsNamed: undefined } })
    expect(await read(Buffer.from('ffff', 'hex')).catch((err: unknown) => err)).to.be.instanceOf(InvalidDescriptorError)
  })

  it('a signed command is encoded as before, for one cluster, and names its author', async () => {
    const cluster = streamIdOf(golden('genesis'))
    const { peerId, privateKey } = signer(1)
    const change = {
      granted: {
        subject: '*',
        rights: ['read'],
        pattern: 'orders.*',
        until: 1_800_000_000_000_000,
        quota: { streams: 3 }
      }
    }
    const signed = await signCommand(change, {
      cluster,
      signer: { peerId, sign: async bytes => await privateKey.sign(bytes) },
      nonce: '000102030405060708090a0b0c0d0e0f',
      issuedAt: 1_700_000_000_000_002
    })

    expect(Buffer.from(signed).toString('hex')).to.equal(golden('catalog-granted').toString('hex'))
    expect(await readCommand(golden('catalog-granted'), cluster, verifySignature)).to.deep.equal({
      change,
      signed: { author: peerId, nonce: '000102030405060708090a0b0c0d0e0f', issuedAt: 1_700_000_000_000_002 }
    })
    const changed = Buffer.from(golden('catalog-granted'))
    changed[changed.length - 1]! ^= 1
    for (
      const [of, bytes] of [[streamIdOf(golden('seal-full')), golden('catalog-granted')], [cluster, changed]] as const
    ) {
      expect(await readCommand(bytes, of, verifySignature).catch((err: unknown) => err)).to.be.instanceOf(
        InvalidDescriptorError
      )
    }
  })

  it('a shard signs the domain and its claim at fixed width', () => {
    const signed = Buffer.concat([
      Buffer.from('catenary/durable/3'),
      sha256('a stream'),
      sha256('a segment'),
      Buffer.from('0c00000000000000', 'hex'), // epoch 12
      Buffer.from('03f2052a01000000', 'hex'), // end 5,000,000,003
      sha256('a block'),
      sha256('a root'),
      Buffer.alloc(16, 1) // the shard's incarnation
    ])

    expect(signed.length).to.equal(178)
    expect(Buffer.from(claimBytes(claim, signer(0).incarnation)).toString('hex')).to.equal(signed.toString('hex'))
  })

  it('a receipt is encoded and decoded as before, and its signatures are valid', async () => {
    expect(Buffer.from(encodeCertificate(receipt)).toString('hex')).to.equal(golden('receipt').toString('hex'))
    await verifyCertificate(decodeCertificate(golden('receipt')), { shards }, verifySignature)
  })

  it('a token has 107 characters, or 64 bytes', () => {
    const text =
      'bz6waiyoq4wldaf6uz667hcgknf5e3blsbf5mvakze4zzwydalafa.bslej3gctul2xc3jkenrt5budll5klvbbgwanx3qiit2toz6sspea'
    const token = { segment: sha256('a segment'), block: sha256('a block') }

    expect(formatToken(token.segment, token.block)).to.equal(text)
    expect(text.length).to.equal(107)
    expect(Buffer.from(encodeToken(parseToken(text)))).to.deep.equal(Buffer.concat([token.segment, token.block]))
    expect(bytesEqual(decodeToken(encodeToken(token)).block, token.block)).to.equal(true)
  })
})
