import { expect } from 'chai'
import * as fc from 'fast-check'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { ArrayAsLines } from '../../src/base/json/array-as-lines.js'

/** Returns the converted text, and the error after it. */
async function converted (text: string, chunkBytes = 3): Promise<[string, unknown]> {
  const bytes = Buffer.from(text)
  const chunks = async function* (): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += chunkBytes) {
      yield bytes.subarray(at, at + chunkBytes)
    }
  }
  const parts: Uint8Array[] = []
  try {
    for await (const part of new ArrayAsLines().convert(chunks(), 'the file')) {
      parts.push(part)
    }
    return [Buffer.concat(parts).toString(), undefined]
  } catch (err) {
    return [Buffer.concat(parts).toString(), err]
  }
}

describe('an array as lines', () => {
  it('has a line for each element, however the array is indented and cut', async () => {
    const element = fc.oneof(fc.jsonValue(), fc.string({ unit: fc.constantFrom(...'\\",[]{}\né') }))
    const elements = fc.array(element, { minLength: 1 })
    const property = fc.asyncProperty(
      elements,
      fc.nat(2),
      fc.integer({ min: 1, max: 40 }),
      async (all, indent, size) => {
        const text = `\n ${JSON.stringify(all, null, indent)}\n`
        const [lines, err] = await converted(text, size)

        expect([lines.trimEnd().split('\n').map(line => JSON.parse(line) as unknown), err])
          .to.deep.equal([JSON.parse(text), undefined])
        expect(await converted(text.replaceAll('\n', '\r\n'), size)).to.deep.equal([lines, undefined])
      }
    )
    await fc.assert(property, { seed: 1 })
  })

  it('leaves lines as they are', async () => {
    expect(await converted('\n\n\n\n{"a":[1,2]}\r\n[3]')).to.deep.equal(['\n\n\n\n{"a":[1,2]}\r\n[3]', undefined])
  })

  it('fails after the complete elements if the array is cut off, or text follows it', async () => {
    const [cut, cutError] = await converted('[1,23')
    const [followed, followedError] = await converted('[1,2]\n[3]')

    expect([cut, followed]).to.deep.equal(['1\n23', '1\n2\n'])
    expect(cutError).to.be.instanceOf(InvalidArgumentError).with.property('message').that.contains('cut off')
    expect(followedError).to.be.instanceOf(InvalidArgumentError).with.property('message').that.contains('after its')
  })
})
