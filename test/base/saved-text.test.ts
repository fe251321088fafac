import { expect } from 'chai'
import { inUtf8, toUtf8 } from '../../src/base/saved-text.js'
import { SAVED_FORMS } from '../cluster/saved-forms.js'

async function inChunks (file: Uint8Array, size: number): Promise<Buffer> {
  const chunks = Array.from(
    { length: Math.ceil(file.length / size) },
    (_, at) => file.subarray(at * size, (at + 1) * size)
  )

  return Buffer.concat(await Array.fromAsync(inUtf8(chunks)))
}

describe('text as people save it', () => {
  it('becomes UTF-8 without a mark, wherever its chunks end', async () => {
    for (const text of ['', 'a', 'Zoë 🦊, Łódź']) {
      for (const file of Object.values(SAVED_FORMS).map(save => save(text))) {
        expect(Buffer.from(toUtf8(file)).toString()).to.equal(text)
        for (const size of [1, 2, 3, 100]) {
          expect((await inChunks(file, size)).toString()).to.equal(text)
        }
      }
    }
  })

  it('keeps the bytes of a file without a mark', async () => {
    for (const bytes of [[0xe9, 0x0a], [0xef, 0xbb], [0xff], [0x61, 0xef, 0xbb, 0xbf]]) {
      expect([...await inChunks(Uint8Array.from(bytes), 1)]).to.deep.equal(bytes)
    }
  })

  it('passes a short line on before more input arrives', async () => {
    async function* typed (): AsyncIterable<Uint8Array> {
      yield Buffer.from('a\n')
      throw new Error('It has waited for more')
    }

    expect((await inUtf8(typed()).next()).value).to.deep.equal(Buffer.from('a\n'))
  })
})
