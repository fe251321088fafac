/** A stream's key indexes stay on its nodes while its records are in the archive. */
import { expect } from 'chai'
import {
  ArchiveDamagedError,
  ArchiveUnavailableError,
  KeyConflictError,
  NodeNeededError,
  QuotaError
} from '../../src/base/errors.js'
import { ShardManager } from '../../src/actors/lifecycle/shard-manager.js'
import { fromText, idToHash } from '../../src/chain/index.js'
import { headerTerm } from '../../src/chain/records/selector.js'
import { indexHashOf, pairOf } from '../../src/storage/segments/key-pairs.js'
import { HASH_BYTES } from '../../src/storage/segments/packed-pairs.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patch } from '../simulation/patch.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'

const SEGMENT_BYTES = 64 * 1024
/** Eight events of this size fill a segment. */
const EVENT_BYTES = 7_000
const INDEXED = { indexedHeaders: ['customer'] }
const CUSTOMERS = 10

describe('an indexed stream in the archive', () => {
  let cluster: VirtualCluster
  let client: Client
  let streams = 0
  const accused: string[] = []

  const numbers = (count: number): number[] => Array.from({ length: count }, (_, number) => number)
  const ofCustomer = (customer: number, events: number): number[] =>
    numbers(events).filter(number => number % CUSTOMERS === customer)
  const eventsOf = async (stream: Stream, options: Parameters<Stream['stream']>[0]): Promise<number[]> =>
    (await collect(stream.stream(options))).map(block => Number.parseInt(block.text(), 10))
  const search = async (stream: Stream, customer: number): Promise<number[]> =>
    await eventsOf(stream, { where: { headers: { customer: `c${customer}` } } })
  const create = async (stream: Stream, key: string): Promise<unknown> =>
    await stream.append({ key, value: 'new' }, { ifAbsent: true })
  /** Returns 'written', or the name of the error, for each of some concurrent calls. */
  const outcomesOf = async (calls: ReadonlyArray<Promise<unknown>>): Promise<string[]> =>
    await Promise.all(calls.map(async call => await call.then(() => 'written', (err: Error) => err.name)))
  const numbersOf = (node: number, { id }: Stream, ending: string): number[] =>
    cluster.pathsOf(node, id, ending).map(path => Number.parseInt(path.split('/').at(-1)!, 10))
  /** Returns the numbers of the segments of which a node has the index, and nothing else. */
  const keptOn = (node: number, stream: Stream): number[] =>
    numbersOf(node, stream, '.keys').filter(number => !numbersOf(node, stream, '.data').includes(number))
  const shardsOf = async (stream: Stream): Promise<number[]> =>
    (await stream.info({ last: 1 })).segments.at(-1)!.shards.map(({ peerId }) => cluster.indexOf(peerId))
  const masterOf = async (stream: Stream): Promise<number> =>
    cluster.indexOf((await cluster.masterOf(client, stream)).peerId)
  const filesWithCustomer = ({ id }: Stream, customer: number): string[] => {
    const hash = indexHashOf(headerTerm('customer', fromText(`c${customer}`)).digest)
    return cluster.filesWith(new Uint8Array(Uint32Array.from(pairOf(hash, 0)).buffer, 0, HASH_BYTES))
      .filter(name => name.includes(id))
  }

  async function fill (stream: Stream, events: number, bytes = EVENT_BYTES): Promise<void> {
    for (const number of numbers(events)) {
      const headers = { customer: `c${number % CUSTOMERS}`, parity: String(number % 2) }
      await stream.append({ key: `order-${number}`, headers, value: `${number} `.padEnd(bytes, 'x') })
    }
  }

  /** Resolves with the number of archived segments, once no node has their data. */
  async function archive (stream: Stream): Promise<number> {
    await client.cluster.archive.flush({ stream: stream.id })
    const below = (await stream.info({ last: 1 })).segments.at(-1)!.number - 1
    await eventually(
      'the nodes have deleted their copies',
      () => numbers(cluster.size).every(node => numbersOf(node, stream, '.data').every(number => number >= below))
    )

    return below
  }

  async function archived (events: number, settings: StreamSettings = INDEXED): Promise<[Stream, number]> {
    const stream = await client.createStream(`shop-${streams++}`, { segmentBytes: SEGMENT_BYTES, ...settings })
    await fill(stream, events)

    return [stream, await archive(stream)]
  }

  /** Counts the requests for a stream's segments that reach the bucket during a call. */
  async function requestsOf ({ id }: Stream, call: () => Promise<unknown>): Promise<number> {
    let requests = 0
    cluster.world.bucket.faultOf = (_, key) => {
      requests += Number(new RegExp(`${id}/\\d{10}-`).test(key))
      return undefined
    }
    await call()
    await cluster.sleep(500)
    cluster.world.bucket.faultOf = () => undefined

    return requests
  }

  /** Moves a stream from its master to the node that has no shard of it, and returns both. */
  async function moveMaster (stream: Stream): Promise<{ readonly from: number, readonly to: number }> {
    const shards = await shardsOf(stream)
    const from = await masterOf(stream)
    const to = numbers(cluster.size).find(node => !shards.includes(node))!
    const nodes = [to, ...shards.filter(node => node !== from)].map(node => cluster.file.nodes[node]!.peerId)
    await client.admin[2].command({ shardsAssigned: { streamId: idToHash(stream.id), peers: nodes } })
    await eventually('the new node is the master', async () => await masterOf(stream) === to, 110_000)

    return { from, to }
  }

  before(async () => {
    cluster = await VirtualCluster.start(4, { hasArchive: true, closed: true, trimDelayMs: 0 })
    client = await cluster.operator({ onInvalidData: peerId => accused.push(peerId) })
    await client.cluster.archive.enable({ keepLocalMs: 0 })
  })
  afterEach(() => {
    cluster.world.bucket.faultOf = () => undefined
    expect(accused).to.deep.equal([])
  })
  after(async () => {
    await cluster.stop()
  })

  describe('with more segments than one summary has', () => {
    const EVENTS = 8 * 70
    let stream: Stream
    let below: number

    before(async () => {
      ;[stream, below] = await archived(EVENTS)
      const shards = await shardsOf(stream)
      await eventually('it is summarized', () => shards.every(node => numbersOf(node, stream, '.summary').length === 1))
    })

    it('leaves the indexes of all archived segments on each of its shards', async () => {
      expect(below).to.be.above(64)
      for (const node of await shardsOf(stream)) {
        expect(keptOn(node, stream)).to.deep.equal(numbers(below))
      }
    })

    it('needs no request for a condition on a new key, and three for one on an archived key', async () => {
      expect(await requestsOf(stream, async () => await create(stream, 'fresh'))).to.equal(0)
      const conflicting = async (): Promise<void> => {
        expect(await failureOf(create(stream, 'order-3'))).to.be.instanceOf(KeyConflictError).and.include({ height: 3 })
      }
      expect(await requestsOf(stream, conflicting)).to.equal(3)
      const sharing = async (): Promise<void> => {
        expect(await outcomesOf(['one', 'order-20', 'two'].map(async key => await create(stream, key))))
          .to.deep.equal(['written', 'KeyConflictError', 'written'])
      }
      expect(await requestsOf(stream, sharing)).to.equal(3)
    })

    it('needs six requests for each record of a read, and loads their chunks concurrently', async () => {
      const byKey = async (): Promise<void> => {
        expect(await eventsOf(stream, { key: 'order-100' })).to.deep.equal([100])
      }
      expect(await requestsOf(stream, byKey)).to.equal(6)

      let tookMs = 0
      const byHeader = async (): Promise<void> => {
        const beganMs = cluster.now()
        const found = await eventsOf(stream, { where: { headers: { customer: 'c7' } }, from: 150, limit: 30 })
        tookMs = cluster.now() - beganMs
        expect(found).to.deep.equal(ofCustomer(7, EVENTS).filter(number => number >= found[0]!).slice(0, 30))
      }
      expect(await requestsOf(stream, byHeader)).to.equal(6 * 30)
      // A request takes 20 ms on average, so one node would need 1.8 s for its 90 requests, one after the other.
      expect(tookMs).to.be.below(900)
    })

    it('finds every event by its header, in both directions', async () => {
      for (const customer of [0, 9]) {
        expect(await search(stream, customer)).to.deep.equal(ofCustomer(customer, EVENTS))
      }
      expect(await eventsOf(stream, { where: { headers: { customer: 'c4' } }, last: 40 }))
        .to.deep.equal(ofCustomer(4, EVENTS).slice(-40))
    })

    it('removes an erased customer from the indexes and summaries, also on a node that was down', async () => {
      const [absent] = await shardsOf(stream) as [number]
      expect(filesWithCustomer(stream, 5).filter(name => name.endsWith('.summary'))).to.have.length(3)
      await cluster.stopNode(absent)
      await stream.eraseWhere({ headers: { customer: 'c5' } }, { delayMs: 0, asEvents: true })
      await eventually(
        'only the absent node has the customer',
        () => filesWithCustomer(stream, 5).every(name => name.startsWith(`node-${absent + 1}/`))
      )
      await cluster.startNode(absent)
      // It dies in the middle of its work.
      const before = filesWithCustomer(stream, 5).length
      await eventually('it has begun', () => filesWithCustomer(stream, 5).length < before)
      cluster.killNode(absent)
      await cluster.startNode(absent)
      await stream.erasures.gone()

      expect(filesWithCustomer(stream, 5)).to.deep.equal([])
      expect([await search(stream, 5), await search(stream, 6)]).to.deep.equal([[], ofCustomer(6, EVENTS)])
      expect(numbersOf(absent, stream, '.summary')).to.deep.equal([0])
    })

    it('reads neither the bucket nor the summarized indexes after a restart', async () => {
      const [node] = await shardsOf(stream) as [number]
      await cluster.stopNode(node)
      // A node that read these files would find them damaged, and build them again.
      for (const path of cluster.pathsOf(node, stream.id, '.keys').slice(0, 64)) {
        cluster.writeFile(node, path, fromText('damaged'))
      }
      await cluster.startNode(node)
      await cluster.sleep(60_000)
      const damaged = (): string[] => cluster.filesWith('damaged').filter(name => name.endsWith('.keys'))
      expect(damaged()).to.have.length(64)

      const { peerId } = cluster.file.nodes[node]!
      const where = { headers: { customer: 'c1' } }
      expect(await eventsOf(stream, { where, node: peerId, trust: 'node', fresh: false }))
        .to.deep.equal(ofCustomer(1, EVENTS))
      await eventually('the search has led to their repair', () => damaged().length === 0)
    })
  })

  it("doesn't state an erasure while a kept index still has its hashes", async () => {
    const [stream] = await archived(40)
    const [node] = await shardsOf(stream) as [number]
    const storage = cluster.world.machines[node]!.life!.storage!
    storage.keys.erase = async () => await Promise.reject(new Error('the test delays it'))
    await stream.eraseWhere({ headers: { customer: 'c2' } }, { delayMs: 0, asEvents: true })
    let isGone = false
    const gone = stream.erasures.gone().then(() => {
      isGone = true
    })
    await cluster.sleep(90_000)
    expect([isGone, filesWithCustomer(stream, 2).length > 0]).to.deep.equal([false, true])

    Reflect.deleteProperty(storage.keys, 'erase')
    await gone
    expect(filesWithCustomer(stream, 2)).to.deep.equal([])
  })

  for (const [state, fault] of [['down', 'failed'], ['silent', 20_000]] as const) {
    it(`only fails the calls that need the bucket while it is ${state}`, async () => {
      const [stream] = await archived(40)
      await stream.append({ key: 'order-1', value: 'recent' })
      const impatient = await (await cluster.operator({ deadlineMs: 8_000 })).openStream(stream.name)
      cluster.world.bucket.faultOf = () => fault
      const unless = async (customer: string): Promise<unknown> =>
        await impatient.append({ value: 'new' }, { ifNone: { where: { headers: { customer } }, from: 0 } })

      expect(
        await outcomesOf([
          ...['new', 'order-1', 'order-2', 'order-39', 'newer'].map(async key => await create(impatient, key)),
          unless('c9'),
          unless('unknown'),
          impatient.append({ value: 'plain' })
        ])
      ).to.deep.equal([
        ...['written', 'KeyConflictError', 'ArchiveUnavailableError', 'KeyConflictError', 'written'],
        ...['SelectorConflictError', 'written', 'written']
      ])
      const dormant = { where: { key: 'order-9' }, from: 0 }
      expect(await outcomesOf([impatient.append({ value: 'new' }, { ifNone: dormant }), create(impatient, 'newest')]))
        .to.deep.equal(['ArchiveUnavailableError', 'written'])
      const [failure, ...found] = await Promise.all([
        failureOf(eventsOf(impatient, { key: 'order-10' })),
        eventsOf(impatient, { key: 'order-38' }),
        eventsOf(impatient, { key: 'none' })
      ])
      expect(found).to.deep.equal([[38], []])
      expect(failure).to.be.instanceOf(ArchiveUnavailableError).and.include({ retryable: true })

      cluster.world.bucket.faultOf = () => undefined
      await cluster.sleep(60_000)
      expect(await failureOf(create(stream, 'order-2'))).to.be.instanceOf(KeyConflictError)
    })
  }

  it('reports a damaged object, and never omits its records', async () => {
    const [stream] = await archived(40)
    const { bucket } = cluster.world
    const [first, second] = bucket.objectsOf(stream.id)
    const { data } = bucket.memory.objects.get(first!.key)!
    data[Buffer.from(data).indexOf('xxxx')]! ^= 1
    bucket.memory.objects.delete(second!.key)

    expect(await failureOf(search(stream, 1))).to.be.instanceOf(ArchiveDamagedError)
    expect(await outcomesOf(['order-1', 'order-10', 'order-20', 'new'].map(async key => await create(stream, key))))
      .to.deep.equal(['ArchiveDamagedError', 'ArchiveDamagedError', 'KeyConflictError', 'written'])
  })

  it('decides conditions on a new master before that has built its indexes, and frees the former one', async () => {
    const [stream, below] = await archived(8 * 30)
    const shards = await shardsOf(stream)
    const spare = cluster.world.machines.find((_, node) => !shards.includes(node))!
    cluster.world.bucket.faultOf = (_, key, node) =>
      node === spare.name && key.includes(stream.id) ? 'failed' : undefined
    const { from, to } = await moveMaster(stream)

    expect(await outcomesOf(['order-4', 'new', 'order-200'].map(async key => await create(stream, key))))
      .to.deep.equal(['KeyConflictError', 'written', 'KeyConflictError'])
    expect(await search(stream, 3)).to.deep.equal(ofCustomer(3, 8 * 30))
    expect(keptOn(to, stream)).to.deep.equal([])

    cluster.world.bucket.faultOf = () => 'failed'
    expect(await outcomesOf(['order-100', 'newer'].map(async key => await create(stream, key))))
      .to.satisfy(([dormant, fresh]: string[]) => dormant !== 'written' && fresh === 'written')
    cluster.world.bucket.faultOf = () => undefined
    await eventually('it has all indexes', () => keptOn(to, stream).length >= below)
    await eventually('the former one has none', () => keptOn(from, stream).length === 0)
    cluster.world.bucket.faultOf = () => 'failed'
    expect(await outcomesOf([create(stream, 'newest')])).to.deep.equal(['written'])
  })

  it('leaves no index on a former shard that deletes its last copy', async () => {
    const stream = await client.createStream('moved', { segmentBytes: SEGMENT_BYTES, ...INDEXED })
    await client.cluster.archive.configureStream(stream.id, { keepLocalMs: 3_600_000 })
    await fill(stream, 4)
    await client.cluster.archive.flush({ stream: stream.id })
    const { from } = await moveMaster(stream)
    await cluster.sleep(60_000)
    expect([numbersOf(from, stream, '.data'), numbersOf(from, stream, '.keys')]).to.deep.equal([[0], [0]])

    await client.cluster.archive.configureStream(stream.id, { keepLocalMs: 0 })
    await eventually('it has deleted its copy', () => numbersOf(from, stream, '.data').length === 0)
    await cluster.sleep(5_000)
    expect(keptOn(from, stream)).to.deep.equal([])
  })

  it("doesn't blame a node that ends its answer later, because it knows of fewer archived segments", async () => {
    const settings = { segmentBytes: SEGMENT_BYTES, indexedHeaders: ['parity'] }
    const stream = await client.createStream('lagging', settings)
    await client.cluster.archive.configureStream(stream.id, { keepLocalMs: 3_600_000 })
    await fill(stream, 8 * 30)
    await client.cluster.archive.flush({ stream: stream.id })
    const { catalog } = cluster.world.machines[await masterOf(stream)]!.life!.core!.runtime
    catalog.archivedBelow = () => 0
    try {
      expect(await eventsOf(stream, { where: { headers: { parity: '1' } } }))
        .to.deep.equal(numbers(8 * 30).filter(number => number % 2 === 1))
    } finally {
      Reflect.deleteProperty(catalog, 'archivedBelow')
    }
  })

  it('needs no bucket for a new key after a failover', async () => {
    const [stream] = await archived(40)
    const master = await masterOf(stream)
    // Requests aren't counted here, because another node takes over the archive's background work.
    cluster.world.bucket.faultOf = () => 'failed'
    cluster.killNode(master)
    try {
      expect(await outcomesOf([create(stream, 'new')])).to.deep.equal(['written'])
      cluster.world.bucket.faultOf = () => undefined
      expect(await search(stream, 8)).to.deep.equal(ofCustomer(8, 40))
    } finally {
      await cluster.startNode(master)
    }
  })

  it('gets an index, and other headers, after its segments were archived', async () => {
    const [stream] = await archived(40, { content: 'records', requireSignatures: true })
    const impatient = await (await cluster.operator({ deadlineMs: 3_000 })).openStream(stream.name)
    cluster.world.bucket.faultOf = () => 'failed'
    await stream.alter(INDEXED)
    expect(await failureOf(search(impatient, 1))).to.be.instanceOf(ArchiveUnavailableError)
    cluster.world.bucket.faultOf = () => undefined
    expect(await search(stream, 1)).to.deep.equal(ofCustomer(1, 40))

    await stream.alter({ indexedHeaders: ['parity'] })
    expect(await eventsOf(stream, { where: { headers: { parity: '1' } } }))
      .to.deep.equal(numbers(40).filter(number => number % 2 === 1))
    await eventually('the former header is forgotten', () => filesWithCustomer(stream, 1).length === 0)

    await stream.alter({ keyIndex: false, indexedHeaders: [] })
    await eventually('no index is kept', () => numbers(4).every(node => keptOn(node, stream).length === 0))
  })

  it('deletes the indexes of trimmed segments, and of a purged stream', async () => {
    const [stream, below] = await archived(48)
    const shards = await shardsOf(stream)
    await stream.trim({ before: (await stream.info()).segments[2]!.baseHeight })
    await eventually('two are deleted', () => shards.every(node => keptOn(node, stream)[0] === 2))
    expect(keptOn(shards[0]!, stream).slice(0, below - 2)).to.deep.equal(numbers(below).slice(2))
    expect(await search(stream, 0)).to.deep.equal([20, 30, 40])

    await client.removeStream(stream.name, { graceMs: 0 })
    await eventually('no file is left', () => shards.every(node => cluster.pathsOf(node, stream.id).length === 0))
  })

  it("can't be compacted", async () => {
    const [stream] = await archived(24, { keyIndex: true })

    expect((await failureOf(stream.alter({ compact: true }))).message).to.contain('because it has archived segments')
  })

  it('can be searched once it is locked', async () => {
    const [stream] = await archived(40)
    await stream.lock()
    await cluster.sleep(30_000)

    expect(await search(stream, 2)).to.deep.equal(ofCustomer(2, 40))
  })

  it('charges a search for the chunks that it loads, although it returns little', async () => {
    const stream = await client.createStream('charged', { segmentBytes: SEGMENT_BYTES, ...INDEXED })
    await stream.append({ key: 'small', value: '0' })
    await fill(stream, 24)
    await archive(stream)
    const reader = await cluster.connect(undefined, { deadlineMs: 3_000 })
    const quota = { bytesPerSecond: 1_000 }
    await client.access.grant({ subject: reader.peerId, rights: ['read'], streams: 'charged', quota })
    const limited = await reader.openStream('charged')

    expect(await eventsOf(limited, { key: 'small' })).to.deep.equal([0])
    expect(await failureOf(eventsOf(limited, { key: 'small' }))).to.be.instanceOf(QuotaError)
  })

  it('lets a condition wait for the quota for reads only if it needs the archive', async () => {
    const [stream] = await archived(24)
    const writer = await cluster.connect(undefined, { deadlineMs: 3_000 })
    const grant = { subject: writer.peerId, streams: stream.name }
    await client.access.grant({ ...grant, rights: ['append'] })
    await client.access.grant({ ...grant, rights: ['read'], quota: { bytesPerSecond: 100 } })
    const limited = await writer.openStream(stream.name)

    expect(await outcomesOf([create(limited, 'order-0')])).to.deep.equal(['KeyConflictError'])
    expect(await outcomesOf([create(limited, 'new')])).to.deep.equal(['written'])
    const refused = failureOf(create(limited, 'order-9'))
    await cluster.sleep(65_000)
    expect(await refused).to.be.instanceOf(QuotaError)
  })

  it('leaves at most 15 % of its bytes on a node', async () => {
    const settings = { indexedHeaders: ['type', 'customer'], segmentBytes: SEGMENT_BYTES, batchBytesMax: 16 * 1024 }
    const stream = await client.createStream('measured', settings)
    const writer = stream.writer()
    // A segment of 64 MiB has a thousand times as many events, orders and customers.
    await writer.sink(
      numbers(14_000).map(at => ({
        key: `order-${Math.floor(at / 10)}`,
        headers: { type: `type-${Math.floor(at / 1_000) % 10}`, customer: `c${at * 7_919 % 100}` },
        value: `{"at":${at},"text":"${'x'.repeat(200)}"}`
      }))
    )
    await writer.close()
    await archive(stream)
    const [node] = await shardsOf(stream) as [number]
    await eventually('it is summarized', () => numbersOf(node, stream, '.summary').length === 1)
    const files = cluster.files(node)
    const kept = [
      ...cluster.pathsOf(node, stream.id, '.keys').slice(0, 64),
      ...cluster.pathsOf(node, stream.id, '.summary')
    ]
    const keptBytes = kept.reduce((sum, path) => sum + files.get(path)!.length, 0)
    const bytes = cluster.world.bucket.objectsOf(stream.id).slice(0, 64).reduce((sum, { bytes }) => sum + bytes, 0)

    expect(keptBytes / bytes).to.be.within(0.08, 0.15)
  })

  describe('whose nodes are drained', () => {
    const EVENTS = 8 * 6
    let stream: Stream
    let below: number
    let former: number[]
    const peerIdOf = (node: number): string => cluster.file.nodes[node]!.peerId
    const neededOf = async (node: number): Promise<Array<string | undefined>> =>
      (await client.cluster.needed(peerIdOf(node))).map(({ handover }) => handover)

    /** Drains two of the stream's nodes, while their successors can't read the archive. */
    async function drainTwo (): Promise<void> {
      const names = former.map(node => cluster.world.machines[node]!.name)
      cluster.world.bucket.faultOf = (_, key, node) =>
        key.includes(stream.id) && !names.includes(node) ? 'failed' : undefined
      for (const node of former.slice(0, 2)) {
        await client.cluster.drain(peerIdOf(node), { acceptFewerCopies: true })
      }
      await cluster.sleep(120_000)
    }

    beforeEach(async () => {
      await cluster.stop()
      cluster = await VirtualCluster.start(5, { hasArchive: true, closed: true, trimDelayMs: 0 })
      client = await cluster.operator({ onInvalidData: peerId => accused.push(peerId) })
      await client.cluster.archive.enable({ keepLocalMs: 0 })
      ;[stream, below] = await archived(EVENTS)
      former = await shardsOf(stream)
    })

    it('is searched by its former nodes, whose drains wait until the new nodes have the indexes', async () => {
      const [first] = former as [number]
      await drainTwo()
      expect((await shardsOf(stream)).filter(node => former.includes(node))).to.deep.equal(former.slice(2))

      expect(await outcomesOf(['order-4', 'new'].map(async key => await create(stream, key))))
        .to.deep.equal(['KeyConflictError', 'written'])
      expect(await search(stream, 3)).to.deep.equal(ofCustomer(3, EVENTS))
      expect(await neededOf(first)).to.deep.equal(['its other nodes are still building the key indexes of its archive'])
      expect(await failureOf(client.cluster.remove(peerIdOf(first)))).to.be.instanceOf(NodeNeededError)

      cluster.world.bucket.faultOf = () => undefined
      await eventually('the drain is finished', async () => (await neededOf(first)).length === 0)
      expect((await shardsOf(stream)).map(node => keptOn(node, stream).length >= below))
        .to.deep.equal([true, true, true])
      await eventually('the former node has no index', () => keptOn(first, stream).length === 0)
      await client.cluster.remove(peerIdOf(first))
    })

    it('loses an erased customer on its former nodes too, which keep their other hashes', async () => {
      await drainTwo()
      await stream.eraseWhere({ headers: { customer: 'c2' } }, { delayMs: 0, asEvents: true })

      await eventually('no index has the customer', () => filesWithCustomer(stream, 2).length === 0)
      expect(keptOn(former[0]!, stream).length).to.be.at.least(below)
    })

    it('is still searched and erased by a former node that has restarted', async () => {
      const [first] = former as [number]
      await drainTwo()
      await cluster.stopNode(first)
      await cluster.startNode(first)
      await cluster.sleep(30_000)
      expect(keptOn(first, stream).length).to.be.at.least(below)
      expect(await neededOf(first)).to.deep.equal(['its other nodes are still building the key indexes of its archive'])
      expect(await search(stream, 3)).to.deep.equal(ofCustomer(3, EVENTS))

      await stream.eraseWhere({ headers: { customer: 'c2' } }, { delayMs: 0, asEvents: true })
      await eventually('no index has the customer', () => filesWithCustomer(stream, 2).length === 0)
    })

    it('holds up the drain of a node that still has its copies of all archived segments', async () => {
      await stream.remove()
      stream = await client.createStream('local', { segmentBytes: SEGMENT_BYTES, ...INDEXED })
      await client.cluster.archive.configureStream(stream.id, { keepLocalMs: 3_600_000 })
      await fill(stream, EVENTS)
      await client.cluster.archive.flush({ stream: stream.id })
      former = await shardsOf(stream)
      const [first] = former as [number]
      await drainTwo()
      expect(keptOn(first, stream)).to.deep.equal([])
      expect(await search(stream, 3)).to.deep.equal(ofCustomer(3, EVENTS))
      expect(await neededOf(first)).to.deep.equal(['its other nodes are still building the key indexes of its archive'])

      cluster.world.bucket.faultOf = () => undefined
      await eventually('the drain is finished', async () => (await neededOf(first)).length === 0)
    })

    it('is searched by its former nodes while its only shard with the indexes is silent', async () => {
      await drainTwo()
      const silent = peerIdOf(former[2]!)
      for (const peerId of [client.peerId, ...numbers(cluster.size).map(peerIdOf)]) {
        cluster.world.network.cut(silent, peerId)
        cluster.world.network.cut(peerId, silent)
      }
      await cluster.sleep(30_000)

      expect(await outcomesOf(['order-4', 'new'].map(async key => await create(stream, key))))
        .to.deep.equal(['KeyConflictError', 'written'])
      expect(await search(stream, 3)).to.deep.equal(ofCustomer(3, EVENTS))
    })

    it('has no finished erasure while a former node is down with the hashes', async () => {
      await drainTwo()
      await stream.eraseWhere({ headers: { customer: 'c2' } }, { delayMs: 5_000, asEvents: true })
      await cluster.stopNode(former[0]!)
      cluster.world.bucket.faultOf = () => undefined
      const left = stream.erasures.gone().then(() => filesWithCustomer(stream, 2))
      await cluster.sleep(60_000)
      await cluster.startNode(former[0]!)

      expect(await left).to.deep.equal([])
    })

    it('holds up no drain once it is removed, and can be searched if it is brought back', async () => {
      await drainTwo()
      await stream.remove()
      cluster.world.bucket.faultOf = () => undefined
      await eventually('the drain is finished', async () => (await neededOf(former[0]!)).length === 0)
      await client.undeleteStream(stream.id)

      expect(await search(await client.openStream(stream.name), 3)).to.deep.equal(ofCustomer(3, EVENTS))
    })

    it('holds up no drain once its archived segments are trimmed', async () => {
      await drainTwo()
      await stream.trim({ before: (await stream.info({ last: 1 })).segments.at(-1)!.baseHeight })

      await eventually('the drain is finished', async () => (await neededOf(former[0]!)).length === 0)
    })

    it('waits for the indexes although it is locked', async () => {
      await stream.lock()
      await drainTwo()
      expect(await neededOf(former[0]!))
        .to.deep.equal(['its other nodes are still building the key indexes of its archive'])

      cluster.world.bucket.faultOf = () => undefined
      await eventually('the drain is finished', async () => (await neededOf(former[0]!)).length === 0)
      expect(await search(stream, 3)).to.deep.equal(ofCustomer(3, EVENTS))
    })
  })
})

describe('a node that was down while its open segment was archived', () => {
  it("doesn't build that segment's index from its incomplete copy", async () => {
    const cluster = await VirtualCluster.start(3, { hasArchive: true })
    // The node normally deletes such a copy within moments, but may build the index first.
    const undo = patch(ShardManager.prototype, 'retire', retire =>
      async function (this: ShardManager, owner) {
        await cluster.sleep(20_000)
        await retire.call(this, owner)
      })
    try {
      const client = await cluster.operator()
      await client.cluster.archive.enable({ keepLocalMs: 0 })
      const stream = await client.createStream('shop', { segmentBytes: SEGMENT_BYTES, keyIndex: true })
      await stream.append({ key: 'first', value: 'first' }, { ack: 'all' })
      const master = cluster.indexOf((await cluster.masterOf(client, stream)).peerId)
      const late = (master + 1) % 3
      await cluster.stopNode(late)
      for (let number = 0; number < 40; number++) {
        await stream.append({ key: 'ada', value: `${number} `.padEnd(EVENT_BYTES, 'x') })
      }
      await client.cluster.archive.flush({ stream: stream.id })
      await cluster.sleep(30_000)
      await cluster.startNode(late)
      await cluster.sleep(90_000)
      await cluster.stopNode(master)

      expect(await collect(stream.stream({ key: 'ada' }))).to.have.length(40)
    } finally {
      undo()
      await cluster.stop()
    }
  })
})
