import { getEventListeners } from 'node:events'
import { expect } from 'chai'
import { ClosedError } from '../../src/base/errors.js'
import { closerOf } from '../../src/cli/process/closing.js'
import { rejection, setup } from '../client/support.js'
import { ManualClock } from '../manual-clock.js'

describe('the end of an append on the command line', () => {
  it('comes five seconds after an interruption, though the cluster is gone, and reports what is not acknowledged', async () => {
    const { client, cluster, stream } = await setup({ requestTimeoutMs: 60_000, deadlineMs: 60_000 })
    const clock = new ManualClock()
    const interrupt = new AbortController()
    const writer = stream.writer()
    const close = closerOf(writer, interrupt.signal, () => 0, clock)
    cluster.nodes.forEach(node => {
      node.kill()
    })
    writer.write(Buffer.from('one'))
    const closing = rejection(close())
    let isClosed = false
    void closing.then(() => {
      isClosed = true
    })
    interrupt.abort()
    await clock.advance(4999)
    expect(isClosed).to.equal(false)
    await clock.advance(1)

    const err = await closing
    expect(err).to.be.instanceOf(ClosedError)
    expect(err.message).to.match(/1 record was.*none was written/)
    expect(getEventListeners(interrupt.signal, 'abort')).to.have.length(0)
    await client.close()
  })

  it('waits as long as a slow cluster acknowledges more', async () => {
    const { client, cluster, stream } = await setup({ requestTimeoutMs: 60_000, deadlineMs: 60_000 })
    const clock = new ManualClock()
    const interrupt = new AbortController()
    const writer = stream.writer()
    let acknowledged = 0
    const close = closerOf(writer, interrupt.signal, () => acknowledged, clock)
    cluster.nodes.forEach(node => {
      node.kill()
    })
    writer.write(Buffer.from('one'))
    const closing = rejection(close())
    let isClosed = false
    void closing.then(() => {
      isClosed = true
    })
    interrupt.abort()
    while (acknowledged < 4) {
      acknowledged++
      await clock.advance(5000)
      expect(isClosed).to.equal(false)
    }
    await clock.advance(10_000)

    expect(await closing).to.be.instanceOf(ClosedError)
    await client.close()
  })

  it('reports appends that timed out while the command waited for something else', async () => {
    const { client, cluster, stream } = await setup({ requestTimeoutMs: 60_000, deadlineMs: 60_000 })
    const clock = new ManualClock()
    const interrupt = new AbortController()
    const writer = stream.writer({ inFlightBytes: 1 })
    const close = closerOf(writer, interrupt.signal, () => 0, clock)
    cluster.nodes.forEach(node => {
      node.kill()
    })
    writer.write(Buffer.from('one'))
    const room = rejection(writer.drained())
    interrupt.abort()
    await clock.advance(5000)

    expect(await room).to.be.instanceOf(ClosedError)
    expect(await rejection(close())).to.be.instanceOf(ClosedError)
    await client.close()
  })

  it('is the end of its writer if the command is not interrupted', async () => {
    const { client, stream } = await setup()
    const interrupt = new AbortController()
    const writer = stream.writer()
    const close = closerOf(writer, interrupt.signal, () => 0)
    writer.write(Buffer.from('one'))
    await close()

    expect(getEventListeners(interrupt.signal, 'abort')).to.have.length(0)
    await client.close()
  })
})
