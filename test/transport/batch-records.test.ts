import { once } from 'node:events'
import { Readable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { batchRecords, RECORD_BYTES } from '../../src/transport/batch-records.js'

describe('batchRecords', () => {
  let socket: Readable
  /** for each delivery, the first byte of each record */
  let received: number[][]

  const arrive = (...marks: number[]): boolean[] => marks.map(mark => socket.push(Buffer.alloc(RECORD_BYTES, mark)))

  beforeEach(async () => {
    received = []
    socket = new Readable({ read: () => {}, highWaterMark: 2 * RECORD_BYTES })
    socket.on('data', (chunk: Buffer) => received.push([chunk[0]!]))
    batchRecords(socket, records => received.push([...records].map(record => record[0]!)))
    await nextTurn()
  })

  it('delivers full records together, immediately before the short one that ends a message', () => {
    arrive(1, 2, 3)
    socket.push(Buffer.of(4))

    expect(received).to.deep.equal([[1, 2, 3], [4]])
  })

  it('delivers a message that ends with a full record at the end of the turn', async () => {
    arrive(1, 2)
    await nextTurn()

    expect(received).to.deep.equal([[1, 2]])
  })

  it('delivers what it holds before the socket ends', async () => {
    arrive(1)
    socket.push(null)
    await once(socket, 'end')

    expect(received).to.deep.equal([[1]])
  })

  it('delivers what it holds before the socket fails', async () => {
    arrive(1)
    await once(socket.destroy(new Error('reset')), 'error')

    expect(received).to.deep.equal([[1]])
  })

  it('keeps the backpressure of a paused socket, and the order after it resumes', async () => {
    arrive(1)
    socket.pause()
    expect(arrive(2, 3)).to.deep.equal([true, false])
    socket.resume()
    arrive(4)
    await nextTurn()

    expect(received).to.deep.equal([[1], [2], [3], [4]])
  })
})
