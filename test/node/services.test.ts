import { Events } from '../../src/base/events.js'
import { expect } from 'chai'
import { memoryLog, noPeers } from '../actors/fixtures.js'
import {
  BusyError,
  ClosedError,
  CorruptSegmentError,
  InvalidArgumentError,
  InvalidFrameError,
  MalformedRecordError,
  NotMasterError,
  SequenceGapError,
  StreamNotFoundError,
  StreamUnavailableError,
  TailMismatchError,
  TooLargeError,
  UnknownSegmentError
} from '../../src/base/errors.js'
import { NodeAdminService } from '../../src/node/services/admin-service.js'
import { NodeAppendService } from '../../src/node/services/append-service.js'
import { NodeGroupService } from '../../src/features/groups/node/group-service.js'
import { NodeReadService } from '../../src/node/services/read-service.js'
import { encodeRecord, FRAME_BYTES_MAX, parseFrame } from '../../src/chain/index.js'
import { encodeGroupBlock } from '../../src/features/groups/rules/codec.js'
import { settings, unplacedFrame, withErased } from '../chain/examples.js'
import { frameAfter, segmentHeader, tipBefore } from '../storage/frames.js'
import { systemClock } from '../../src/base/clock.js'
import { accessTo, openAccess, rulesOf } from '../access/open-access.js'
import { holdersOf } from '../../src/placement/holders.js'
import type { NamedStream } from '../../src/cluster/catalog.js'
import type { NodeAdminServiceOptions } from '../../src/node/services/admin-service.js'
import type { Client } from '../../src/api/surface.js'
import type { SubscriberMessage } from '../../src/features/groups/protocol/service.js'
import type { ShardPeers } from '../../src/actors/ports.js'
import type { Certificate } from '../../src/chain/index.js'
import type { CopyEvent } from '../../src/protocols/copy/service.js'
import { partsOf } from './parts.js'
import type { ShardManager } from '../../src/actors/lifecycle/shard-manager.js'
import { NO_METER } from '../../src/base/meter.js'

const HEADER = segmentHeader()
const { stream, segment } = HEADER
/** the core's result for a frame of one block that was appended before */
const REPEATED = { height: 4, exact: true, first: 1, until: 1 }
const DAMAGE = new CorruptSegmentError('the file', "can't be read: EIO", 0)

/** A node whose disk can't read the one segment it has. */
function damaged (complaints: string[]): object {
  const refuse = async (): Promise<void> => {
    throw DAMAGE
  }
  const store = {
    header: HEADER,
    end: 9,
    load: refuse,
    loadBlock: refuse,
    read: () => {
      throw new Error('a map was touched before it was read')
    },
    heightOf: () => {
      throw new Error('so it was')
    }
  }

  return {
    tail: () => ({
      descriptor: { shards: [], settings: { ...settings, writers: ['*'] } },
      append: async () => ({ segment, repeated: REPEATED })
    }),
    sealHistory: { find: async () => ({ stream, segment }) },
    segments: {
      of: () => [{ segment }],
      newest: () => undefined,
      firstKept: () => undefined
    },
    readable: async () => ({ store, commitEnd: 9, endKnown: true, sealed: true, onChange: () => () => {} }),
    scrubber: {
      reportDamage: (of: string) => {
        complaints.push(of)
      }
    }
  }
}

const failure = async (work: Promise<unknown>): Promise<unknown> =>
  await work.then(() => undefined, (err: unknown) => err)

function appendServiceOf (shards: object, access = openAccess()): NodeAppendService {
  return new NodeAppendService({
    members: new Set(),
    ...partsOf(shards),
    access,
    self: 'this node',
    peers: noPeers,
    clock: systemClock,
    addressesOf: () => [],
    evictedProducers: { recall: () => ({}) },
    clockCheck: { compareIfUnknown: () => undefined, compareOnce: () => undefined },
    findMaster: async () => undefined
  })
}

describe('a node without a shard of the segment that contains a repeated append', () => {
  it('asks the current holders for the block, one after the other', async () => {
    const frame = unplacedFrame([Buffer.from('once')])
    const placed = frameAfter({ ...tipBefore(HEADER), end: 4 }, ['once'])
    const certificate = { segment } as unknown as Certificate
    const asked: string[] = []
    const members = ['away', 'there'].map(peerId => ({ peerId, incarnation: peerId, zone: '' }))
    const peers: Pick<ShardPeers, 'copy' | 'cells' | 'isUp'> = {
      cells: () => members,
      isUp: peer => peer !== 'gone',
      async *copy (peer, of, from) {
        asked.push(`${peer} ${of} ${from}`)
        if (peer === 'away') {
          throw new ClosedError('away')
        }
        yield { type: 'segment', certificate } as unknown as CopyEvent
        yield { type: 'frames', bytes: placed.bytes }
      }
    }
    // a shard of it has left the cluster, another one doesn't answer, and the node that took over is asked last
    const listed = {
      stream,
      segment,
      baseHeight: 1,
      replication: 1,
      shards: [{ peerId: 'gone', incarnation: 'gone', zone: '' }, members[0]!]
    }
    const shards = {
      tail: () => ({
        descriptor: { shards: [], settings: { ...settings, writers: ['*'] } },
        append: async () => ({ segment: 'the next one', repeated: REPEATED })
      }),
      sealHistory: { find: async () => listed },
      segments: { get: () => listed, firstKept: () => undefined, holdersOf },
      readable: async () => {
        throw new UnknownSegmentError(segment)
      }
    }
    const service = new NodeAppendService({
      members: new Set(),
      ...partsOf(shards),
      access: openAccess(),
      self: 'this node',
      peers,
      clock: systemClock,
      addressesOf: () => [],
      evictedProducers: { recall: () => ({}) },
      clockCheck: { compareIfUnknown: () => undefined, compareOnce: () => undefined },
      findMaster: async () => undefined
    })
    const ack = await service.append({
      stream,
      frame,
      ack: 'quorum',
      follows: 0,
      producerName: '',
      ackTimeoutMs: 1000
    }, 'a client')

    expect(asked).to.deep.equal([`away ${segment} 4`, `there ${segment} 4`])
    expect(ack).to.include({ segment, height: 4, timestamp: placed.timestamp })
    expect(Buffer.from(ack.lastHash).equals(placed.lastHash)).to.equal(true)
  })
})

describe('a node that lists permissions', () => {
  it('serves other requests while it determines what the caller may see', async () => {
    const peer = (number: number): string => `peer ${number}`
    const lists = Array.from(
      { length: 1_000 },
      (_, number) =>
        [`stream ${number}`, { name: `s${number}`, writers: [], readers: [], admins: [peer(number % 2)] }] as const
    )
    const rules = rulesOf([], Object.fromEntries(lists))
    const service = new NodeAdminService(
      { access: accessTo(rules), catalog: { rules }, clock: systemClock } as unknown as NodeAdminServiceOptions
    )
    let turns = 0
    let isAnswered = false
    const count = (): void => {
      if (!isAnswered) {
        turns++
        setImmediate(count)
      }
    }
    setImmediate(count)

    const told = await service.askAccess({}, peer(1))
    isAnswered = true
    expect(told).to.have.length(500)
    expect(turns).to.be.at.least(10)
  })
})

describe('the master of a stream of records', () => {
  it('rejects a frame with invalid records, and names the first invalid block and its position', async () => {
    let appended = 0
    const shards = {
      tail: () => ({
        descriptor: { shards: [], settings: { ...settings, content: 'records', writers: ['*'] } },
        append: async () => ({ segment, repeated: 4, count: ++appended })
      })
    }
    const service = appendServiceOf(shards)
    const frame = unplacedFrame([encodeRecord({ headers: [], value: Buffer.from('one') }), Buffer.from('two')])
    const err = await failure(
      service.append({ stream, frame, ack: 'quorum', follows: 0, producerName: '', ackTimeoutMs: 1000 }, 'a client')
    )

    expect(err).to.be.instanceOf(MalformedRecordError).with.property(
      'message',
      'Malformed record: record 1 of the batch: attributes 0x74 that are not known'
    )
    expect(appended).to.equal(0)
  })
})

describe('the quota of a client that appends', () => {
  it('is not used up by rejected frames', async () => {
    const rules = rulesOf([['a client', 'append', '*']], {
      [stream]: { name: 'orders', writers: [], readers: [], admins: [] }
    })
    for (const [key, rule] of [...rules.rules]) {
      rules.rules.set(key, { ...rule, quota: { bytesPerSecond: 1 } })
    }
    const access = accessTo(rules)
    access.changed()
    const refusals = [new NotMasterError(stream), new SequenceGapError(1, 2), new TailMismatchError('one', 'other')]
    const left = refusals.values()
    const shards = {
      tail: () => ({
        descriptor: { shards: [], settings },
        append: async () => {
          throw left.next().value as Error
        }
      })
    }
    const service = appendServiceOf(shards, access)
    const told: unknown[] = []
    while (told.length < refusals.length) {
      told.push(
        await failure(
          service.append({
            stream,
            frame: unplacedFrame([Buffer.from('x')]),
            ack: 'quorum',
            follows: 0,
            producerName: '',
            ackTimeoutMs: 1000
          }, 'a client')
        )
      )
    }
    access.stop()

    expect(told).to.deep.equal(refusals)
  })
})

describe('a node whose segment is damaged', () => {
  it('makes the producer of a repeated append retry elsewhere, where its blocks can be found', async () => {
    const service = appendServiceOf(damaged([]))
    const frame = unplacedFrame([Buffer.from('once')])
    const err = await failure(
      service.append({ stream, frame, ack: 'quorum', follows: 0, producerName: '', ackTimeoutMs: 1000 }, 'a client')
    )

    expect(err).to.be.instanceOf(StreamUnavailableError).with.property('retryable', true)
    expect(err).to.have.property('cause', DAMAGE)
    expect((err as StreamUnavailableError).tried).to.deep.equal(['this node'])
  })

  it('verifies it when a reader finds that the disk can not read it', async () => {
    const complaints: string[] = []
    const service = new NodeReadService({
      ...partsOf(damaged(complaints)),
      access: openAccess(),
      addressesOf: () => [],
      clock: systemClock
    })
    for (const from of [{ type: 'height', height: 2 }, { type: 'block', hash: new Uint8Array(32) }] as const) {
      const read = (async () => {
        for await (const event of service.read(
          { stream, segment, from, limit: 0, waitMs: 0, fresh: false },
          'a client',
          new AbortController().signal
        )) {
          expect(event.type).to.equal('segment')
        }
      })()
      expect(await failure(read)).to.equal(DAMAGE)
    }

    expect(complaints).to.deep.equal([segment, segment])
  })
})

describe('the group service', () => {
  const serviceFor = (group: object, role: () => string): NodeGroupService => new NodeGroupService({
    members: new Set<string>(),
    access: openAccess(),
    shards: { tail: () => ({ role: role(), epoch: 1, isServed: true }) } as unknown as ShardManager,
    client: { openPartition: async () => group } as unknown as Client,
    services: {
      read: {
        async *read () {
          await new Promise(() => {})
        }
      }
    },
    events: new Events(),
    meter: NO_METER,
    findMaster: async () => undefined,
    catalog: {
      allStreams: {
        byId: new Map(),
        byName: new Map(),
        purged: new Set(),
        laterPartitions: new Map(),
        purgedPartitions: new Map()
      },
      kafkaGroupConfigs: new Map(),
      whyGone: () => undefined,
      firstErasedIn: () => undefined,
      byName: () => ({ stream }) as NamedStream,
      byStream: () => undefined,
      partitionCount: () => 1,
      awaitsRestore: () => false,
      partitionsOf: () => []
    },
    catalogStream: { catchUp: async () => {} },
    creator: { createGroupStreams: async () => {} },
    self: 'this node',
    clock: systemClock,
    logger: memoryLog
  })

  it('rejects a group whose members would lose their blocks immediately', async () => {
    const service = serviceFor({ id: stream, name: 'orders', tail: async () => ({ end: 0 }) }, () => 'master')
    const err = await failure(
      service.createGroup({ source: stream, name: 'hasty', sessionTimeoutMs: 0, maxDeliveries: 0 }, 'a client')
    )
    expect(err).to.be.instanceOf(InvalidArgumentError).with.property('message').that.contains('got 0')
  })

  it('rejects a stream that was not created as a group', async () => {
    const service = serviceFor({
      name: 'mine',
      tail: async () => {
        throw new Error('it must not be read')
      }
    }, () => 'master')
    expect(await failure(service.groupInfo(stream, 'a client'))).to.be.instanceOf(StreamNotFoundError)
  })

  it('redirects idle members as soon as one sends a heartbeat after the node has ceased to be master', async () => {
    const settings = { source: stream, order: 'any', sessionTimeoutMs: 30_000, maxDeliveries: 0, fenceBase: 0 } as const
    const block = {
      height: 0,
      token: 'the first',
      data: encodeGroupBlock({
        commands: [{ type: 'created', settings, start: { height: 0, hash: '' } }],
        snapshotAt: 0
      })
    }
    const group = {
      name: 'orders/groups/billing',
      recoveries: async () => [],
      tail: async () => block,
      fetch: async () => block,
      async *stream () {
        yield block
      }
    }
    let role = 'master'
    const service = serviceFor(group, () => role)
    let say: (said: SubscriberMessage) => void = () => {}
    const events = service.subscribe(
      { stream, session: '11'.repeat(16), blocks: 1 },
      'a member',
      new AbortController().signal,
      listen => {
        say = listen
      }
    )
    expect((await events.next()).value).to.deep.equal({ type: 'whole', pause: undefined })

    // it alone speaks for itself
    await service.settleLeases({ stream, session: '11'.repeat(16), credit: 1, leases: [], leaves: true }, 'another')
    expect(await failure(service.groupCredit({ stream, session: '11'.repeat(16), blocks: 0 }, 'another'))).to.be
      .instanceOf(BusyError)
    expect((await service.groupMembers(stream, 'a member')).map(({ peer, credit }) => [peer, credit])).to.deep.equal([[
      'a member',
      1
    ]])

    const next = failure(events.next())
    role = 'follower'
    say({ id: 1, credit: 1, leases: [] })
    expect(await next).to.be.instanceOf(NotMasterError)
  })
})

describe('an append with erased data', () => {
  it('is rejected', async () => {
    const service = appendServiceOf(damaged([]))
    const frame = withErased(unplacedFrame([Buffer.from('gone'), Buffer.from('there')]), 0)
    const request = {
      stream,
      frame: parseFrame(frame.bytes),
      ack: 'quorum',
      follows: 0,
      producerName: '',
      ackTimeoutMs: 1
    } as const

    expect(await failure(service.append(request, 'p'))).to.be.instanceOf(InvalidFrameError)
  })
})

describe('an append with a pack that is too large for its stream', () => {
  const MIB = 1024 * 1024

  for (const [recordBytesMax, limit] of [[undefined, FRAME_BYTES_MAX], [2 * MIB, 2 * MIB]]) {
    it(`is rejected with the limit of ${limit} bytes, before it is unpacked`, async () => {
      const descriptor = { shards: [], settings: { ...settings, writers: ['*'], recordBytesMax } }
      const service = appendServiceOf({ tail: () => ({ descriptor }) })
      const request = {
        stream,
        unpackedBytes: 3 * MIB,
        get frame (): never {
          throw new Error('the pack was unpacked')
        },
        ack: 'quorum',
        follows: 0,
        producerName: '',
        ackTimeoutMs: 1
      } as const

      expect(await failure(service.append(request, 'p'))).to.be.instanceOf(TooLargeError).and.include({ limit })
    })
  }
})
