import { expect } from 'chai'
import * as fc from 'fast-check'
import { pipe } from 'it-pipe'
import { toLines, toRecords } from '../../src/api/surface.js'
import { InvalidArgumentError, ProtocolError, TooLargeError } from '../../src/base/errors.js'
import { collect, rejection, text } from './support.js'
import type { CutOptions, LineOptions } from '../../src/api/surface.js'

function chunks (bytes: Uint8Array, size: number): Uint8Array[] {
  return Array.from(
    { length: Math.ceil(bytes.length / size) },
    (_, index) => bytes.subarray(index * size, (index + 1) * size)
  )
}

function record (data: string): Buffer {
  const bytes = Buffer.from(data)
  const length = Buffer.alloc(4)
  length.writeUInt32LE(bytes.length)
  return Buffer.concat([length, bytes])
}

describe('the stages of a pipe', () => {
  it('split chunks into lines, wherever the chunks are cut, and keep every byte but the line feeds', async () => {
    const line = fc.array(fc.constantFrom('a', '\r', '\0', ' ', 'ä')).map(letters => letters.join(''))
    await fc.assert(fc.property(fc.array(line), fc.integer({ min: 1, max: 20 }), async (lines, size) => {
      const bytes = Buffer.from(lines.map(line => `${line}\n`).join(''))
      const found = (await collect(pipe(chunks(bytes, size), toLines(1000, { crlf: false })))).flat().map(text)
      expect(found).to.deep.equal(lines)
    }))
  })

  it('remove the carriage return from the end of a line by default, and no other', async () => {
    for (const size of [1, 2, 3, 100]) {
      const cut = async (options?: LineOptions): Promise<string[]> =>
        (await collect(toLines(5, options)(chunks(Buffer.from('a\r\nb\nc\r\r\n\r\nd\re\r'), size)))).flat().map(text)
      expect(await cut()).to.deep.equal(['a', 'b', 'c\r', '', 'd\re'])
      expect(await cut({ crlf: false })).to.deep.equal(['a\r', 'b', 'c\r\r', '\r', 'd\re\r'])
    }
  })

  it('accept a last line without a line feed, and empty lines', async () => {
    expect((await collect(toLines(10)([Buffer.from('a\n\nb')]))).flat().map(text)).to.deep.equal(['a', '', 'b'])
    expect(await collect(toLines(10)([]))).to.deep.equal([])
  })

  it('name the line that is too long, after the lines before it', async () => {
    const found: string[] = []
    const error = await rejection((async () => {
      for await (const lines of toLines(3)(chunks(Buffer.from('one\ntwo\nthree\n'), 5))) {
        found.push(...lines.map(text))
      }
    })())

    expect(error).to.be.instanceOf(TooLargeError)
    expect(error.message).to.match(/^Line 3 .* 3 bytes$/)
    expect(found).to.deep.equal(['one', 'two'])
    expect((await collect(toLines(3, { crlf: true })(chunks(Buffer.from('one\r\ntwo'), 4)))).flat().map(text)).to.deep
      .equal(['one', 'two'])
    expect((await rejection(collect(toLines(3, { crlf: false })(chunks(Buffer.from('one\r\ntwo'), 4))))).message).to
      .contain(
        'Line 1 is too large'
      )
    expect((await rejection(collect(toLines(3, { crlf: true })(chunks(Buffer.from('onee'), 2))))).message).to.contain(
      'Line 1 is too large'
    )
  })

  it('skip and count the first lines, however long they are', async () => {
    const input = ['one', 'far too long', '', 'four', 'five']
    const cut = async (
      bytes: Buffer,
      size: number,
      stage: (options: CutOptions) => ReturnType<typeof toLines>,
      skip: number
    ): Promise<{ found: string[], skipped: number[] }> => {
      const skipped: number[] = []
      const found = (await collect(pipe(
        chunks(bytes, size),
        stage({
          skip,
          onSkipped: count => {
            skipped.push(count)
          }
        })
      ))).flat().map(text)
      return { found, skipped }
    }

    for (const size of [1, 2, 3, 5, 100]) {
      for (const skip of [2, 3, 4, 5, 6, 9]) {
        const expected = { found: input.slice(skip), skipped: [Math.min(skip, 5)] }
        const lines = async (text: string): ReturnType<typeof cut> =>
          cut(Buffer.from(text), size, options => toLines(4, options), skip)
        expect(await lines(input.join('\n')), `${skip} lines in chunks of ${size}`).to.deep.equal(expected)
        expect(await lines(`${input.join('\n')}\n`)).to.deep.equal(expected)
        expect(
          await cut(Buffer.concat(input.map(record)), size, options => toRecords(4, options), skip),
          `${skip} records in chunks of ${size}`
        ).to.deep.equal(expected)
      }
    }
    expect((await rejection(collect(toLines(4, { skip: 1 })([Buffer.from(input.join('\n'))])))).message).to.contain(
      'Line 2 is'
    )
    expect((await rejection(collect(toRecords(4, { skip: 2 })([record('one'), record('two').subarray(0, 5)])))).message)
      .to.contain('ends within record 2')
    expect((await rejection(collect(toRecords(4, { skip: 2 })([record('one'), record('two').subarray(0, 2)])))).message)
      .to.contain('ends within record 2')
    for (const skip of [-1, 1.5, Number.NaN]) {
      expect(() => toLines(4, { skip })).to.throw(InvalidArgumentError, 'skip is')
    }
  })

  it('split chunks into records, wherever the chunks are cut', async () => {
    await fc.assert(fc.property(fc.array(fc.string()), fc.integer({ min: 1, max: 20 }), async (records, size) => {
      const found = (await collect(pipe(chunks(Buffer.concat(records.map(record)), size), toRecords(1000)))).flat().map(
        text
      )
      expect(found).to.deep.equal(records)
    }))
  })

  it('reject a record that is too long or incomplete', async () => {
    expect((await rejection(collect(toRecords(3)([record('abc'), record('abcd')])))).message).to.contain('Record 2 is')
    expect(await rejection(collect(toRecords(3)([record('abc').subarray(0, 6)])))).to.be.instanceOf(ProtocolError)
  })
})
