import { createHash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import { canPack, fromHex, toText } from '../../../src/chain/index.js'
import { decompressRecords, UNPACKED_BYTES_MAX, windowWork } from '../../../src/features/kafka/wire/compression.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { compressLz4, LZ4_BLOCKS_MAX } from '../../../src/features/kafka/wire/lz4.js'
import type { KafkaError } from '../../../src/features/kafka/wire/errors.js'

const [GZIP, SNAPPY, LZ4, ZSTD] = [1, 2, 3, 4] as const

function codeOf (codec: number, bytes: Uint8Array): number | undefined {
  try {
    decompressRecords(codec, bytes)
    return undefined
  } catch (err) {
    return (err as KafkaError).code
  }
}

describe('a compressed batch', () => {
  it('is rejected if it would become larger than allowed', () => {
    const bomb = gzipSync(new Uint8Array(UNPACKED_BYTES_MAX + 1))
    expect(bomb.length).to.be.lessThan(10_000)
    expect(codeOf(GZIP, bomb)).to.equal(KAFKA.messageTooLarge)
    // a snappy block that announces 4 GiB
    expect(codeOf(SNAPPY, fromHex('ffffffff0f00'))).to.equal(KAFKA.messageTooLarge)
    expect(codeOf(LZ4, compressLz4(new Uint8Array(UNPACKED_BYTES_MAX + 1)))).to.equal(KAFKA.messageTooLarge)
  })

  it('is rejected if an LZ4 block has more bytes than its frame allows, or if there are too many blocks', () => {
    // a block that repeats one byte 16 MiB times
    const block = Buffer.concat([fromHex('1f610100'), Buffer.alloc(65_793, 0xff), fromHex('00')])
    const size = Buffer.alloc(4)
    size.writeUInt32LE(block.length)
    const withBlocks = (count: number): Uint8Array => fromHex(`04224d18604082${'020000001061'.repeat(count)}00000000`)

    expect(codeOf(LZ4, Buffer.concat([fromHex('04224d18604082'), size, block, fromHex('00000000')])))
      .to.equal(KAFKA.corruptMessage)
    expect([0, 1].map(more => codeOf(LZ4, withBlocks(LZ4_BLOCKS_MAX + more))))
      .to.deep.equal([undefined, KAFKA.messageTooLarge])
  })

  it('is read from LZ4 blocks that refer to earlier ones, if its frame allows that', () => {
    // "ping" as it is, and a block that copies 8 bytes from 4 bytes before, and adds "pongs"
    const frame = (flags: string): Uint8Array =>
      fromHex(`04224d18${flags}40c00400008070696e670900000004040050706f6e677300000000`)

    expect(toText(decompressRecords(LZ4, frame('40')))).to.equal('pingpingpingpongs')
    expect(codeOf(LZ4, frame('60'))).to.equal(KAFKA.corruptMessage)
  })

  it('is rejected if its zstd frames would take much memory', () => {
    // 66 times 128 KiB of one byte
    expect(codeOf(ZSTD, fromHex(`28b52ffd0038${'02001061'.repeat(65)}03001061`))).to.equal(KAFKA.messageTooLarge)
  })

  it('costs no more if its zstd frame announces a larger window than its data needs', () => {
    for (const window of ['00', '58', '78']) { // 1 KiB, 2 MiB and 32 MiB
      const frame = fromHex(`28b52ffd00${window}180000616263010000`)

      expect([toText(decompressRecords(ZSTD, frame)), windowWork(ZSTD, frame)]).to.deep.equal(['abc', canPack ? 0 : 32])
      expect(frame[5]).to.equal(parseInt(window, 16))
    }
  })

  it("is read in the Java client's snappy format, which has several blocks", () => {
    const block = (text: string): string =>
      `000000${(text.length + 2).toString(16).padStart(2, '0')}${text.length.toString(16).padStart(2, '0')}${
        ((text.length - 1) << 2).toString(16).padStart(2, '0')
      }${Buffer.from(text).toString('hex')}`
    expect(
      toText(decompressRecords(SNAPPY, fromHex(`82534e41505059000000000100000001${block('Hello, ')}${block('world')}`)))
    ).to
      .equal('Hello, world')
  })

  it('is rejected if a snappy block has another length than it announces, and shows nothing of the one before', () => {
    expect(toText(decompressRecords(SNAPPY, fromHex('0614736563726574')))).to.equal('secret')
    // one byte where six are announced, six where one is, a copy from before the start, and lengths that don't end
    for (const block of ['060061', '0114736563726574', '0500610106', '', '80', 'ffffffffff00']) {
      expect(codeOf(SNAPPY, fromHex(block)), block).to.equal(KAFKA.corruptMessage)
    }
  })

  it('is read from several LZ4 frames, with and without checksums', () => {
    // the first has a checksum per block and for its content, the second is stored as it is
    const first = `04224d1874408205000000${'40'}${Buffer.from('ping').toString('hex')}0000000000000000${'00000000'}`
    const second = `04224d1860408204000080${Buffer.from('pong').toString('hex')}00000000`
    expect(toText(decompressRecords(LZ4, fromHex(first + second)))).to.equal('pingpong')
  })

  it('is the same after our LZ4, which stores a block as it is unless that shrinks', () => {
    const text = Buffer.from(Array.from({ length: 9_000 }, (_, index) => `{"order":${index},"item":"book"}`).join())
    const noise = createHash('shake128', { outputLength: 70_000 }).digest()
    const short = Array.from({ length: 40 }, (_, length) => Buffer.alloc(length, 'ab'))
    for (const plain of [text, noise, Buffer.concat([noise.subarray(0, 600), Buffer.alloc(70_000)]), ...short]) {
      expect(plain.equals(decompressRecords(LZ4, compressLz4(plain)))).to.equal(true)
    }
    expect(compressLz4(text).length).to.be.lessThan(text.length / 5)
    expect(compressLz4(noise).length).to.equal(7 + 2 * 4 + noise.length + 4)
  })

  it('is rejected if it is cut off, or of an unknown kind', () => {
    const whole = gzipSync('some text that is long enough')
    expect(codeOf(GZIP, whole.subarray(0, 20))).to.equal(KAFKA.corruptMessage)
    expect(codeOf(SNAPPY, fromHex('0510'))).to.equal(KAFKA.corruptMessage)
    expect(codeOf(LZ4, fromHex('04224d1860408204000080'))).to.equal(KAFKA.corruptMessage)
    expect(codeOf(ZSTD, fromHex('28b52ffd00584d01'))).to.equal(KAFKA.corruptMessage)
    expect(codeOf(5, whole)).to.equal(KAFKA.invalidRecord)
  })
})
