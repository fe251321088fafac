import { expect } from 'chai'
import { hashToId } from '../../src/chain/index.js'
import { systemClock } from '../../src/base/clock.js'
import { StreamExistenceCache } from '../../src/directory/stream-existence-cache.js'
import { NotMasterError, StreamNotFoundError, StreamUnavailableError } from '../../src/base/errors.js'
import { NodeDirectoryService } from '../../src/node/services/directory-service.js'
import { trimBefore } from '../../src/node/services/stream-changes.js'
import { holdersOf } from '../../src/placement/holders.js'
import { firstDescriptor } from '../chain/examples.js'
import type { NamedStream } from '../../src/cluster/catalog.js'
import type { ShardManager } from '../../src/actors/lifecycle/shard-manager.js'
import type { LookupKey } from '../../src/protocols/directory/service.js'
import type { NodeDirectoryServiceOptions } from '../../src/node/services/directory-service.js'
import type { SegmentList } from '../../src/actors/sealed/segment-list.js'

const ORDERS = {
  genesis: { descriptor: { settings: {} } },
  stream: 'the id of orders',
  name: 'orders'
} as unknown as NamedStream

describe('a node that gets a lookup for a stream without a shard on it', () => {
  let named: NamedStream[]
  let committed: NamedStream[]
  let catchUps: number
  let service: NodeDirectoryService
  let isAtGenesis: boolean

  beforeEach(() => {
    isAtGenesis = true
    named = []
    committed = []
    catchUps = 0
    const catalog: NodeDirectoryServiceOptions['catalog'] = {
      partitionsOf: id => named.filter(({ stream }) => stream === id),
      byNameOrAlias: name => named.find(stream => stream.name === name),
      byStream: id => named.find(({ stream }) => stream === id),
      archivedBelow: () => 0,
      listsOf: () => undefined,
      awaitsRestore: () => false,
      removedAt: () => undefined
    }
    const catchUp = async (): Promise<void> => {
      catchUps++
      named = committed
    }
    service = new NodeDirectoryService({
      cluster: hashToId(new Uint8Array(32)),
      access: { check: async () => {} },
      shards: { owner: () => undefined } as unknown as ShardManager,
      heads: {
        of: stream => ({ stream, segment: stream, descriptor: firstDescriptor, isLocked: false }),
        isLocked: () => false,
        isAtGenesis: () => isAtGenesis
      },
      storage: { storedBytes: () => undefined },
      segments: { has: () => false, get: () => undefined } as unknown as SegmentList,
      sealHistory: { list: async () => [], between: async () => [], archived: async () => undefined },
      catalog,
      members: { has: peer => peer === 'a node', cells: () => [], asOf: 0 },
      clock: systemClock,
      self: '',
      peers: { isUp: () => true },
      addressesOf: () => [],
      catalogStream: { catchUp },
      existence: new StreamExistenceCache({
        clock: systemClock,
        catalog: { isNamed: stream => catalog.byStream(stream) != null },
        catalogStream: { catchUp }
      }),
      directory: {
        local: () => undefined,
        lookup: async () => {
          throw new StreamNotFoundError('unknown')
        }
      }
    })
  })

  const failure = async (key: LookupKey, peer = 'a client'): Promise<unknown> =>
    await service.lookup({ key, limit: 1 }, peer).then(() => undefined, (err: unknown) => err)

  it('answers that the stream is unavailable, not that it is missing, if the catalog has named it and no node has opened it yet', async () => {
    named = committed = [ORDERS]
    for (const key of [{ name: ORDERS.name }, { stream: ORDERS.stream }]) {
      expect(await failure(key)).to.be.instanceOf(StreamUnavailableError).with.property('retryable', true)
    }
    expect(catchUps).to.equal(0)
  })

  it('describes a new partition from its genesis, unless it may have another segment or master', async () => {
    const descriptor = { ...firstDescriptor, settings: { ...firstDescriptor.settings, partitions: 2 } }
    const createdAt = (micros: number): NamedStream =>
      ({ ...ORDERS, genesis: { descriptor, createdAt: micros } }) as unknown as NamedStream

    named = committed = [createdAt(systemClock.nowMicros() + 1_000)]
    expect(await failure({ stream: ORDERS.stream })).to.equal(undefined)
    isAtGenesis = false
    expect(await failure({ stream: ORDERS.stream })).to.be.instanceOf(StreamUnavailableError)
    isAtGenesis = true
    named = committed = [createdAt(systemClock.nowMicros() - 61_000_000)]
    expect(await failure({ stream: ORDERS.stream })).to.be.instanceOf(StreamUnavailableError)
  })

  it('reads the latest catalog entries before it answers that a stream is missing', async () => {
    for (const key of [{ name: ORDERS.name }, { stream: ORDERS.stream }]) {
      named = []
      committed = []
      expect(await failure(key)).to.be.instanceOf(StreamNotFoundError)
      committed = [ORDERS]
      expect(await failure(key)).to.be.instanceOf(StreamUnavailableError)
    }
    expect(catchUps).to.equal(4)
  })

  it('gives the same answer to a node, including its own client, which may know more of the catalog', async () => {
    expect(await failure({ stream: ORDERS.stream }, 'a node')).to.be.instanceOf(StreamNotFoundError)
    committed = [ORDERS]
    expect(await failure({ stream: ORDERS.stream }, 'a node')).to.be.instanceOf(StreamUnavailableError)
    expect(await failure({ stream: ORDERS.stream }, 'a node')).to.be.instanceOf(StreamUnavailableError)
    expect(catchUps).to.equal(2)
  })
})

describe('a node that has copied only the first segment of a stream from removed nodes', () => {
  const shard = (peerId: string): object => ({ peerId, incarnation: '', zone: '' })
  const first = {
    segment: hashToId(new Uint8Array(32)),
    number: 0,
    baseHeight: 0,
    shards: [shard('old')],
    replication: 1
  }

  for (
    const [what, announced] of [
      ['has a later segment', { tail: { number: 1, baseHeight: 9 }, locked: false, peers: [] }],
      ['was locked', { tail: { number: 0, baseHeight: 0 }, locked: true, peers: [] }]
    ] as const
  ) {
    it(`lists that segment as sealed and on members, if the stream ${what}`, async () => {
      const service = new NodeDirectoryService({
        clock: systemClock,
        access: { check: async () => {} },
        shards: { findTrimmed: async () => undefined, owner: () => undefined },
        heads: { isLocked: () => false },
        peers: { isUp: () => false },
        storage: { storedBytes: () => undefined },
        segments: {
          has: () => true,
          of: () => [first],
          page: () => [first],
          holdersOf,
          isArchived: () => false,
          firstKept: () => undefined,
          descriptorBytesOf: async () => undefined
        },
        sealHistory: { between: async () => [] },
        catalog: {
          archivedBelow: () => 0,
          byStream: () => ORDERS,
          listsOf: () => undefined,
          removedAt: (peer: string) => peer === 'old' ? 7 : undefined
        },
        members: { cells: () => [shard('new')] },
        addressesOf: () => [],
        directory: { local: () => announced }
      } as unknown as NodeDirectoryServiceOptions)
      const { segments, peers } = await service.lookup(
        { key: { stream: ORDERS.stream }, fromNumber: 0, limit: 9 },
        'a client'
      )

      expect(segments.map(({ sealed, shards }) => ({ sealed, shards }))).to.deep.equal([{
        sealed: true,
        shards: [shard('new')]
      }])
      expect(peers).to.deep.equal([{ peerId: 'new', addresses: [] }])
    })
  }
})

describe('a master that was replaced without knowing it', () => {
  const replaced = new NotMasterError('orders')
  const store = { header: { stream: 'orders', descriptor: { baseHeight: 0 } }, end: 3 }
  const owner = { role: 'master', store, confirm: async () => await Promise.reject(replaced) }

  it('does not deny a block after its end, to a reader or to a trim', async () => {
    const service = new NodeDirectoryService(
      { clock: systemClock, shards: { readable: async () => ({ store }), owner: () => owner } } as never
    )
    const errors = [
      service.certify({ stream: 'orders', segment: 'open', height: 5 }, 'peer'),
      trimBefore(owner as never, 5, {} as never)
    ].map(async asking => await asking.catch((err: unknown) => err))

    expect(await Promise.all(errors)).to.deep.equal([replaced, replaced])
  })
})
