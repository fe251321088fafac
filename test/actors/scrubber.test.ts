import { Events } from '../../src/base/events.js'
import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import { Scrubber } from '../../src/actors/sealed/scrubber.js'
import { SealedSegments } from '../../src/actors/sealed/sealed-segments.js'
import { withDefaults } from '../../src/node/start/options.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { ManualClock } from '../manual-clock.js'
import { append, appendSeal, segmentHeader } from '../storage/frames.js'
import { memoryLog } from './fixtures.js'
import type { SegmentId } from '../../src/chain/index.js'
import type { SegmentStore, ShardRecord } from '../../src/storage/segment-store.js'

const PERIOD_MS = 1000
const IDLE_MS = 60_000

describe('a scrubber', () => {
  let storage: MemoryStorage
  let clock: ManualClock
  let log: ReturnType<typeof memoryLog>
  let sealedSegments: SealedSegments
  let store: SegmentStore
  let record: ShardRecord

  beforeEach(async () => {
    storage = await MemoryStorage.make()
    clock = new ManualClock()
    log = memoryLog()
    sealedSegments = new SealedSegments({ storage, clock, log, events: new Events() })
    const header = segmentHeader()
    store = await storage.create(header)
    append(store, 'block')
    appendSeal(store)
    await store.seal()
    const hash = Buffer.from(store.lastHash)
    const certificate = {
      stream: header.stream,
      segment: header.segment,
      epoch: 1,
      end: store.end,
      hash,
      root: Buffer.alloc(32),
      signatures: []
    }
    record = {
      ...header,
      number: 0,
      hardState: { epoch: 1, logEpoch: 1 },
      state: 'sealed',
      openProof: new Uint8Array(0),
      certificate
    }
    await storage.putShard(record)
  })

  afterEach(async () => {
    await sealedSegments.stop()
    await storage.close()
  })

  it('checks once a minute for new segments while there are none', async () => {
    let looks = 0
    let reads = 0
    const watched = {
      get held () {
        looks++
        return sealedSegments.held
      },
      serves: (segment: SegmentId) => sealedSegments.serves(segment),
      record: (segment: SegmentId) => sealedSegments.record(segment),
      open: async (segment: SegmentId) => {
        reads++
        return await sealedSegments.open(segment)
      }
    } as unknown as SealedSegments
    const scrubber = new Scrubber({
      sealedSegments: watched,
      storage,
      clock,
      log,
      events: new Events(),
      nodeOptions: withDefaults()
    })
    scrubber.start()
    await turn()
    expect(looks).to.equal(1)
    for (let minute = 0; minute < 10; minute++) {
      await clock.advance(IDLE_MS)
    }
    expect(looks).to.equal(11)

    sealedSegments.hold(record, store)
    await clock.advance(IDLE_MS - 1)
    expect(reads).to.equal(0)
    await clock.advance(1)
    expect(reads).to.equal(1)
    await scrubber.stop()
  })

  it("no longer vouches for a segment that it couldn't open", async () => {
    const scrubber = new Scrubber({
      sealedSegments,
      storage,
      clock,
      log,
      events: new Events(),
      nodeOptions: withDefaults()
    })
    sealedSegments.hold(record, store)
    expect(await scrubber.isWhole(record.segment)).to.equal(true)

    sealedSegments.open = async () => await Promise.reject(new Error('the database is unreadable'))
    scrubber.reportDamage(record.segment)
    await turn()
    expect(scrubber.isFresh(record.segment)).to.equal(false)
    await scrubber.stop()
  })

  it('finds damage though the segment is closed meanwhile, because many others are read', async () => {
    // another one is whose turn is next
    sealedSegments.hold(record, store)
    const header = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'].map(name => segmentHeader({ name })).find(({ segment }) =>
      segment < record.segment
    )!
    const damaged = await storage.create(header)
    append(damaged, 'block')
    append(damaged, 'damaged')
    appendSeal(damaged)
    await damaged.seal()
    const certificate = {
      ...record.certificate!,
      stream: header.stream,
      segment: header.segment,
      end: damaged.end,
      hash: Buffer.from(damaged.lastHash)
    }
    await storage.putShard({ ...record, ...header, certificate })
    sealedSegments.hold({ ...record, ...header, certificate }, damaged)
    const file = storage.memory.bytes(
      storage.memory.paths.find(path => path.startsWith(`streams/${header.stream}`) && path.endsWith('.data'))!
    )
    file[file.indexOf('damaged', 4096)]! ^= 1

    const scrubber = new Scrubber({
      sealedSegments,
      storage,
      clock,
      log,
      events: new Events(),
      nodeOptions: { scrubPeriodMs: PERIOD_MS }
    })
    scrubber.start()
    await turn()
    for (let number = 0; number < 512; number++) {
      sealedSegments.hold(
        { ...record, segment: `another ${number}` as SegmentId, state: 'copying' },
        { close: async () => {} } as SegmentStore
      )
    }
    await clock.advance(PERIOD_MS / 2)
    for (let turns = 0; turns < 10; turns++) {
      await turn()
    }

    expect(sealedSegments.record(header.segment)?.state).to.equal('quarantined')
    await scrubber.stop()
  })

  it('continues while a full disk prevents it from saving its progress', async () => {
    sealedSegments.hold(record, store)
    storage.fail('ENOSPC: no space left on device', 'everything')
    const scrubber = new Scrubber({
      sealedSegments,
      storage,
      clock,
      log,
      events: new Events(),
      nodeOptions: { scrubPeriodMs: PERIOD_MS }
    })
    scrubber.start()
    for (let rounds = 0; rounds < 3;) {
      await clock.advance(PERIOD_MS)
      rounds = log.lines.filter(line => /could not save the position/.test(line)).length
    }
    storage.fail(undefined)
    expect(sealedSegments.serves(record.segment)).to.equal(true)

    await scrubber.stop()
  })
})
