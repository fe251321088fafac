import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import {
  RecordNotFoundError,
  CorruptSegmentError,
  NotKnownYetError,
  NotMasterError,
  QuotaError,
  UnknownSegmentError
} from '../../src/base/errors.js'
import { fillFrame, FrameBuilder } from '../../src/chain/index.js'
import { NodeReadService } from '../../src/node/services/read-service.js'
import { openAccess } from '../access/open-access.js'
import { ManualClock } from '../manual-clock.js'
import type { Access } from '../../src/access/access.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import type { Certificate } from '../../src/chain/index.js'
import type { ReadEvent, ReadFrom, ReadRequest } from '../../src/protocols/read/service.js'
import { partsOf } from './parts.js'

describe('a read of a segment whose index is damaged', () => {
  it('fails, and starts a check of the file', async () => {
    const complaints: string[] = []
    const descriptor = { number: 0, baseHeight: 0, settings: { readers: [] } }
    const store = {
      header: { stream: 'stream', descriptor, descriptorBytes: new Uint8Array(0) },
      codecIn: () => undefined,
      load: () => undefined,
      read: () => []
    }
    const shards = {
      readable: async () => ({ store, commitEnd: 5, endKnown: true, sealed: true, onChange: () => () => {} }),
      segments: { newest: () => undefined, firstKept: () => undefined },
      scrubber: {
        reportDamage: (segment: string) => {
          complaints.push(segment)
        }
      }
    }
    const service = new NodeReadService({
      ...partsOf(shards),
      access: openAccess(),
      addressesOf: () => [],
      clock: systemClock
    })
    const events: ReadEvent[] = []
    const read = async (): Promise<void> => {
      for await (const event of service.read(
        { stream: 'stream', segment: 'segment', from: { type: 'start' }, limit: 0, waitMs: 0, fresh: false },
        'peer',
        new AbortController().signal
      )) {
        events.push(event)
      }
    }

    expect(await read().catch((err: unknown) => err)).to.be.instanceOf(CorruptSegmentError)
    expect(events.map(({ type }) => type)).to.deep.equal(['segment'])
    expect(complaints).to.deep.equal(['segment'])
  })
})

describe("a read of a stream that a node's catalog lacks", () => {
  it('fails with StreamNotFound only after the node has caught up with the catalog', async () => {
    const errorIf = async (catchUp: () => Promise<void>): Promise<string> => {
      const service = new NodeReadService({
        ...partsOf({ segments: { of: () => [] } }),
        catalog: { isNamed: () => false },
        catalogStream: { isRead: true, catchUp },
        access: openAccess(),
        addressesOf: () => [],
        clock: systemClock
      })
      const request = { stream: 'stream', from: { type: 'end' }, limit: 0, waitMs: 0, fresh: false } as const
      const events = service.read(request, 'peer', new AbortController().signal)[Symbol.asyncIterator]()
      return await events.next().then(() => '', (err: Error) => err.name)
    }

    expect([await errorIf(async () => {}), await errorIf(async () => await Promise.reject(new Error('no majority')))])
      .to.deep.equal(['StreamNotFoundError', 'UnknownSegmentError'])
  })
})

describe('a read under a quota that other clients use up', () => {
  it('gets a retry time before its silence looks like a stall', async () => {
    let nowMs = 0
    const clock = {
      ...systemClock,
      nowMs: () => nowMs,
      delay: async (ms: number) => {
        nowMs += ms
      }
    }
    const over = new QuotaError('bytes a second', 1000, 'peer', '*', 1500)
    const access = {
      checkRead: async () => Infinity,
      demand: () => {},
      unchanged: new AbortController().signal,
      rates: { over: () => nowMs < 60_000 ? over : undefined }
    }
    const descriptor = { number: 0, baseHeight: 0, settings: { readers: [] } }
    const shards = {
      readable: async () => ({
        store: {
          header: { stream: 'stream', descriptor, descriptorBytes: new Uint8Array(0) },
          codecIn: () => undefined,
          load: () => undefined,
          read: () => []
        },
        commitEnd: 5,
        endKnown: true,
        sealed: true,
        onChange: () => () => {}
      }),
      segments: { newest: () => undefined, firstKept: () => undefined },
      scrubber: { reportDamage: () => {} }
    }
    const service = new NodeReadService({
      ...partsOf(shards),
      access: access as unknown as Access,
      addressesOf: () => [],
      clock
    })
    const read = async (): Promise<void> => {
      for await (const { type } of service.read(
        { stream: 'stream', segment: 'segment', from: { type: 'start' }, limit: 0, waitMs: 0, fresh: false },
        'peer',
        new AbortController().signal
      )) {
        expect(type).to.equal('segment')
      }
    }

    expect(await read().catch((err: unknown) => err)).to.equal(over)
    expect(nowMs).to.equal(1500)
  })
})

describe('a read that must be fresh', () => {
  const descriptor = { number: 0, baseHeight: 0, settings: { readers: [] } }
  const store = { header: { stream: 'stream', descriptor, descriptorBytes: new Uint8Array(0) } }

  async function read (owner: Pick<SegmentOwner, 'role' | 'certificate' | 'master'>): Promise<string[]> {
    const shards = {
      owner: () => owner,
      segments: { newest: () => undefined, firstKept: () => undefined },
      readable: async () => ({
        store,
        commitEnd: 0,
        endKnown: true,
        sealed: owner.certificate != null,
        certificate: owner.certificate,
        onChange: () => () => {}
      })
    }
    const service = new NodeReadService({
      ...partsOf(shards),
      access: openAccess(),
      addressesOf: () => [],
      clock: systemClock
    })
    const types: string[] = []
    for await (const { type } of service.read(
      { stream: 'stream', segment: 'segment', from: { type: 'start' }, limit: 0, waitMs: 0, fresh: true },
      'peer',
      new AbortController().signal
    )) {
      types.push(type)
    }
    return types
  }

  it('is served only by the master of an open segment', async () => {
    expect(await read({ role: 'follower', certificate: undefined, master: undefined }).catch((err: unknown) => err)).to
      .be.instanceOf(NotMasterError)
  })

  it('is served from a segment with a certified end without asking its other shards, which may be gone', async () => {
    for (const role of ['master', 'follower'] as const) {
      expect(await read({ role, certificate: {} as unknown as Certificate, master: undefined })).to.deep.equal([
        'segment',
        'end'
      ])
    }
  })
})

describe('a read from a shard that does not know whether more blocks are committed', () => {
  const descriptor = { number: 0, baseHeight: 0, settings: { readers: [] } }
  const hash = Buffer.alloc(32, 7)
  const builder = new FrameBuilder()
  builder.add(Uint8Array.of(1))
  const fifth = builder.finish()
  fillFrame(fifth, { height: 4, timestamp: 4, prevHash: hash })
  /** of the ten blocks of its log it knows five to be decided; that with the hash is the eighth */
  const store = {
    header: { stream: 'stream', segment: 'segment', descriptor, descriptorBytes: new Uint8Array(0) },
    codecIn: () => undefined,
    load: () => undefined,
    loadBlock: () => undefined,
    frameAt: () => undefined,
    heightAt: (time: number) => time > 9 ? undefined : time,
    heightOf: (sought: Uint8Array) => sought === hash ? 7 : undefined
  }
  let state: { commitEnd: number, endKnown: boolean, sealed: boolean }
  let role: string
  let confirmedEnd: number
  let isLocked: boolean
  let untilNextIsOpen: () => Promise<string | undefined>

  beforeEach(() => {
    untilNextIsOpen = async () => undefined
    state = { commitEnd: 5, endKnown: false, sealed: false }
    role = 'follower'
    confirmedEnd = 5
    isLocked = false
  })

  async function read (from: ReadFrom, waitMs = 0, segment = 'segment', of: object = store): Promise<string> {
    const shards = {
      owner: () => ({
        role,
        confirm: async () => {
          state = { ...state, commitEnd: confirmedEnd, endKnown: true }
        }
      }),
      readable: async () => ({
        ...state,
        store: of,
        read: () => [fifth.bytes],
        onChange: (call: () => void) => {
          state = { ...state, endKnown: true }
          call()
          return () => {}
        }
      }),
      untilNextIsOpen,
      segments: { of: () => [{ segment: 'segment' }], newest: () => undefined, firstKept: () => undefined }
    }
    const service = new NodeReadService({
      ...partsOf(shards),
      heads: { isLocked: () => isLocked },
      access: openAccess(),
      addressesOf: () => [],
      clock: systemClock
    })
    const types: string[] = []
    for await (const event of service.read(
      { stream: 'stream', segment: segment === '' ? undefined : segment, from, limit: 0, waitMs, fresh: false },
      'peer',
      new AbortController().signal
    )) {
      types.push(event.type === 'segment' ? `from ${event.height}` : event.type === 'end' ? event.reason : event.type)
    }
    return types.join()
  }

  const failure = async (from: ReadFrom): Promise<unknown> =>
    await read(from).then(() => undefined, (err: unknown) => err)

  it('does not report an end, or a missing hash or time, that the shard does not know', async () => {
    const places: ReadFrom[] = [
      { type: 'end' },
      { type: 'time', time: 6 },
      { type: 'time', time: 20 },
      { type: 'block', hash },
      { type: 'block', hash: Buffer.alloc(32) },
      { type: 'height', height: 5 }
    ]
    for (const from of places) {
      expect(await failure(from), from.type).to.be.instanceOf(NotKnownYetError)
    }
    state = { ...state, endKnown: true }
    expect(await read({ type: 'end' })).to.equal('from 5,timeout')
    expect(await read({ type: 'time', time: 6 })).to.equal('from 4,frames,timeout')
    expect(await failure({ type: 'block', hash })).to.be.instanceOf(NotKnownYetError)
  })

  it('searches for a time only after the index is loaded', async () => {
    state = { ...state, endKnown: true }
    let isLoaded = false
    const lookedWhen: boolean[] = []
    const loading = {
      ...store,
      codecIn: () => undefined,
      load: () =>
        isLoaded ? undefined : Promise.resolve().then(() => {
          isLoaded = true
        }),
      heightAt: () => {
        lookedWhen.push(isLoaded)
      }
    }
    expect(await read({ type: 'time', time: 20 }, 0, 'segment', loading)).to.equal('from 4,frames,timeout')
    expect(lookedWhen).to.deep.equal([true])
  })

  it('reports the tail once the shard knows it', async () => {
    expect(await read({ type: 'height', height: 5 }, 60)).to.equal('from 5,tail,timeout')
  })

  it('knows whether a block exists after the master was confirmed', async () => {
    role = 'master'
    expect(await failure({ type: 'block', hash })).to.be.instanceOf(RecordNotFoundError)
    state = { commitEnd: 5, endKnown: false, sealed: false }
    confirmedEnd = 8
    expect(await failure({ type: 'block', hash: Buffer.alloc(32) })).to.be.instanceOf(RecordNotFoundError)
  })

  it('does not report the end of the stream where its last segment is sealed and has a successor', async () => {
    state = { commitEnd: 5, endKnown: true, sealed: true }
    expect(await read({ type: 'end' }, 0, '').catch((err: unknown) => err)).to.be.instanceOf(NotKnownYetError)
    expect(await read({ type: 'end' })).to.equal('from 5,sealed')
    isLocked = true
    expect(await read({ type: 'end' }, 0, '')).to.equal('from 5,sealed')
  })

  it('waits for the end of the stream while the next segment is being opened, or names its master elsewhere', async () => {
    state = { commitEnd: 5, endKnown: true, sealed: true }
    untilNextIsOpen = async () => {
      state = { commitEnd: 6, endKnown: true, sealed: false }
      return undefined
    }
    expect(await read({ type: 'end' }, 0, '')).to.equal('from 6,timeout')

    state = { commitEnd: 5, endKnown: true, sealed: true }
    untilNextIsOpen = async () => 'other'
    const err = await read({ type: 'end' }, 0, '').catch((err: unknown) => err)
    expect(err).to.be.instanceOf(NotMasterError).that.includes({ master: 'other' })
  })

  it('of a sealed segment knows that a height is in a later one, if there is one', async () => {
    state = { commitEnd: 5, endKnown: true, sealed: true }
    expect(await failure({ type: 'height', height: 6 })).to.be.instanceOf(UnknownSegmentError)
    expect(await failure({ type: 'block', hash: Buffer.alloc(32) })).to.be.instanceOf(RecordNotFoundError)
    isLocked = true
    expect(await failure({ type: 'height', height: 6 })).to.be.instanceOf(RecordNotFoundError)
  })
})

describe('a read that waits for new blocks', () => {
  const descriptor = { number: 0, baseHeight: 0, settings: { readers: [] } }
  /** ranges that were read from the disk */
  let reads: Array<[from: number, to: number]>
  let state: { commitEnd: number, current: boolean }
  let waiting: Set<() => void>
  let clock: ManualClock
  let service: NodeReadService

  beforeEach(() => {
    reads = []
    state = { commitEnd: 3, current: true }
    waiting = new Set()
    clock = new ManualClock()
    const store = {
      header: { stream: 'stream', segment: 'segment', descriptor, descriptorBytes: new Uint8Array(0) },
      codecIn: () => undefined,
      load: () => undefined,
      frameAt: (height: number) => ({ end: height + 1 }),
      read: (from: number, to: number) => {
        reads.push([from, to])
        return Array.from({ length: to - from }, (_, index) => frameAt(from + index))
      }
    }
    const shards = {
      readable: async () => ({
        ...state,
        store,
        endKnown: true,
        sealed: false,
        onChange: (call: () => void) => {
          waiting.add(call)
          return () => {
            waiting.delete(call)
          }
        }
      }),
      segments: { newest: () => undefined, firstKept: () => undefined }
    }
    service = new NodeReadService({ ...partsOf(shards), access: openAccess(), addressesOf: () => [], clock })
  })

  function frameAt (height: number): Uint8Array {
    const builder = new FrameBuilder()
    builder.add(Buffer.from(String(height)))
    const frame = builder.finish()
    fillFrame(frame, { height, timestamp: height + 1, prevHash: Buffer.alloc(32) })
    return frame.bytes
  }

  function follow (request: Partial<ReadRequest> = {}): { seen: string[], stop: () => void } {
    const seen: string[] = []
    const controller = new AbortController()
    const reading = async (): Promise<void> => {
      for await (const event of service.read(
        {
          stream: 'stream',
          segment: 'segment',
          from: { type: 'height', height: 3 },
          limit: 0,
          waitMs: 60_000,
          fresh: false,
          ...request
        },
        'peer',
        controller.signal
      )) {
        seen.push(event.type === 'end' ? event.reason : event.type)
      }
    }
    reading().catch((err: unknown) => {
      seen.push(String(err))
    })

    return {
      seen,
      stop: () => {
        controller.abort()
      }
    }
  }

  it('is notified every five seconds that there are none, and ends after its timeout', async () => {
    const { seen } = follow({ waitMs: 12_000 })
    await clock.advance(0)
    await clock.advance(4_999)
    expect(seen).to.deep.equal(['segment', 'tail'])
    await clock.advance(1)
    expect(seen).to.deep.equal(['segment', 'tail', 'tail'])
    await clock.advance(7_000)
    expect(seen).to.deep.equal(['segment', 'tail', 'tail', 'tail', 'timeout'])
  })

  it('is notified on time, even if it is woken in between', async () => {
    const { seen } = follow()
    await clock.advance(0)
    await clock.advance(4_000)
    waiting.forEach(call => {
      call()
    })
    await clock.advance(999)
    expect(seen).to.deep.equal(['segment', 'tail'])
    await clock.advance(1)
    expect(seen).to.deep.equal(['segment', 'tail', 'tail'])
  })

  it('ends when the node has lost contact with the master, because another node may know more', async () => {
    const { seen } = follow()
    await clock.advance(0)
    state = { ...state, current: false }
    await clock.advance(5_000)
    expect(seen).to.deep.equal(['segment', 'tail', 'timeout'])
  })

  it('shares one read from the disk with all others at the same position', async () => {
    const followers = Array.from({ length: 10 }, () => follow())
    await clock.advance(1)
    state = { ...state, commitEnd: 5 }
    waiting.forEach(call => {
      call()
    })
    await clock.advance(1)

    expect(followers.map(({ seen }) => seen.join())).to.deep.equal(followers.map(() => 'segment,tail,frames,frames'))
    expect(reads).to.deep.equal([[3, 5]])
    followers.forEach(({ stop }) => {
      stop()
    })
  })

  it('returns no more than was requested', async () => {
    follow({ from: { type: 'start' }, limit: 1 })
    follow({ from: { type: 'start' }, until: 2 })
    await clock.advance(1)
    expect(reads).to.deep.equal([[0, 1], [0, 2]])
  })
})
