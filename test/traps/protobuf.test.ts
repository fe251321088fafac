import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { reader, writer } from 'protons-runtime'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { CopyCredit } from '../../src/protocols/copy/copy.pb.js'

describe('protobuf', () => {
  it('is written wrong by the runtime where a bigint needs all of 32 bits', () => {
    expect(written(w => {
      w.uint64(2n ** 31n)
    })).to.not.equal(2n ** 31n)
  })

  it('is written without an error by the runtime where a number is negative or no integer', () => {
    for (const value of [-1, 1.5, Number.NaN]) {
      expect(() => writer().uint64Number(value).finish()).to.not.throw()
      expect(() => CopyCredit.encode(value)).to.throw(InvalidArgumentError, 'CopyCredit.bytes')
    }
  })

  it('is read wrong by the runtime where a number is padded with zeros', () => {
    const padded = Uint8Array.of(0x87, 0x80, 0x00)
    const input = reader(padded)

    expect([input.uint64Number(), input.pos]).to.deep.equal([7, 1])
    expect(CopyCredit.decode(Uint8Array.of(0x08, ...padded))).to.equal(7)
  })

  it('is written right by the generated code, whatever the value', async () => {
    const isKept = (value: number): boolean => CopyCredit.decode(CopyCredit.encode(value)) === value
    for (const value of [0, 1, 127, 128, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 32 + 2 ** 31, 2 ** 53 - 1]) {
      expect(isKept(value), String(value)).to.equal(true)
    }
    await fc.assert(fc.property(fc.maxSafeNat(), isKept))
    expect(() => CopyCredit.encode(2 ** 53)).to.throw(InvalidArgumentError)

    for (
      const file of readdirSync('src', { recursive: true, encoding: 'utf8' }).filter(file => file.endsWith('.pb.ts'))
    ) {
      expect(readFileSync(join('src', file), 'utf8'), file).to.not.match(/\.[us]?int64\w*\(/)
    }
  })
})

function written (write: (w: ReturnType<typeof writer>) => void): bigint {
  const w = writer()
  write(w)

  return reader(w.finish()).uint64()
}
