import { expect } from 'chai'
import { ClosedError } from '../../src/base/errors.js'
import { ManualClock } from '../manual-clock.js'
import { EVERY_CALL } from './every-call.js'
import { collect, numbers, rejection, setup, text } from './support.js'
import type { Setup } from './support.js'

describe('closing a client', () => {
  let all: Setup
  let token: string

  beforeEach(async () => {
    // so that nothing but closing ends what waits
    all = await setup({ requestTimeoutMs: 60_000, deadlineMs: 60_000 })
    token = (await all.stream.append(Buffer.from('block 0'))).token
  })

  const written = (): string[] => all.log.data.map(text)
  const turn = async (): Promise<void> => {
    await new Promise(resolve => setImmediate(resolve))
  }

  function stop (): void {
    for (const node of all.cluster.nodes) {
      node.isStalled = true
    }
  }

  function resume (): void {
    for (const node of all.cluster.nodes) {
      node.resume()
    }
  }

  async function untilWaiting (): Promise<void> {
    while (all.cluster.waiting === 0) {
      await turn()
    }
  }

  it('writes a conditional append that was called just before', async () => {
    const appended = all.stream.append('block 1', { expectTail: token })
    await Promise.all([appended, all.client.close()])

    expect(written()).to.deep.equal(['block 0', 'block 1'])
  })

  for (const { name, call } of EVERY_CALL.filter(({ writes }) => writes !== true)) {
    it(`ends ${name} immediately`, async () => {
      stop()
      const result = rejection(call(all, token))
      await untilWaiting()
      const closing = all.client.close({ timeoutMs: 60_000 }).catch(() => {})

      const err = await result
      expect(err).to.be.instanceOf(ClosedError)
      expect(err.message).to.match(/the (client|writer) is closed/)
      resume()
      await closing
      expect(all.connector.isClosed).to.equal(true)
    })
  }

  for (const { name, call } of EVERY_CALL.filter(({ writes }) => writes === true)) {
    it(`lets ${name} finish within the given time`, async () => {
      stop()
      const result = call(all, token)
      await untilWaiting()
      const closing = all.client.close({ timeoutMs: 60_000 })
      await turn()
      resume()

      await result
      await closing
    })

    it(`ends ${name} at the timeout, and reports that it may have been done`, async () => {
      stop()
      const result = rejection(call(all, token))
      await untilWaiting()
      await all.client.close({ timeoutMs: 1 }).catch((err: unknown) => {
        expect(err).to.be.instanceOf(ClosedError)
      })

      const err = await result
      expect(err).to.be.instanceOf(ClosedError)
      expect(err.message).to.match(/may have been/)
    })
  }

  for (const { name, call } of EVERY_CALL) {
    it(`prevents ${name} from starting afterwards`, async () => {
      await all.client.close()
      const { lookups } = all.cluster.node(0)
      expect(
        await rejection((async () => {
          await call(all, token)
        })())
      ).to.be.instanceOf(ClosedError).with.property('retryable', false)
      expect(all.cluster.node(0).lookups).to.equal(lookups)
    })
  }

  it('ends followers that wait at the tail, after all earlier blocks', async () => {
    const seen: string[] = []
    const following = rejection((async () => {
      for await (const block of all.stream.stream({ follow: true })) {
        seen.push(text(block.data))
      }
    })())
    while (seen.length === 0) {
      await turn()
    }
    await all.client.close()

    expect(await following).to.be.instanceOf(ClosedError)
    expect(seen).to.deep.equal(numbers(0, 1))
  })

  it('ends a follower with a slow consumer, and its read immediately', async () => {
    const blocks = all.stream.stream({ follow: true })
    await blocks.next()
    await all.client.close()

    expect(await rejection(blocks.next())).to.be.instanceOf(ClosedError)
    expect((await blocks.next()).done).to.equal(true)
  })

  it('gives pending writes five seconds by default', async () => {
    const clock = new ManualClock()
    const patient = await setup({ clock, requestTimeoutMs: 60_000, deadlineMs: 60_000 })
    await patient.stream.append(Buffer.from('block 0'))
    patient.cluster.nodes.forEach(node => {
      node.isStalled = true
    })
    const append = rejection(patient.stream.append(Buffer.from('block 1')))
    while (patient.cluster.waiting === 0) {
      await turn()
    }
    let isClosed = false
    const closing = patient.client.close().then(() => {
      isClosed = true
    })
    await clock.advance(4999)
    expect(isClosed).to.equal(false)
    await clock.advance(1)

    expect((await append).message).to.match(/may have been written/)
    await closing
  })

  it('reports that a block was not written if it was never sent', async () => {
    all.cluster.nodes.forEach(node => {
      node.kill()
    })
    const append = rejection(all.stream.append(Buffer.from('block 1')))
    await all.client.close({ timeoutMs: 1 })
    const err = await append

    expect(err).to.be.instanceOf(ClosedError)
    expect(err.message).to.match(/not written/)
    expect(written()).to.deep.equal(numbers(0, 1))
  })

  it("reports how many of a writer's blocks were not acknowledged", async () => {
    const writer = all.stream.writer()
    stop()
    numbers(1, 4).forEach(block => writer.write(Buffer.from(block)))
    const err = await rejection(all.client.close({ timeoutMs: 1 }))

    expect(err).to.be.instanceOf(ClosedError)
    expect(err.message).to.match(/3 records.*may have been written/)
    expect(all.connector.isClosed).to.equal(true)
  })

  it('rejects a pipe that waits for capacity, and gives its blocks the full time', async () => {
    const writer = all.stream.writer({ inFlightBytes: 1 })
    stop()
    const piping = rejection(writer.sink(numbers(1, 3).map(block => Buffer.from(block))))
    await untilWaiting()
    const closing = all.client.close({ timeoutMs: 60_000 })

    expect(await piping).to.be.instanceOf(ClosedError)
    resume()
    await closing
    expect(written()).to.deep.equal(numbers(0, 2))
  })

  it('does not retry a call that changes data', async () => {
    all.cluster.nodes.forEach(node => {
      node.isDown = true
    })
    const create = rejection(all.client.createStream('invoices', { content: 'bytes' }))
    await turn()
    await all.client.close({ timeoutMs: 60_000 })

    expect((await create).message).to.match(/may have been done/)
  })

  it('gives up early when its signal aborts, or when it is called again with a shorter time', async () => {
    stop()
    const append = rejection(all.stream.append(Buffer.from('block 1')))
    await untilWaiting()
    const hurry = new AbortController()
    const closing = all.client.close({ timeoutMs: 60_000, signal: hurry.signal })
    hurry.abort(new Error('enough'))
    await closing
    const err = await append
    expect(err).to.be.instanceOf(ClosedError)
    expect((err.cause as Error).message).to.equal('enough')

    all = await setup({ requestTimeoutMs: 60_000, deadlineMs: 60_000 })
    const writer = all.stream.writer()
    stop()
    writer.write(Buffer.from('block 0'))
    const first = rejection(all.client.close({ timeoutMs: 60_000 }))
    await all.client.close({ timeoutMs: 1 })
    expect(await first).to.be.instanceOf(ClosedError)
    expect(all.connector.isClosed).to.equal(true)
  })

  it('rejects an invalid time', async () => {
    for (const timeoutMs of [-1, NaN, Infinity]) {
      expect((await rejection(all.client.close({ timeoutMs }))).message).to.match(/^close: timeoutMs is/)
    }
    await all.client.close()
  })

  describe('closing a writer or a stream', () => {
    afterEach(async () => {
      await all.client.close({ timeoutMs: 0 }).catch(() => {})
    })

    it('gives up blocks that a writer has not written in the given time', async () => {
      const writer = all.stream.writer()
      stop()
      const append = rejection(writer.append(Buffer.from('block 1')))
      const err = await rejection(writer.close({ timeoutMs: 1 }))

      expect(err).to.be.instanceOf(ClosedError)
      expect(err.message).to.match(/1 record was.*may have been written/)
      expect((await append).message).to.match(/it may have been written/)
      expect(() => writer.write(Buffer.from('block 2'))).to.throw(ClosedError)
    })

    it("waits for the blocks' own deadline by default", async () => {
      const clock = new ManualClock()
      const patient = await setup({
        clock,
        requestTimeoutMs: 200,
        deadlineMs: 60_000,
        backoff: { firstMs: 100, maxMs: 500 }
      })
      const writer = patient.stream.writer({ deadlineMs: 30_000 })
      patient.cluster.nodes.forEach(node => {
        node.isDown = true
      })
      writer.write(Buffer.from('block 0'))
      const closing = writer.close()
      await clock.advance(29_000)
      patient.cluster.nodes.forEach(node => {
        node.isDown = false
      })
      await clock.advance(1000)

      await closing
      expect(patient.log.data.map(text)).to.deep.equal(numbers(0, 1))
      await patient.client.close()
    })

    it('gives up early when a writer is closed again, and reports that to the first call', async () => {
      const writer = all.stream.writer()
      stop()
      writer.write(Buffer.from('block 1'))
      const first = rejection(writer.close())
      await writer.close({ timeoutMs: 1 })

      expect(await first).to.be.instanceOf(ClosedError)
    })

    it("immediately ends calls that wait for a writer's capacity", async () => {
      const writer = all.stream.writer({ inFlightBytes: 1 })
      stop()
      writer.write(Buffer.from('block 1'))
      const room = rejection(writer.drained())
      const closing = writer.close()

      expect(await room).to.be.instanceOf(ClosedError)
      resume()
      await closing
    })

    it('does not give up appends that were called after it', async () => {
      all.cluster.node(0).isStalled = true
      const before = rejection(all.stream.append('before'))
      const closing = all.stream.close({ timeoutMs: 20 })
      const after = all.stream.append('after')
      await closing
      all.cluster.node(0).resume()

      expect(await before).to.be.instanceOf(ClosedError)
      expect((await after).height).to.be.a('number')
    })

    it("gives up all of a stream's appends, also those that wait for their turn", async () => {
      stop()
      const alone = Array.from(
        { length: 3 },
        async () => rejection(all.stream.append(Buffer.from('block 1'), { expectTail: token }))
      )
      await untilWaiting()
      await all.stream.close({ timeoutMs: 1 })

      const messages = (await Promise.all(alone)).map(({ message }) => message)
      expect(messages[0]).to.match(/it may have been written/)
      expect(messages.slice(1).every(message => message.startsWith('not written')), messages.join()).to.equal(true)
      resume()
      expect((await all.stream.append(Buffer.from('block 2'))).height).to.be.at.least(1)
    })
  })

  it('leaves a followed stream together with its reader, even while that waits', async () => {
    const blocks = all.stream.stream({ follow: true })
    await blocks.next()
    const next = blocks.next()
    await turn()
    await blocks.return()

    expect((await next).done).to.equal(true)
    expect(await collect(blocks)).to.have.length(0)
    await all.client.close()
  })
})
