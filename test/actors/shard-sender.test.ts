import { expect } from 'chai'
import { ShardSender } from '../../src/actors/shard/shard-sender.js'
import { CorruptSegmentError } from '../../src/base/errors.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { signer } from '../chain/examples.js'
import { append, segmentHeader } from '../storage/frames.js'
import { until } from '../protocols/world.js'
import { noPeers } from './fixtures.js'
import type { OutboundAppend } from '../../src/replication/types.js'

const header = segmentHeader()
const descriptor = { ...header.descriptor, shards: [0, 1].map(index => signer(index)) }

describe('an Append with blocks that are no longer in memory', () => {
  let storage: MemoryStorage
  let sender: ShardSender
  let epoch: number
  let sent: number[]
  let errors: Error[]
  /** of the disk */
  let read: () => Promise<void>

  const message = (from: number, to: number): OutboundAppend => ({
    type: 'append',
    epoch: 1,
    start: 0,
    prev: from,
    prevHash: Buffer.alloc(32),
    commitEnd: 0,
    round: 1,
    range: { from, to }
  })

  beforeEach(async () => {
    storage = await MemoryStorage.make()
    const store = await storage.create(header)
    append(store, 'a')
    append(store, 'b')
    await store.sync()
    append(store, 'not written yet')
    storage.memory.isInMemory = () => false
    read = async () => {}
    const open = storage.memory.open.bind(storage.memory)
    storage.memory.open = async (path, mode) => {
      const file = await open(path, mode)
      return Object.assign(file, {
        read: async (target: Uint8Array) => {
          await read()
          return target.length
        }
      })
    }
    epoch = 1
    sent = []
    errors = []
    sender = new ShardSender({
      ...header,
      descriptor,
      self: 0,
      store,
      packs: { codec: undefined, toSend: pieces => pieces },
      peers: {
        ...noPeers,
        send: (_peer, _segment, message) => {
          sent.push(message.type === 'append' ? message.frames.length : -1)
          return true
        }
      },
      signer: { peerId: signer(0).peerId, sign: async () => Buffer.alloc(64) },
      isMasterIn: asked => asked === epoch,
      onError: err => {
        errors.push(err)
      }
    })
  })
  afterEach(async () => {
    await storage.close()
  })

  it('waits until they are read from disk, and delays later messages', async () => {
    sender.send({ to: 1, message: message(2, 3) })
    expect(sent).to.deep.equal([1])

    sender.send({ to: 1, message: message(0, 2) })
    sender.send({ to: 1, message: message(2, 2) })
    expect(sent).to.deep.equal([1])
    await until(() => sent.length === 3)
    expect(sent).to.deep.equal([1, 1, 0])
  })

  it('is not sent once another shard may be master', async () => {
    const reading = Promise.withResolvers<void>()
    read = async () => {
      await reading.promise
    }
    sender.send({ to: 1, message: message(0, 2) })
    epoch = 2
    reading.resolve()
    await new Promise(resolve => {
      setTimeout(resolve, 10)
    })
    expect([sent, errors]).to.deep.equal([[], []])
  })

  it('is not sent if the disk can not read them, which ends the shard and not the process', async () => {
    read = async () => {
      throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO', syscall: 'read' })
    }
    sender.send({ to: 1, message: message(0, 2) })
    await until(() => errors.length === 1)
    expect(errors[0]).to.be.instanceOf(CorruptSegmentError)
    expect(sent).to.deep.equal([])
  })
})
