import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { StreamRemovedError, StreamUnavailableError, UnknownSegmentError } from '../../src/base/errors.js'
import { recoverStream } from '../../src/client/admin/recover.js'
import { rejection } from './support.js'
import type { RecoverContext } from '../../src/client/admin/recover.js'
import type { Stream } from '../../src/client/stream.js'
import type { NodeStatus } from '../../src/protocols/admin/service.js'

describe('a recovery that was interrupted', () => {
  const changes: unknown[] = []
  const begun = {
    ancestor: 'old',
    settings: { writers: ['me'] },
    alter: async (change: unknown) => {
      changes.push(change)
    }
  } as unknown as Stream
  const context = (answering: readonly string[], shards: readonly unknown[] = []): RecoverContext => ({
    peerId: 'me',
    clock: systemClock,
    open: async name => {
      if (name === 'old') {
        throw new StreamUnavailableError('old')
      }
      return begun
    },
    create: async () => {
      throw new Error('it exists')
    },
    isAtNone: async () => false,
    status: async () => ['first', 'second'].map(peerId => ({
      peerId,
      status: answering.includes(peerId)
        ? {
          nodes: ['first', 'second'].filter(other => other !== peerId).map(peerId => ({ peerId })),
          shards
        } as unknown as NodeStatus
        : undefined
    }))
  })

  it('does not end while a reachable node has a shard of the old stream that it could not read', async () => {
    expect(
      await rejection(recoverStream('orders', true, context(['first', 'second'], [{ stream: 'old', state: 'sealed' }])))
    ).to.be.instanceOf(StreamUnavailableError)
    expect(changes).to.deep.equal([])
  })

  it('ends though no node has anything of the old stream, once all nodes confirm that', async () => {
    expect(await rejection(recoverStream('orders', true, context(['first'])))).to.be.instanceOf(StreamUnavailableError)
    expect(changes).to.deep.equal([])

    expect(await recoverStream('orders', true, context(['first', 'second']))).to.deep.equal({
      stream: begun,
      ancestor: 'old',
      blocks: 0,
      end: 0,
      missing: [],
      unconfirmed: { from: 0, to: 0 }
    })
    expect(changes).to.deep.equal([{ writers: [] }])
  })

  it('is not assumed for a recovered stream whose only writer recovers it: that one is examined again', async () => {
    const settings = { writers: ['me'] }
    const lost = {
      id: 'old',
      name: 'orders',
      settings,
      tail: async () => {
        throw new StreamUnavailableError('old')
      },
      info: async () => ({ settings, segments: [] })
    }
    const made = {
      settings,
      writer: () => ({ close: async () => {} }),
      alter: async (change: unknown) => {
        changes.push(change)
      }
    }
    changes.length = 0
    await recoverStream('orders', true, {
      ...context(['first', 'second']),
      open: async () => lost as unknown as Stream,
      create: async () => made as unknown as Stream
    })
    expect(changes).to.deep.equal([{ writers: [] }])
  })

  it('ends though the old stream was removed meanwhile', async () => {
    changes.length = 0
    const open = async (name: string): Promise<Stream> => {
      if (name === 'old') {
        throw new StreamRemovedError('old', 0)
      }
      return begun
    }
    expect(await recoverStream('orders', true, { ...context(['first', 'second']), open })).to.include({ blocks: 0 })
    expect(changes).to.deep.equal([{ writers: [] }])
  })

  it('does not end while the old stream can be restored, though nodes do not report a removed one', async () => {
    changes.length = 0
    const open = async (name: string): Promise<Stream> => {
      if (name === 'old') {
        throw new StreamRemovedError('old', 1)
      }
      return begun
    }
    expect(await rejection(recoverStream('orders', true, { ...context(['first', 'second']), open }))).to.be.instanceOf(
      StreamRemovedError
    )
    expect(changes).to.deep.equal([])
  })

  it('ends where no node has the segment after the last known one', async () => {
    const settings = { writers: ['me'] }
    const lost = {
      id: 'old',
      name: 'orders',
      settings,
      tail: async () => {
        throw new StreamUnavailableError('old')
      },
      info: async () => ({ settings, segments: [{ segment: 'held', baseHeight: 0, shards: [] }] }),
      async *stream () {
        yield { height: 0, data: new Uint8Array(1) }
        throw new StreamUnavailableError('old', [], [], { cause: new UnknownSegmentError('gone') })
      }
    }
    const made = { settings, writer: () => ({ write: () => true, close: async () => {} }), alter: async () => {} }
    const recovery = await recoverStream('orders', true, {
      ...context(['first', 'second']),
      open: async () => lost as unknown as Stream,
      create: async () => made as unknown as Stream,
      isAtNone: async (_nodes, _stream, segment) => segment === 'gone' as string
    })
    expect(recovery).to.deep.include({ blocks: 1, end: 1, missing: [], unconfirmed: { from: 0, to: 1 } })
  })
})
