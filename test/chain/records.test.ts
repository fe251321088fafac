import { expect } from 'chai'
import * as fc from 'fast-check'
import { MalformedRecordError } from '../../src/base/errors.js'
import { checkRecord, decodeRecord, encodeRecord, hashOfKey, keyOfRecord } from '../../src/chain/index.js'
import type { RecordParts } from '../../src/chain/index.js'

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text))
const plain = ({ key, headers, value, time }: RecordParts): object => ({
  time,
  key: key == null ? undefined : Buffer.from(key).toString('hex'),
  headers: headers.map(({ name, value }) => [name, value == null ? undefined : Buffer.from(value).toString('hex')]),
  value: value == null ? undefined : Buffer.from(value).toString('hex')
})

/** Bytes as `docs/reference/formats.md` gives them, what they mean, and nothing else. */
const GOLDEN: ReadonlyArray<readonly [what: string, hex: string, record: RecordParts]> = [
  ['a value alone', '00 00 00 68 65 6c 6c 6f', { headers: [], value: bytes('hello') }],
  ['an empty value, and an empty key', '00 01 00', { key: bytes(''), headers: [], value: bytes('') }],
  ['a tombstone', '01 05 75 73 65 72 00', { key: bytes('user'), headers: [] }],
  ['headers, one twice and one without a value', '00 02 6b 03 01 61 02 31 01 61 01 02 c3 a9 00 76', {
    key: bytes('k'),
    headers: [{ name: 'a', value: bytes('1') }, { name: 'a', value: bytes('') }, { name: 'é' }],
    value: bytes('v')
  }],
  ['a time', '02 00 e4 0b 54 02 00 00 00 76', { headers: [], value: bytes('v'), time: 10_000_000_000 }],
  ['a tombstone with a time', '03 ff ff ff ff ff ff 02 6b 00', { key: bytes('k'), headers: [], time: 2 ** 48 - 1 }],
  ['a key whose length takes two bytes', `00 81 01 ${'61'.repeat(128)} 00`, {
    key: bytes('a'.repeat(128)),
    headers: [],
    value: bytes('')
  }]
]

const WRONG: ReadonlyArray<readonly [hex: string, message: string]> = [
  ['', 'it is empty'],
  ['04', 'attributes 0x4 that are not known'],
  ['00', 'it ends within the length of the key (at byte 1)'],
  ['02 00 00 00 00 00', 'the time has 6 bytes, and 5 are left (at byte 1)'],
  ['00 05 61', 'the key has 4 bytes, and 1 are left (at byte 2)'],
  ['00 80 00 00', 'the length of the key is not written as it must be (at byte 1)'],
  ['00 ff ff ff ff 7f', 'the length of the key is not written as it must be (at byte 1)'],
  ['00 80 80 80 80 80 01', 'the length of the key has more than 5 bytes (at byte 1)'],
  ['00 00', 'it ends within the number of headers (at byte 2)'],
  ['00 00 01 80 02', 'the name of a header has 256 bytes, and 0 are left (at byte 5)'],
  ['00 00 01 01 ff 00', 'the name of header 0 is not UTF-8 (at byte 4)'],
  ['01 00 00 61', '1 bytes after a tombstone, which has no value (at byte 3)']
]

describe('a record', () => {
  for (const [what, hex, record] of GOLDEN) {
    it(`has the documented bytes: ${what}`, () => {
      const golden = Buffer.from(hex.replaceAll(' ', ''), 'hex')
      expect(Buffer.from(encodeRecord(record)).toString('hex')).to.equal(golden.toString('hex'))
      expect(plain(decodeRecord(golden))).to.deep.equal(plain(record))
      checkRecord(golden)
    })
  }

  for (const [hex, message] of WRONG) {
    it(`is rejected: ${message}`, () => {
      const data = Buffer.from(hex.replaceAll(' ', ''), 'hex')
      expect(() => decodeRecord(data)).to.throw(MalformedRecordError, message)
      expect(() => {
        checkRecord(data)
      }).to.throw(MalformedRecordError)
    })
  }

  it('can have any number of headers, but no invalid name or time', () => {
    const header = { name: 'a' }
    expect(decodeRecord(encodeRecord({ headers: new Array(200_000).fill(header) })).headers).to.have.length(200_000)
    for (const time of [-1, 0.5, 2 ** 48, NaN]) {
      expect(() => encodeRecord({ headers: [], time })).to.throw(MalformedRecordError, 'time')
    }
    expect(() => encodeRecord({ headers: [header, { name: '\ud800' }] }))
      .to.throw(MalformedRecordError, 'the name of header 1')
  })

  it('is decoded as it was encoded, and its key can be read separately', async () => {
    const part = fc.option(fc.uint8Array(), { nil: undefined })
    const headers = fc.array(
      fc.record({
        name: fc.string({ maxLength: 100, size: 'max', unit: 'grapheme' }).filter(name => name.isWellFormed()),
        value: part
      }),
      { maxLength: 16 }
    )
    const time = fc.option(fc.nat({ max: 2 ** 48 - 1 }), { nil: undefined })
    await fc.assert(fc.property(fc.record({ key: part, headers, value: part, time }), record => {
      const encoded = encodeRecord(record)
      expect(plain(decodeRecord(encoded))).to.deep.equal(plain(record))
      expect(keyOfRecord(encoded)).to.deep.equal(record.key == null ? undefined : Buffer.from(record.key))
    }))
  })

  it('is decoded or rejected, whatever the bytes, by both implementations alike', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), data => {
        let record: RecordParts | undefined
        try {
          record = decodeRecord(data)
        } catch (err) {
          expect(err).to.be.instanceOf(MalformedRecordError)
          expect(() => {
            checkRecord(data)
          }).to.throw(MalformedRecordError)
          return
        }
        checkRecord(data)
        expect(Buffer.from(encodeRecord(record))).to.deep.equal(Buffer.from(data))
      }),
      { numRuns: 2_000 }
    )
  })

  it('has a key that is compared by the first bytes of its hash', () => {
    // of `printf user | sha256sum`
    expect(hashOfKey(bytes('user')).toString(16)).to.equal('4f8996d')
  })
})
