import { expect } from 'chai'
import { BlockGenerator } from '../../src/client/read/block-generator.js'
import { collect, rejection } from './support.js'

interface Numbers {
  records(): Iterator<number, void, undefined>
}

function batch (...numbers: number[]): Numbers {
  return { records: () => numbers[Symbol.iterator]() }
}

describe('a generator of blocks', () => {
  let ended: boolean

  beforeEach(() => {
    ended = false
  })

  async function* source (batches: readonly Numbers[], failure?: Error): AsyncGenerator<Numbers, void, undefined> {
    try {
      yield* batches
      if (failure != null) {
        throw failure
      }
    } finally {
      ended = true
    }
  }

  const generator = (batches: readonly Numbers[], failure?: Error): BlockGenerator<number> =>
    new BlockGenerator(source(batches, failure))

  it('yields all items of the batches in order, and skips empty batches', async () => {
    expect(await collect(generator([batch(), batch(1, 2), batch(), batch(3), batch()]))).to.deep.equal([1, 2, 3])
    expect(await collect(generator([]))).to.deep.equal([])
  })

  it('answers concurrent calls in order', async () => {
    const numbers = generator([batch(1), batch(2, 3)])
    const results = await Promise.all([1, 2, 3, 4, 5].map(async () => numbers.next()))

    expect(results.map(({ value }) => value)).to.deep.equal([1, 2, 3, undefined, undefined])
    expect(results.map(({ done }) => done === true)).to.deep.equal([false, false, false, true, true])
  })

  it('ends its source when the reader stops early, and yields nothing afterwards', async () => {
    const numbers = generator([batch(1, 2, 3)])
    for await (const number of numbers) {
      expect(number).to.equal(1)
      break
    }

    expect(ended).to.equal(true)
    expect(await numbers.next()).to.deep.equal({ done: true, value: undefined })
  })

  it('ends its source when it is disposed of', async () => {
    const numbers = generator([batch(1, 2)])
    await numbers.next()
    await numbers[Symbol.asyncDispose]()
    expect(ended).to.equal(true)
    expect(await collect(numbers)).to.deep.equal([])
  })

  it('throws the given error after its source has ended', async () => {
    const numbers = generator([batch(1, 2)])
    await numbers.next()
    const given = new Error('enough')

    expect(await rejection(numbers.throw(given))).to.equal(given)
    expect(ended).to.equal(true)
    expect((await numbers.next()).done).to.equal(true)
  })

  it('yields the items before a failure, fails once, and has then ended', async () => {
    const failure = new Error('no more')
    const numbers = generator([batch(1, 2)], failure)

    expect((await numbers.next()).value).to.equal(1)
    expect((await numbers.next()).value).to.equal(2)
    expect(await rejection(numbers.next())).to.equal(failure)
    expect((await numbers.next()).done).to.equal(true)
  })
})
