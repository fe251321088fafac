import { expect } from 'chai'
import { CorruptSegmentError, StorageError } from '../../src/base/errors.js'
import { Events } from '../../src/base/events.js'
import { waitingFor } from '../../src/actors/maintenance/data-place.js'
import { Eraser, READERS_MS } from '../../src/actors/maintenance/eraser.js'
import { withDefaults } from '../../src/node/start/options.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import { heldShardOf, HeldShards } from '../../src/actors/sealed/held-shards.js'
import type { EraserOptions } from '../../src/actors/maintenance/eraser.js'
import type { QuarantinedFile, ShardRecord } from '../../src/storage/segment-store.js'

const LOOK_MS = 10_000
const DUE = 7
const REWRITTEN = 'stream: files with the data are being rewritten'
const DAMAGED =
  'the damaged file quarantined/a.data is deleted once it is repaired. Otherwise an operator has to delete it'

describe('a node with data that must be destroyed', () => {
  let calls = 0
  let clock: ManualClock
  let isClockGood: boolean
  let isJournalWiped: boolean
  let record: ShardRecord
  let quarantined: QuarantinedFile[]
  let steps: string[]
  let eraser: Eraser
  let others: ShardRecord[]
  let damaged: Set<string>
  let overwriteFailures: number
  let replaceMs: number
  let wipes: number
  let lastDue: Map<string, number>
  const left = async (): Promise<string[]> =>
    (await eraser.entries()).map(({ stream = 'all', detail }) => `${stream}: ${detail}`)

  beforeEach(() => {
    clock = new ManualClock()
    isClockGood = true
    isJournalWiped = true
    steps = []
    quarantined = []
    others = []
    damaged = new Set()
    overwriteFailures = 0
    replaceMs = 0
    wipes = 0
    lastDue = new Map()
    record = {
      stream: 'stream',
      segment: 'segment',
      number: 0,
      state: 'sealed',
      certificate: { end: 9 }
    } as ShardRecord
    eraser = new Eraser({
      nodeOptions: withDefaults(),
      storage: {
        erase: async (segment: string) => {
          if (damaged.has(segment)) {
            throw new CorruptSegmentError(segment, 'a frame is damaged', 0)
          }
          if (steps.includes(`replaced ${segment}`)) {
            return undefined
          }
          if (replaceMs > 0) {
            await clock.delay(replaceMs)
          }
          steps.push(`replaced ${segment}`)
          return async () => {
            if (overwriteFailures-- > 0) {
              throw new StorageError('the disk failed')
            }
            steps.push('overwritten')
          }
        },
        wipeJournal: async () => isJournalWiped,
        wipeCaches: () => {
          wipes++
        },
        fileBytes: () => 0,
        quarantined: async () => quarantined,
        removeQuarantined: async (name: string) => {
          steps.push(`removed ${name}`)
          quarantined = []
        }
      },
      segments: {
        newest: (stream: string) => stream === 'table' ? { compacted: {}, settings: { name: stream } } : undefined,
        firstKept: () => undefined,
        isTrimmed: (stream: string) => stream === 'table',
        get: () => ({ baseHeight: 0 })
      },
      sealedSegments: {
        get held () {
          return new HeldShards([...others, record].map(heldShardOf))
        },
        get unserved () {
          return [...others, record].filter(({ state }) => state !== 'sealed')
        },
        record: () => heldShardOf(record),
        serves: (segment: string) => segment !== 'compacted',
        markErased: async (_: ShardRecord, erasedTo: number) => {
          record = { ...record, erasedTo }
        }
      },
      scrubber: {
        reportDamage: (segment: string) => {
          steps.push(`reported ${segment}`)
        }
      },
      shards: { owner: () => undefined, owners: [], unopened: new Set() },
      catalog: {
        end: DUE + 1,
        lastDue,
        companionOf: () => undefined,
        // A new value lets the eraser test all segments again, so the tests needn't announce their changes.
        unsearchedBelow: () => 0,
        lastDueOf: () => DUE + calls++,
        erasedIn: () => [{ from: 2, to: 3 }],
        firstErasedIn: (_: string, _range: unknown, since = 0) => since > DUE ? undefined : 2
      },
      clockCheck: { confirm: async () => isClockGood },
      clock,
      log: memoryLog(),
      events: new Events()
    } as unknown as EraserOptions)
  })
  afterEach(async () => {
    await eraser.stop()
  })

  const look = async (): Promise<void> => {
    await clock.advance(LOOK_MS)
    await clock.advance(READERS_MS)
  }

  it('states that it is gone only after the file, the one that readers had, and the journal lack it', async () => {
    isJournalWiped = false
    expect(await left()).to.deep.equal([REWRITTEN])
    eraser.start()
    await look()
    expect(steps).to.deep.equal(['replaced segment', 'overwritten'])
    expect(await left()).to.deep.equal([REWRITTEN])
    expect(eraser.pending.count).to.equal(1)

    isJournalWiped = true
    await look()
    await look()
    expect(await left()).to.deep.equal([])
    expect(record.erasedTo).to.equal(DUE + 1)
  })

  it('wipes its memory once before it states that a segment or a copy of a feature is gone', async () => {
    let copies = ['object']
    eraser.addPlace({ entries: () => copies.map(copy => waitingFor('stream', copy)) })
    eraser.start()
    await look()
    await look()
    expect([await left(), wipes]).to.deep.equal([['stream: object'], 1])

    copies = []
    expect([await left(), wipes]).to.deep.equal([[], 2])
    await look()
    expect(wipes).to.equal(2)
  })

  it('tries again to overwrite a file that readers had, and states nothing until then', async () => {
    overwriteFailures = 1
    eraser.start()
    await look()
    expect(steps).to.deep.equal(['replaced segment'])
    expect(await left()).to.deep.equal([REWRITTEN])

    // also if the segment itself is trimmed meanwhile
    record = { ...record, erasedTo: DUE + 1 }
    expect(await left()).to.deep.equal([REWRITTEN])
    for (let looks = 0; looks < 8; looks++) {
      await look()
    }
    expect(steps).to.deep.equal(['replaced segment', 'overwritten'])
    expect(await left()).to.deep.equal([])
  })

  it('releases the files that readers had while it still replaces others', async () => {
    replaceMs = READERS_MS
    others = ['first', 'second'].map(segment => ({ ...record, segment }))
    eraser.start()
    for (let looks = 0; looks < 3; looks++) {
      await look()
    }
    expect(steps.slice(0, 4)).to.deep.equal(['replaced first', 'replaced second', 'overwritten', 'replaced segment'])
  })

  it('replaces a segment that is sealed meanwhile before it waits for readers', async () => {
    replaceMs = 1_000
    eraser.start()
    eraser.wake()
    await clock.advance(replaceMs / 2)
    others = [{ ...record, segment: 'late' }]
    await clock.advance(READERS_MS)

    expect(steps).to.deep.equal(['replaced segment', 'replaced late'])
  })

  it('destroys nothing while its clock differs from those of most nodes', async () => {
    isClockGood = false
    eraser.start()
    await look()
    expect(steps).to.deep.equal([])
    isClockGood = true
    await look()
    expect(steps).to.include('replaced segment')
  })

  it('has damaged segments repaired, which never keep the others waiting', async () => {
    record = { ...record, number: 99 }
    others = Array.from({ length: 64 }, (_, number) => ({ ...record, segment: `damaged ${number}`, number }))
    damaged = new Set(others.map(({ segment }) => segment))
    eraser.start()
    for (let looks = 0; looks < 8; looks++) {
      await look()
    }
    expect(steps).to.include('reported damaged 63')
    expect(record.erasedTo).to.equal(DUE + 1)
  })

  it('deletes a damaged file with such data if it has a complete copy, and names one that it can not read', async () => {
    record = { ...record, erasedTo: DUE + 1 }
    const header = {
      stream: 'stream',
      segment: 'segment',
      descriptor: { baseHeight: 0, settings: { name: 'orders', erasable: true } }
    } as unknown as QuarantinedFile['header']
    quarantined = [{ name: 'a.data', header }, { name: 'b.data' }]
    expect(await left()).to.deep.equal([
      `stream: ${DAMAGED}`,
      'all: the damaged file quarantined/b.data may have the data. An operator has to delete it'
    ])
    eraser.start()
    await look()
    expect(steps).to.deep.equal(['removed a.data'])
  })

  it('deletes a damaged file of a compacted segment, which may have earlier values of an erased key', async () => {
    record = { ...record, erasedTo: DUE + 1 }
    const descriptor = { number: 1, baseHeight: 5, settings: { name: 'table', erasable: true } }
    quarantined = [{ name: 'a.data', header: { stream: 'table', segment: 'compacted', descriptor } as never }]
    expect(await left()).to.deep.equal([`table: ${DAMAGED}`])
    eraser.start()
    await look()
    expect(steps).to.deep.equal(['removed a.data'])
  })

  it('names the journal until it is wiped, also if no segment here has the data any longer', async () => {
    record = { ...record, erasedTo: DUE + 1 }
    lastDue.set('deleted', DUE)
    isJournalWiped = false
    eraser.start()
    await look()
    expect(await left()).to.deep.equal(['deleted: the journal is being wiped'])

    isJournalWiped = true
    await look()
    expect(await left()).to.deep.equal([])
  })
})
