import { expect } from 'chai'
import { BrokenChainError, NotAllowedError, TrimmedError } from '../../src/base/errors.js'
import { BlockKind, fillFrame, FrameBuilder, parseFrame } from '../../src/chain/index.js'
import { appendNumbers, collect, numbers, setup, text } from './support.js'
import type { Frame } from '../../src/chain/index.js'
import type { ReadEvent, ReadRequest } from '../../src/protocols/read/service.js'
import type { Setup } from './support.js'

const COUNT = 20

describe('followers of one stream in one process', () => {
  let all: Setup
  let stops: AbortController[]
  let seen: string[][]
  let ends: Array<Promise<Error | undefined>>
  let wake: () => void

  beforeEach(async () => {
    all = await setup({ deadlineMs: 5_000 })
    stops = []
    seen = []
    ends = []
    wake = () => {}
  })
  afterEach(async () => {
    stops.forEach(stop => {
      stop.abort()
    })
    await Promise.all(ends)
    await all.client.close()
  })

  function follow (from?: number, handle: (data: string) => Promise<void> | undefined = () => undefined): number {
    const index = seen.push([]) - 1
    const stop = new AbortController()
    stops.push(stop)
    ends.push(
      (async () => {
        for await (const { data } of all.stream.stream({ from, follow: true, signal: stop.signal })) {
          seen[index]!.push(text(data))
          wake()
          await handle(text(data))
        }
      })().then(() => undefined, (err: unknown) => err as Error)
    )

    return index
  }

  async function until (isSo: () => boolean): Promise<void> {
    while (!isSo()) {
      await new Promise<void>(resolve => {
        wake = resolve
      })
    }
  }

  /** Many, each of which has read the first blocks. */
  async function followTogether (blocks: number): Promise<void> {
    for (let index = 0; index < COUNT; index++) {
      follow()
    }
    await until(() => seen.every(({ length }) => length === blocks))
  }

  const reads = (): number => all.cluster.nodes.reduce((sum, node) => sum + node.reads.length, 0)

  it('share one read once they are at its end, and each gets everything', async () => {
    await appendNumbers(all.stream, 0, 3)
    await followTogether(3)
    await appendNumbers(all.stream, 3, 4)
    await until(() => seen.every(({ length }) => length === 4))
    const before = reads()
    await appendNumbers(all.stream, 4, 30)
    await all.stream.alter({ segmentBytes: 16 * 1024 * 1024 })
    await appendNumbers(all.stream, 30, 40)
    await until(() => seen.every(({ length }) => length === 40))

    expect(seen).to.deep.equal(Array(COUNT).fill(numbers(0, 40)))
    // those of the two segments, and what was on its way
    expect(reads() - before).to.be.below(5)
  })

  it('leave without the others noticing, and the read ends after the last one', async () => {
    await appendNumbers(all.stream, 0, 1)
    await followTogether(1)
    await appendNumbers(all.stream, 1, 2)
    await until(() => seen.every(({ length }) => length === 2))
    stops.slice(1).forEach(stop => {
      stop.abort()
    })
    expect(await Promise.all(ends.slice(1))).to.satisfy((errs: Error[]) =>
      errs.every(({ name }) => name === 'AbortError')
    )
    await appendNumbers(all.stream, 2, 5)
    await until(() => seen[0]!.length === 5)
    stops[0]!.abort()
    await ends[0]
    const before = reads()
    await appendNumbers(all.stream, 5, 6)
    follow(5)
    await until(() => seen.at(-1)!.length === 1)

    expect(seen[0]).to.deep.equal(numbers(0, 5))
    expect(reads() - before).to.equal(1)
  })

  it("don't wait for a slow one, which still gets everything", async () => {
    const large = Buffer.alloc(512 * 1024, 'x').toString()
    const isLet = Promise.withResolvers<void>()
    await appendNumbers(all.stream, 0, 1)
    follow()
    follow()
    const slow = follow(undefined, async data => {
      data === 'stop' && await isLet.promise
    })
    await until(() => seen.every(({ length }) => length === 1))
    await appendNumbers(all.stream, 1, 2)
    await until(() => seen.every(({ length }) => length === 2))
    await all.stream.append('stop')
    for (let count = 0; count < 20; count++) {
      await all.stream.append(large)
    }
    await until(() => seen[0]!.length === 23 && seen[1]!.length === 23)
    expect(seen[slow]).to.have.length(3)
    isLet.resolve()
    await until(() => seen[slow]!.length === 23)
    await appendNumbers(all.stream, 2, 3)
    await until(() => seen.every(({ length }) => length === 24))

    expect(seen[slow]).to.deep.equal(seen[0])
  })

  it('all end where the stream is locked', async () => {
    await appendNumbers(all.stream, 0, 2)
    await followTogether(2)
    await appendNumbers(all.stream, 2, 3)
    await all.stream.lock()

    expect(await Promise.all(ends)).to.deep.equal(Array(COUNT).fill(undefined))
    expect(seen).to.deep.equal(Array(COUNT).fill(numbers(0, 3)))
  })

  it('continue when the node is lost that served them all', async () => {
    await appendNumbers(all.stream, 0, 1)
    await followTogether(1)
    for (const [index, node] of all.cluster.nodes.entries()) {
      if (!node.isMaster) {
        node.kill()
        await appendNumbers(all.stream, index + 1, index + 2)
        await until(() => seen.every(({ length }) => length >= 2))
        node.isDown = false
      }
    }
    const expected = await collect(all.stream.stream())
    await until(() => seen.every(({ length }) => length === expected.length))

    expect(seen).to.deep.equal(Array(COUNT).fill(expected.map(({ data }) => text(data))))
  })

  it('all get the error that ended their shared read', async () => {
    await appendNumbers(all.stream, 0, 1)
    follow()
    follow()
    await until(() => seen.every(({ length }) => length === 1))
    await appendNumbers(all.stream, 1, 2)
    await until(() => seen.every(({ length }) => length === 2))
    const refusal = new NotAllowedError('me', 'read', all.stream.id)
    all.cluster.nodes.forEach(node => {
      node.readAs = () => {
        throw refusal
      }
    })
    await all.stream.append('not for them')

    expect((await Promise.all(ends)).map(err => err?.message)).to.deep.equal(Array(2).fill(refusal.message))
  })

  it('miss nothing that arrives while they join the others', async () => {
    const turn = async (): Promise<void> => {
      await new Promise(resolve => {
        setImmediate(resolve)
      })
    }
    readsAs(async function* (events) {
      try {
        yield* events
      } finally {
        await turn() // a read takes its time to end
      }
    })
    follow()
    follow()
    for (let number = 0; number < 30; number++) {
      follow(number)
      all.log.put([Buffer.from(`block ${number}`)])
      await turn()
    }
    await until(() => seen.every(data => data.at(-1) === 'block 29'))

    expect(seen.slice(2)).to.deep.equal(Array.from({ length: 30 }, (_, from) => numbers(from, 30)))
  })

  it('continue when one of them has trusted a made-up block, which alone gets the error', async () => {
    await all.client.close()
    all = await setup({ deadlineMs: 5_000, trust: 'node' })
    await appendNumbers(all.stream, 0, 1)
    readsAs(async function* (events, { from }) {
      for await (const event of events) {
        const isMadeUp = event.type === 'frames' && from.type === 'height' && from.height === 1 &&
          parseFrame(event.bytes).height === 1
        if (event.type === 'frames' && !isMadeUp) {
          await new Promise(resolve => setTimeout(resolve, 5)) // the liar is the first
        }
        yield isMadeUp ? { ...event, bytes: madeUp(parseFrame(event.bytes)), commitEnd: 2 } : event
      }
    })
    const misled = follow(1)
    follow(0)
    follow(0)
    await until(() => seen[1]!.length === 1 && seen[2]!.length === 1)
    all.log.put(numbers(1, 4).map(data => Buffer.from(data)))
    await until(() => seen[1]!.length === 4 && seen[2]!.length === 4)
    await appendNumbers(all.stream, 4, 5)
    await until(() => seen[1]!.length === 5 && seen[2]!.length === 5)

    expect(await ends[misled]).to.be.instanceOf(BrokenChainError)
    expect(seen).to.deep.equal([['made up'], numbers(0, 5), numbers(0, 5)])
  })

  it('end with a stream that is locked, whichever node answers then', async () => {
    follow()
    follow()
    await appendNumbers(all.stream, 0, 1)
    await until(() => seen.every(({ length }) => length === 1))
    readsAs(() => {
      throw new Error('connection refused')
    })
    all.log.seal()

    expect(await Promise.all(ends)).to.deep.equal([undefined, undefined])
  })

  it('get no error for a trim that removed none of their blocks', async () => {
    const isLet = Promise.withResolvers<void>()
    const { stream, log } = all
    follow(0, async () => {
      await isLet.promise
    })
    follow(0, async () => {
      await isLet.promise
    })
    await appendNumbers(stream, 0, 1)
    await until(() => seen.every(({ length }) => length === 1))
    await stream.trim({ before: 'end' })
    await appendNumbers(stream, 1, 2)
    readsAs((events, { segment }) => {
      if (segment === stream.id) {
        throw new TrimmedError(stream.id, log.tail.descriptor.baseHeight, log.tail.id)
      }
      return events
    })
    isLet.resolve()
    await until(() => seen.every(({ length }) => length === 2))

    expect(seen).to.deep.equal([numbers(0, 2), numbers(0, 2)])
  })

  it("don't wait for one that is far behind", async () => {
    const isLet = Promise.withResolvers<void>()
    readsAs(async function* (events) {
      for await (const event of events) {
        await new Promise(resolve => setTimeout(resolve, 1))
        yield event
      }
    })
    const late = follow(0, async data => {
      data === 'block 0' && await isLet.promise
    })
    await appendNumbers(all.stream, 0, 1)
    await until(() => seen[late]!.length === 1)
    for (let number = 1; number < 1_000; number++) {
      all.log.put([Buffer.from(`block ${number}`)])
    }
    const before = reads()
    const quick = follow(1_000)
    while (reads() === before) {
      await new Promise(resolve => {
        setImmediate(resolve)
      })
    }
    isLet.resolve()
    await until(() => seen[late]!.length > 10)
    await appendNumbers(all.stream, 1_000, 1_001)
    await until(() => seen[quick]!.length === 1)
    await appendNumbers(all.stream, 1_001, 1_002)
    await until(() => seen[quick]!.length === 2)

    expect(seen[late]!.length).to.be.below(900)
  })

  /** Records what nodes send to readers from now on. */
  function readsAs (
    change: (
      events: AsyncGenerator<ReadEvent, void, undefined>,
      request: ReadRequest
    ) => AsyncGenerator<ReadEvent, void, undefined>
  ): void {
    for (const node of all.cluster.nodes) {
      const read = node.read.bind(node)
      node.read = (request, signal) => change(read(request, signal), request)
    }
  }
})

function madeUp ({ height, timestamp, prevHash }: Frame): Uint8Array {
  const builder = new FrameBuilder({ kind: BlockKind.data })
  builder.add(Buffer.from('made up'))
  const frame = builder.finish()
  fillFrame(frame, { height, timestamp, prevHash: Buffer.from(prevHash) })

  return frame.bytes
}
