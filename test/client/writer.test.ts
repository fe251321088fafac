import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import { producerIdOf } from '../../src/chain/index.js'
import {
  AckTimeoutError,
  BrokenChainError,
  BusyError,
  ClosedError,
  DeadlineError,
  MasterReplacedError,
  NotAllowedError,
  NotMasterError,
  OverloadedError,
  ProducerForgottenError,
  SequenceGapError,
  StreamLockedError,
  StreamUnavailableError,
  TooLargeError
} from '../../src/base/errors.js'
import { eventually } from '../cluster/eventually.js'
import { patientClock } from '../patient-clock.js'
import { numbers, rejection, setup, text } from './support.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { AckedBatch } from '../../src/api/surface.js'
import type { FakeNode } from './fake-node.js'
import type { Setup } from './support.js'

describe('a writer', () => {
  let all: Setup

  beforeEach(async () => {
    all = await setup()
  })
  afterEach(async () => all.client.close())

  function write (
    count: number,
    options: Parameters<Setup['stream']['writer']>[0] = {}
  ): ReturnType<Setup['stream']['writer']> {
    const writer = all.stream.writer(onlyGiven({ name: 'w', batchBytes: 400, ...options }))
    for (const block of numbers(0, count)) {
      writer.write(Buffer.from(block))
    }
    return writer
  }

  const written = (): string[] => all.log.data.map(text)

  it('writes blocks in order, with several in a frame and sequences of its own producer id', async () => {
    const writer = write(100)
    await writer.close()

    expect(written()).to.deep.equal(numbers(0, 100))
    expect(all.log.writes).to.be.below(50)
    const frame = all.log.tail.frames[0]
    expect(Buffer.from(frame?.producer ?? [])).to.deep.equal(Buffer.from(producerIdOf(all.client.peerId, 'w')))
    expect(frame?.sequence).to.equal(1)
    expect(all.cluster.node(0).requests[1]?.follows).to.equal(frame?.lastSequence)
  })

  it('sends immediately while nothing is in flight, and then everything that was written meanwhile', async () => {
    const first = Promise.withResolvers<void>()
    const second = Promise.withResolvers<void>()
    const writer = write(1, {
      lingerMs: 3_600_000,
      onAck: ({ count }) => {
        ;(count === 1 ? first : second).resolve()
      }
    })
    setImmediate(() => { // after the first frame's end
      writer.write(Buffer.from('block 1'))
      writer.write(Buffer.from('block 2'))
    })
    await first.promise
    await second.promise

    expect(written()).to.deep.equal(numbers(0, 3))
    expect(all.log.writes).to.equal(2)
    await writer.close()
  })

  it('reports every acknowledged frame, with tokens that read the blocks', async () => {
    const acked: AckedBatch[] = []
    const writer = write(30, {
      onAck: frame => {
        acked.push(frame)
      }
    })
    await writer.flush()

    const tokens = acked.flatMap(frame => Array.from({ length: frame.count }, (_, index) => frame.token(index)))
    expect(tokens).to.have.length(30)
    const block = await all.stream.fetch(tokens[17] as string)
    expect(text(block.data)).to.equal('block 17')
    expect(block.token).to.equal(tokens[17])
    expect(acked[0]?.provisional).to.equal(false)
  })

  it('marks blocks as provisional that only the master has acknowledged', async () => {
    const acked: AckedBatch[] = []
    await write(1, {
      ack: 'master',
      onAck: frame => {
        acked.push(frame)
      }
    }).close()

    expect(acked[0]?.provisional).to.equal(true)
  })

  it('writes blocks once that it sends again because acknowledgements were lost', async () => {
    all.cluster.node(0).lostAcks = 3
    const acked: AckedBatch[] = []
    const writer = write(100, {
      onAck: frame => {
        acked.push(frame)
      }
    })
    await writer.flush()

    expect(written()).to.deep.equal(numbers(0, 100))
    expect(all.cluster.node(0).requests.length).to.be.above(all.log.writes)
    const heights = acked.flatMap(frame => Array.from({ length: frame.count }, (_, index) => frame.height + index))
    expect(heights).to.deep.equal(Array.from({ length: 100 }, (_, index) => index))
  })

  it('follows the redirect of a node that names the master', async () => {
    const writer = write(50)
    await writer.flush()
    all.cluster.elect(all.cluster.node(1))
    const lookups = all.cluster.nodes.map(node => node.lookups)
    for (const block of numbers(50, 100)) {
      writer.write(Buffer.from(block))
    }
    await writer.flush()

    expect(written()).to.deep.equal(numbers(0, 100))
    expect(all.cluster.node(1).requests.length).to.be.above(0)
    expect(all.cluster.nodes.map(node => node.lookups)).to.deep.equal(lookups)
  })

  it('finds the next master when the current one is killed during writes', async () => {
    const writer = write(200)
    all.cluster.node(0).lostAcks = 1
    setImmediate(() => {
      all.cluster.node(0).kill()
      all.cluster.elect(all.cluster.node(2))
    })
    await writer.flush()

    expect(written()).to.deep.equal(numbers(0, 200))
    expect(all.cluster.node(2).requests.length).to.be.above(0)
  })

  it('waits while there is no master', async () => {
    all.cluster.master = undefined
    const writer = write(5)
    setTimeout(() => {
      all.cluster.elect(all.cluster.node(1))
    }, 20)
    await writer.flush()

    expect(written()).to.deep.equal(numbers(0, 5))
  })

  it('moves to another node when one stops answering without closing its connection', async () => {
    const writer = write(5, { answerTimeoutMs: 30 })
    await writer.flush()
    all.cluster.node(0).isStalled = true
    all.cluster.elect(all.cluster.node(1))
    for (const block of numbers(5, 10)) {
      writer.write(Buffer.from(block))
    }
    await writer.flush()

    expect(written()).to.deep.equal(numbers(0, 10))
    expect(all.cluster.node(1).requests.length).to.equal(1)
  })

  it('moves earlier when other nodes know another master', async () => {
    const writer = write(5, { answerTimeoutMs: 60_000 })
    await writer.flush()
    all.cluster.node(0).isStalled = true
    all.cluster.elect(all.cluster.node(1))
    writer.write(Buffer.from('block 5'))
    await writer.flush()

    expect(written()).to.deep.equal(numbers(0, 6))
  })

  it('does not look for another master while a slow one still answers requests for other streams', async () => {
    const other = await all.client.createStream('other', { content: 'bytes' })
    await other.append('before')
    const writer = write(5, { answerTimeoutMs: 60_000 })
    await writer.flush()
    const [master, second, third] = [0, 1, 2].map(index => all.cluster.node(index)) as [FakeNode, FakeNode, FakeNode]
    master.isStalled = true
    writer.write(Buffer.from('block 5'))
    await eventually('the append to wait', () => all.cluster.waiting === 1)
    master.isStalled = false // what waits goes on waiting
    const asked = second.lookups + third.lookups
    for (const startedMs = performance.now(); performance.now() - startedMs < 900;) {
      await other.append('meanwhile')
      await new Promise(resolve => setTimeout(resolve, 20))
    }

    expect(second.lookups + third.lookups).to.equal(asked)
    master.resume()
    await writer.flush()
    expect(written()).to.deep.equal(numbers(0, 6))
  })

  it('collects blocks in one frame while its requests wait at an overloaded master', async () => {
    const counts: number[] = []
    const writer = write(1, { batchBytes: 100_000, lingerMs: 0, onAck: ({ count }) => void counts.push(count) })
    await writer.flush()
    const master = all.cluster.node(0)
    master.isStalled = true
    master.sessions.forEach(session => session.onOverload!(1))
    for (const block of numbers(1, 5)) {
      writer.write(Buffer.from(block))
      await turn()
      await turn()
    }
    master.resume()
    await writer.flush()

    expect(counts).to.deep.equal([1, 1, 3])
  })

  it('names overload at its deadline, and neither sends again nor closes the session of other writers', async () => {
    await write(1, { name: 'other' }).flush()
    const master = all.cluster.node(0)
    const [session] = master.sessions
    master.isStalled = true
    session!.onOverload!(1)
    const error = await rejection(write(1, { deadlineMs: 20, answerTimeoutMs: 100 }).flush())

    expect(error).to.be.instanceOf(DeadlineError).with.property('cause').that.is.instanceOf(OverloadedError)
    expect([all.cluster.waiting, session!.closed]).to.deep.equal([1, false])
    master.resume()
  })

  it('finds the new master after an earlier writer has waited in vain for one that reports overload', async () => {
    await write(1, { name: 'first' }).flush()
    const master = all.cluster.node(0)
    master.isStalled = true
    master.sessions.forEach(session => session.onOverload!(1))
    all.cluster.elect(all.cluster.node(1))
    await rejection(write(1, { name: 'second', deadlineMs: 20, answerTimeoutMs: 100 }).flush())
    await write(1).flush()

    expect([all.cluster.node(1).requests.length, master.sessions.size]).to.deep.equal([1, 1])
    master.resume()
  })

  it('does not ask a silent node again because it is master of a later epoch as well', async () => {
    await all.client.close()
    all = await setup({ requestTimeoutMs: 60_000 })
    const writer = write(5, { answerTimeoutMs: 60_000 })
    await writer.flush()
    all.cluster.elect(all.cluster.node(0))
    all.cluster.node(0).isStalled = true
    writer.write(Buffer.from('block 5'))
    setTimeout(() => {
      all.cluster.elect(all.cluster.node(1))
    }, 700)
    await writer.flush()

    expect(written()).to.deep.equal(numbers(0, 6))
    expect(all.cluster.node(1).requests.length).to.equal(1)
  })

  it('keeps waiting for a silent node when the others only know an earlier master', async () => {
    const writer = write(5, { answerTimeoutMs: 60_000 })
    await writer.flush()
    all.cluster.node(0).isStalled = true
    all.cluster.node(2).lookupAs = answer => ({ ...answer, master: all.cluster.peers[1], epoch: 0 })
    writer.write(Buffer.from('block 5'))
    await new Promise(resolve => setTimeout(resolve, 700))
    expect(all.cluster.node(1).requests.length).to.equal(0)

    all.cluster.elect(all.cluster.node(1))
    await writer.flush()
    expect(written()).to.deep.equal(numbers(0, 6))
  })

  it('moves just as early while it continues to send', async () => {
    const writer = write(5, { answerTimeoutMs: 60_000 })
    await writer.flush()
    all.cluster.node(0).isStalled = true
    all.cluster.elect(all.cluster.node(1))
    let count = 5
    await new Promise<void>(resolve => {
      const timer = setInterval(() => {
        if (all.cluster.node(1).requests.length > 0) {
          clearInterval(timer)
          resolve()
        } else {
          writer.write(Buffer.from(`block ${count++}`))
        }
      }, 20)
    })
    await writer.flush()

    expect(written()).to.deep.equal(numbers(0, count))
  })

  it('sends everything again in order after one frame was temporarily rejected', async () => {
    all.cluster.node(0).appendErrors.push(new BusyError('mailbox is full'))
    await write(100).flush()

    expect(written()).to.deep.equal(numbers(0, 100))
  })

  it('keeps its frames unchanged when a node in the same process writes into the memory that it receives', async () => {
    await all.client.close()
    all = await setup({ local: cluster => cluster.node(0) })
    all.cluster.node(0).lostAcks = 2
    await write(60).flush()

    expect(written()).to.deep.equal(numbers(0, 60))
    expect(all.log.writes).to.equal(all.log.tail.frames.length)
  })

  it('reports when the limit of unacknowledged bytes is reached, and when it accepts more', async () => {
    const writer = all.stream.writer({ inFlightBytes: 1000, batchBytes: 300 })
    let taken = 0
    while (writer.write(Buffer.alloc(34))) {
      taken++
    }
    expect(taken).to.be.within(10, 20)

    await writer.drained()
    expect(writer.pendingBytes).to.be.below(1000)
    await writer.close()
    expect(all.log.data).to.have.length(taken + 1)
  })

  it('fills larger frames while the node accepts no more, and sends the last one when it does', async () => {
    const all = Promise.withResolvers<void>()
    let taken = 0
    const acked: number[] = []
    const writer = write(0, {
      batchBytes: undefined,
      lingerMs: 3_600_000,
      onAck: ({ count, lastSequence }) => {
        acked.push(count)
        if (lastSequence === taken) {
          all.resolve()
        }
      }
    })
    do {
      taken++
    } while (writer.write(Buffer.alloc(16_384)))
    await writer.drained()
    await all.promise

    // frames of 256 KiB until the node's window is full, and then of 1000 KiB
    expect(acked.slice(0, -1)).to.deep.equal([
      ...Array<number>(8).fill(16),
      ...Array<number>(acked.length - 9).fill(63)
    ])
    await writer.close()
  })

  it('rejects blocks when the caller ignores that limit', async () => {
    await all.client.close()
    all = await setup({}, { batchBytesMax: 1024 })
    const writer = all.stream.writer({ inFlightBytes: 1000 })

    expect(() => {
      while (true) {
        writer.write(Buffer.alloc(100))
      }
    }).to.throw(BusyError)
    await writer.close()
  })

  it('is the last stage of a pipe, and slows it down to the pace of the stream', async () => {
    const writer = all.stream.writer({ inFlightBytes: 500, batchBytes: 200 })
    await writer.sink([Buffer.from('block 0'), numbers(1, 400).map(block => Buffer.from(block))])

    expect(written()).to.deep.equal(numbers(0, 400))
  })

  for (const isWritten of [false, true]) {
    it(`completes a pipe if it is closed when the source ends, ${isWritten ? 'when all was' : 'before anything was'} acknowledged`, async () => {
      const over = Promise.withResolvers<void>()
      async function* blocks (): AsyncGenerator<Buffer, void, undefined> {
        yield Buffer.from('block 0')
        await over.promise
      }
      const writer = all.stream.writer()
      const ended = writer.sink(blocks())
      do {
        await new Promise(resolve => setImmediate(resolve))
      } while (isWritten && writer.pendingBytes > 0)
      over.resolve()

      await Promise.all([writer.close(), ended])
      expect(writer.ackedSequence).to.equal(1)
    })
  }

  it('rejects a block that is too large for a frame', async () => {
    await all.client.close()
    all = await setup({}, { batchBytesMax: 1024 })
    const writer = all.stream.writer()

    expect(() => writer.write(Buffer.alloc(1024 - 128 - 27))).to.throw(TooLargeError, '868 bytes')
    writer.write(Buffer.alloc(1024 - 128 - 28))
    await writer.close()
    expect(all.log.data[0]).to.have.length(868)
  })

  it('fails permanently, with all unacknowledged blocks, when it has no permission', async () => {
    const error = new NotAllowedError(all.client.peerId, 'write', all.stream.id)
    all.cluster.node(0).appendErrors.push(error)
    const writer = write(100)

    expect(await rejection(writer.flush())).to.equal(error)
    expect(() => writer.write(Buffer.from('more'))).to.throw(NotAllowedError)
    expect(await rejection(writer.drained())).to.equal(error)
    expect(written()).to.deep.equal([])
  })

  it('fails when the stream is locked', async () => {
    all.log.seal()

    expect(await rejection(write(3).flush())).to.be.instanceOf(StreamLockedError)
  })

  it('ends a pipe when it fails, even while the source has nothing to write', async () => {
    const over = Promise.withResolvers<void>()
    async function* blocks (): AsyncGenerator<Buffer, void, undefined> {
      yield Buffer.from('block 0')
      await over.promise
    }
    all.cluster.node(0).appendErrors.push(new StreamLockedError(all.stream.id))
    const writer = all.stream.writer()
    const ended = rejection(writer.sink(blocks()))
    const notLate = patientClock.after(1000, () => {
      over.resolve()
    })
    let isLate = false
    void over.promise.then(() => {
      isLate = true
    })

    expect(await ended).to.be.instanceOf(StreamLockedError)
    expect(isLate).to.equal(false)
    notLate()
    over.resolve()
  })

  it('fails when the node chains different data', async () => {
    all.cluster.node(0).ackAs = ack => ({ ...ack, lastHash: Buffer.alloc(32, 1) })
    const error = await rejection(write(3).flush())

    expect(error).to.be.instanceOf(BrokenChainError)
    expect(error.message).to.contain(all.cluster.node(0).peerId)
  })

  it('fails with a gap when blocks are lost that only the master had', async () => {
    const writer = write(3, { ack: 'master' })
    await writer.flush()
    all.cluster.node(0).appendErrors.push(new SequenceGapError(1, 4))
    writer.write(Buffer.from('block 3'))

    expect(await rejection(writer.flush())).to.be.instanceOf(SequenceGapError)
  })

  describe('that the master has forgotten, because many other producers have written since', () => {
    const lastSequences = (): number[] => all.log.tail.frames.map(({ lastSequence }) => lastSequence)

    it('continues under its name, with several blocks in a frame and frames in flight', async () => {
      const writer = write(10)
      await writer.flush()
      all.log.forgetProducers()
      numbers(10, 50).forEach(block => {
        writer.write(block)
      })
      await writer.flush()
      all.log.forgetProducers()
      expect(await writer.append('block 50')).to.have.property('height', 50)
      await writer.close()

      expect(written()).to.deep.equal(numbers(0, 51))
      expect(new Set(all.log.tail.frames.map(({ producer }) => Buffer.from(producer).toString('hex'))).size).to.equal(1)
      expect(lastSequences().at(-1)).to.equal(51)
    })

    it('continues after a former master has rejected the block', async () => {
      const writer = write(1, { name: undefined })
      await writer.flush()
      all.log.forgetProducers()
      all.cluster.elect(all.cluster.node(1))
      await writer.append('block 1')
      await writer.close()

      expect(written()).to.deep.equal(numbers(0, 2))
    })

    it('does not write a block again that a replaced master may have written', async () => {
      const writer = write(1)
      await writer.flush()
      all.log.forgetProducers()
      all.cluster.node(0).appendErrors.push(new MasterReplacedError(all.stream.id))
      const err = await rejection(writer.append('block 1'))

      expect(err).to.be.instanceOf(ProducerForgottenError)
      expect(written()).to.deep.equal(numbers(0, 1))
    })

    it('does not write a block again whose acknowledgement was lost', async () => {
      const writer = write(1)
      await writer.flush()
      const master = all.cluster.node(0)
      master.lostAcks = 1
      master.ackAs = ack => {
        master.ackAs = undefined
        all.log.forgetProducers()
        return ack
      }

      expect(await rejection(writer.append('block 1'))).to.be.instanceOf(ProducerForgottenError)
      expect(written()).to.deep.equal(numbers(0, 2))
    })

    it('does not write its very first block again whose acknowledgement was lost', async () => {
      const master = all.cluster.node(0)
      master.lostAcks = 1
      master.ackAs = ack => {
        master.ackAs = undefined
        all.log.forgetProducers()
        return ack
      }

      expect(await rejection(write(0).append('block 0'))).to.be.instanceOf(ProducerForgottenError)
      expect(written()).to.deep.equal(numbers(0, 1))
    })

    it('does not write a block again that an earlier run under its name may have written', async () => {
      const first = write(0)
      for (const block of numbers(0, 3)) {
        await first.append(block)
      }
      const resumed = all.stream.writer({ name: 'w', lastSequence: 1 })
      await resumed.append('block 1')
      all.log.forgetProducers()
      expect(await rejection(resumed.append('block 2'))).to.be.instanceOf(ProducerForgottenError)
      expect(written()).to.deep.equal(numbers(0, 3))

      const next = all.stream.writer({ name: 'next' })
      await next.append('block 3')
      all.log.forgetProducers()
      await next.append('block 4')
      expect(written()).to.deep.equal(numbers(0, 5))
    })
  })

  it('continues when not every shard acknowledged in time, and reports it once', async () => {
    all.cluster.node(0).appendErrors.push(new AckTimeoutError([all.cluster.node(2).peerId]))
    const writer = write(1, { ack: 'all', ackTimeoutMs: 5 })

    expect(await rejection(writer.flush())).to.be.instanceOf(AckTimeoutError)
    await writer.flush()
    expect(writer.failure).to.equal(undefined)
  })

  it('gives up at its deadline, and names the last error', async () => {
    for (let times = 0; times < 1000; times++) {
      all.cluster.node(0).appendErrors.push(new NotMasterError(all.stream.id))
    }
    const error = await rejection(write(1, { deadlineMs: 50 }).flush())

    expect(error).to.be.instanceOf(DeadlineError)
    expect(error.message).to.contain('Not the master')
  })

  it('reports that the stream is unavailable, and which nodes were tried, when nothing could be sent', async () => {
    const [master] = all.cluster.nodes
    all.connector.appendSession = async () => {
      throw new ClosedError('connection refused')
    }
    const error = await rejection(write(1, { deadlineMs: 50 }).flush())

    expect(error).to.be.instanceOf(StreamUnavailableError).with.property('tried').that.deep.equals([master?.peerId])
  })

  it('rejects blocks after it is closed', async () => {
    const writer = write(1)
    await writer.close()

    expect(() => writer.write(Buffer.from('late'))).to.throw(ClosedError)
  })
})
