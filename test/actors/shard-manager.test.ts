import { expect } from 'chai'
import type { ShardManager } from '../../src/actors/lifecycle/shard-manager.js'
import { SealReason, decodeGenesis, encodeGenesis, streamIdOf } from '../../src/chain/index.js'
import { systemClock } from '../../src/base/clock.js'
import { ClosedError, CorruptSegmentError, NoSpaceError } from '../../src/base/errors.js'
import { NodeReadService } from '../../src/node/services/read-service.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import {
  firstDescriptor,
  genesis,
  producer,
  settings,
  signer,
  unplacedFrame,
  verifySignature
} from '../chain/examples.js'
import { until } from '../protocols/world.js'
import { memoryLog } from './fixtures.js'
import { TestRuntime } from './test-runtime.js'
import { openAccess } from '../access/open-access.js'
import type { ShardPeers } from '../../src/actors/ports.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import type { SegmentId, StreamId } from '../../src/chain/index.js'
import type { NamedStream } from '../../src/cluster/catalog.js'

const { peerId, privateKey, incarnation, zone } = signer(0)

/** A cluster of one: no other node is asked. */
const ALONE = {
  send: () => false,
  isUp: () => false,
  cells: () => [{ peerId, zone }],
  incarnationOf: () => incarnation
} as unknown as ShardPeers

describe('a shard manager', () => {
  let storage: MemoryStorage
  let runtime: TestRuntime
  let shards: ShardManager
  let stream: StreamId
  let log: ReturnType<typeof memoryLog>

  let genesisBytes: Uint8Array
  let missed: StreamId[]

  const make = (cluster?: StreamId): TestRuntime =>
    new TestRuntime({
      cluster,
      storage,
      signer: { peerId, sign: bytes => privateKey.sign(bytes) },
      verify: verifySignature,
      peers: ALONE,
      clock: systemClock,
      log
    })

  async function start (cluster?: StreamId): Promise<void> {
    runtime = make(cluster)
    runtime.events.on('segment:missed', stream => {
      missed.push(stream)
    })
    shards = runtime.shards
    await runtime.startShards()
  }

  beforeEach(async () => {
    storage = await MemoryStorage.make({ incarnation })
    log = memoryLog()
    missed = []
    await start()

    const descriptor = {
      ...firstDescriptor,
      capacity: 1024 * 1024,
      shards: [{ peerId, incarnation, zone }],
      settings: { ...settings, replication: 1, segmentBytes: 1024 * 1024, batchBytesMax: 100_000 }
    }
    genesisBytes = encodeGenesis({ ...genesis, descriptor })
    stream = streamIdOf(genesisBytes)
    await shards.open({ segment: stream, openProof: { genesisBytes, producersFrames: [] } })
  })

  afterEach(async () => {
    await runtime.stopShards()
    await storage.close()
  })

  it('opens the next segment when there is disk space again, and then releases the sealed one', async () => {
    const create = storage.create.bind(storage)
    let refused = 0
    storage.create = async header => {
      if (++refused <= 2) {
        throw new NoSpaceError(header.descriptor.capacity, 0)
      }
      return await create(header)
    }

    await shards.tail(stream)!.seal(SealReason.moved)
    await until(() => shards.tail(stream)?.descriptor.number === 1)
    await until(() => shards.owner(stream) == null)

    expect(refused).to.equal(3)
    expect(missed).to.deep.equal([stream, stream])
    expect(runtime.sealedSegments.record(stream)?.state).to.equal('sealed')
  })

  it('leaves no reference to its owner in the store of a sealed segment', async () => {
    const owner = shards.tail(stream)!
    await owner.seal(SealReason.moved)
    await owner.done

    expect(owner.store.onDamage).to.equal(undefined)
  })

  it('releases a sealed segment though its disk failed at first', async () => {
    const { store } = shards.tail(stream)!
    const seal = store.seal.bind(store)
    store.seal = async () => {
      store.seal = seal
      throw new NoSpaceError(1, 0)
    }

    await shards.tail(stream)!.seal(SealReason.moved)
    await until(() => runtime.sealedSegments.record(stream)?.state === 'sealed')

    expect(shards.owner(stream)).to.equal(undefined)
    expect(shards.tail(stream)?.descriptor.number).to.equal(1)
  })

  it('never creates a shard again whose file can not be opened, though it is asked to', async () => {
    await runtime.stopShards()
    const promised = { epoch: 9, logEpoch: 1, doubt: 7 }
    await storage.putHardState(stream, promised)
    storage = await storage.reopen()
    const open = storage.open.bind(storage)
    storage.open = async () => {
      throw new NoSpaceError(1, 0)
    }
    await start()

    await shards.open({ segment: stream, openProof: { genesisBytes, producersFrames: [] } })
    expect((await storage.shard(stream))?.hardState).to.deep.equal(promised)
    storage.open = open
    await until(() => (shards.owner(stream)?.epoch ?? 0) >= promised.epoch)
  })

  it('opens the first segment of a new stream as soon as its disk accepts it', async () => {
    const another = encodeGenesis({ ...decodeGenesis(genesisBytes), nonce: 'ab'.repeat(16) })
    const segment = streamIdOf(another)
    const create = storage.create.bind(storage)
    storage.create = async () => {
      storage.create = create
      throw new NoSpaceError(1, 0)
    }
    runtime.events.emit(
      'stream:named',
      { stream: segment, genesis: decodeGenesis(another), genesisBytes: another } as unknown as NamedStream
    )

    await until(() => shards.tail(segment)?.role === 'master')
  })

  it('lists a segment whose shard was saved when its process ended, but not its entry in the list', async () => {
    const another = encodeGenesis({ ...decodeGenesis(genesisBytes), nonce: 'ab'.repeat(16) })
    const segment = streamIdOf(another)
    storage.putSegmentEntries = async () => {
      throw new NoSpaceError(1, 0)
    }
    expect(
      await shards.open({ segment, openProof: { genesisBytes: another, producersFrames: [] } }).then(
        () => undefined,
        (err: unknown) => err
      )
    ).to.be.instanceOf(NoSpaceError)
    await runtime.stopShards()
    storage = await storage.reopen()
    expect((await storage.shard(segment))?.state).to.equal('opened')
    expect(await storage.segmentEntries(segment, 0, 1)).to.deep.equal([])

    await start()
    expect(runtime.segments.get(segment)).to.include({ stream: segment, number: 0 })
    expect(await storage.segmentEntries(segment, 0, 1)).to.have.length(1)
  })

  it('starts once the shard of its first stream is open, then opens the others, and requested ones immediately', async () => {
    const others: StreamId[] = []
    for (let index = 0; index < 40; index++) {
      const another = encodeGenesis({ ...decodeGenesis(genesisBytes), nonce: String(index).padStart(32, '0') })
      others.push(streamIdOf(another))
      await shards.open({
        segment: others[index]!,
        openProof: { genesisBytes: another, producersFrames: [] }
      })
    }
    await runtime.stopShards()
    storage = await storage.reopen()
    const open = storage.open.bind(storage)
    const opened: SegmentId[] = []
    let goOn = (): void => {}
    const pause = new Promise<void>(resolve => {
      goOn = resolve
    })
    storage.open = async segment => {
      opened.push(segment)
      if (segment !== stream && segment !== asked && segment !== read) {
        await pause
      }
      return await open(segment)
    }
    const [read, asked] = (await storage.shards()).map(record => record.stream).filter(other => other !== stream).slice(
      -2
    ) as [StreamId, StreamId]
    await start(stream)

    expect(opened[0]).to.equal(stream)
    expect(shards.owner(stream)).not.to.equal(undefined)
    expect(shards.unopened).to.include(asked).and.to.include(read)
    expect(shards.tail(asked)).to.equal(undefined)
    expect((await shards.readable(read)).store.header.segment).to.equal(read)
    await until(() => shards.tail(asked)?.role === 'master')
    expect(shards.unopened.size).to.be.greaterThan(0)

    goOn()
    await until(() => others.every(other => shards.tail(other)?.role === 'master'))
    expect(shards.unopened.size).to.equal(0)
  })

  it('leaves every shard as clean as possible when it stops, though one of them fails', async () => {
    const { descriptor } = decodeGenesis(genesisBytes)
    const lazy = { ...descriptor, settings: { ...descriptor.settings, durability: 'interval' as const } }
    const [failing, slow] = await Promise.all(['ab', 'cd'].map(async nonce => {
      const bytes = encodeGenesis({ ...genesis, descriptor: lazy, nonce: nonce.repeat(16) })
      const segment = streamIdOf(bytes)
      await shards.open({ segment, openProof: { genesisBytes: bytes, producersFrames: [] } })
      await until(() => shards.tail(segment)?.role === 'master')
      const frame = unplacedFrame([Buffer.from('block')], { producer, sequence: 1 })
      await shards.tail(segment)!.append({
        stream: segment,
        frame,
        ack: 'quorum',
        follows: 0,
        producerName: '',
        ackTimeoutMs: 1000
      })
      return shards.tail(segment)!
    })) as [SegmentOwner, SegmentOwner]
    failing.close = async () => {
      throw new NoSpaceError(1, 0)
    }
    const close = slow.close.bind(slow)
    slow.close = async () => {
      await new Promise(resolve => {
        setTimeout(resolve, 20)
      })
      await close()
    }

    expect(await runtime.stopShards().then(() => undefined, (err: unknown) => err)).to.be.instanceOf(NoSpaceError)
    expect(runtime.sealedSegments.stopped).to.equal(true)
    expect((await storage.shard(slow.segment))!.unsyncedBoot).to.equal(undefined)
    runtime = make()
  })

  it('ends reads that wait at a shard which has stopped', async () => {
    const service = new NodeReadService({
      ...runtime,
      access: openAccess(),
      addressesOf: () => [],
      catchUpGate: { pending: () => undefined, passed: async () => {}, confirmHead: async () => {} },
      catalog: { isNamed: () => true },
      catalogStream: { isRead: false, catchUp: async () => {} }
    })
    const owner = shards.tail(stream)!
    const events = service.read(
      { stream, from: { type: 'start' }, limit: Infinity, waitMs: Infinity, fresh: false },
      'a reader',
      new AbortController().signal
    )[Symbol.asyncIterator]()
    expect((await events.next()).value).to.have.property('type', 'segment')
    expect((await events.next()).value).to.have.property('type', 'tail')
    const next = events.next()
    await owner.stop()

    expect(await next.then(() => undefined, (err: unknown) => err)).to.be.instanceOf(ClosedError)
    expect(() => owner.onChange(() => {})).to.throw(ClosedError)
  })

  it('retires a shard that has failed, and whose file is found damaged when it restarts', async () => {
    expect(shards.takesPart(stream)).to.equal(true)
    storage.open = async segment => {
      throw new CorruptSegmentError(segment, 'no good', 0)
    }
    shards.tail(stream)!.post({ type: 'propose' } as never)
    await until(() => runtime.sealedSegments.record(stream)?.state === 'quarantined')

    expect(shards.tail(stream)).to.equal(undefined)
    expect(shards.takesPart(stream)).to.equal(false)
  })

  it('deletes the shard of a purged stream, though its disk failed at first', async () => {
    storage.fail('ENOSPC: no space left on device', 'everything', 'ENOSPC')
    expect(await shards.purge(stream).then(() => undefined, (err: unknown) => err)).to.be.instanceOf(Error)
    expect([...shards.streams]).to.deep.equal([stream])

    storage.fail(undefined)
    await shards.purge(stream)
    expect([...shards.streams]).to.deep.equal([])
    expect(await storage.shards()).to.deep.equal([])
    expect(storage.memory.paths).to.deep.equal([])
  })

  it('never serves a shard whose file and database both fail, reports it, and saves that once it can', async () => {
    const owner = shards.tail(stream)!
    storage.fail('EIO: i/o error', 'syncs')
    const frame = unplacedFrame([Buffer.from('block')], { producer, sequence: 1 })
    const append = owner.append({ stream, frame, ack: 'quorum', follows: 0, producerName: '', ackTimeoutMs: 1000 })
    expect(await append.then(() => undefined, (err: unknown) => err)).to.be.instanceOf(ClosedError)
    await until(() => log.lines.some(line => line.includes('could not record')))

    expect(shards.owner(stream)).to.equal(undefined)
    expect(await shards.readable(stream).then(() => undefined, (err: unknown) => err)).to.be.instanceOf(
      CorruptSegmentError
    )
    expect(() => owner.store.read(0, 1, 1)).to.throw(ClosedError)

    storage.fail(undefined)
    let state: string | undefined
    await until(() => {
      void storage.shards().then(([record]) => {
        state = record?.state
      })
      return state === 'quarantined'
    })
  })
})
