import { PassThrough, Readable } from 'node:stream'
import { expect } from 'chai'
import { BlockInput, InterruptedError } from '../../src/cli/input/input.js'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { text } from '../client/support.js'
import type { InputOptions, Source } from '../../src/cli/input/input.js'

function source (name: string, readable: Readable, bytes?: number): Source {
  return { name, bytes, isRepeatable: true, identity: name, open: async () => readable }
}

/** What comes, and what ends it. */
async function read (
  input: BlockInput,
  onBlocks?: (count: number) => void
): Promise<{ blocks: string[], error?: Error }> {
  const blocks: string[] = []
  try {
    for await (const some of input.blocks()) {
      blocks.push(...some.map(text))
      onBlocks?.(blocks.length)
    }
  } catch (err) {
    return { blocks, error: err as Error }
  }

  return { blocks }
}

describe('the input of an append', () => {
  const interrupt = new AbortController().signal
  const options: InputOptions = { binary: false, crlf: false, skip: 0, recordBytesMax: 100, interrupt }

  it('knows where each block came from, over all sources and what was skipped of them', async () => {
    const input = new BlockInput([
      source('a', Readable.from([Buffer.from('one\ntwo')])),
      source('b', Readable.from([])),
      source('c', Readable.from([Buffer.from('three\n')]))
    ], { ...options, skip: 1 })

    expect(await read(input)).to.deep.equal({ blocks: ['two', 'three'] })
    expect([0, 1, 2, 3].map(count => input.placeOf(count))).to.deep.equal([
      { source: 'a', unit: 'line', number: 1 },
      { source: 'a', unit: 'line', number: 2 },
      { source: 'c', unit: 'line', number: 1 },
      undefined
    ])
    expect(new BlockInput([], options).placeOf(0)).to.equal(undefined)
  })

  it('makes no block of a line whose end can not be read', async () => {
    const failing = new Readable({ read () {} })
    failing.push('one\ntw')
    const input = new BlockInput([source('failing', failing)], options)
    const { blocks, error } = await read(input, () => {
      failing.destroy(new Error('EIO'))
    })

    expect(blocks).to.deep.equal(['one'])
    expect(error).to.be.instanceOf(InvalidArgumentError)
    expect(error?.message).to.contain('failing: EIO')
    expect(input).to.include({ isComplete: false, leftUnfinished: true })
  })

  it('makes no block of the last line of a file that became shorter', async () => {
    const input = new BlockInput([source('log', Readable.from([Buffer.from('one\ntw')]), 8)], options)
    const { blocks, error } = await read(input)

    expect(blocks).to.deep.equal(['one'])
    expect(error?.message).to.match(/log .* 6 of 8 bytes/)
    expect(input.leftUnfinished).to.equal(true)
  })

  it('reports an unterminated line if its end never comes, but not if reading a file was stopped', async () => {
    for (const bytes of [undefined, 100]) {
      const controller = new AbortController()
      const piped = new PassThrough()
      piped.write('one\ntw')
      const input = new BlockInput([source('a', piped, bytes)], { ...options, interrupt: controller.signal })
      await read(input, () => {
        controller.abort()
      })

      expect(input.leftUnfinished).to.equal(bytes == null)
    }
  })

  it('takes a file that became longer as it is when it ends', async () => {
    expect(await read(new BlockInput([source('log', Readable.from([Buffer.from('one\ntwo\nthree')]), 8)], options))).to
      .deep.equal({ blocks: ['one', 'two', 'three'] })
  })

  it('ends immediately when it is interrupted, in any source, and starts no further source', async () => {
    const controller = new AbortController()
    const first = new PassThrough()
    first.write('one\n')
    const input = new BlockInput([source('a', first), source('b', Readable.from([Buffer.from('two\n')]))], {
      ...options,
      interrupt: controller.signal
    })
    const { blocks, error } = await read(input, () => {
      controller.abort()
    })

    expect(blocks).to.deep.equal(['one'])
    expect(error).to.be.instanceOf(InterruptedError)
    expect(input).to.include({ isComplete: false, leftUnfinished: false })
    expect(first.destroyed).to.equal(true)
    expect(
      (await read(
        new BlockInput([source('b', Readable.from([Buffer.from('two\n')]))], {
          ...options,
          interrupt: controller.signal
        })
      )).error
    ).to.be.instanceOf(InterruptedError)
  })
})
