import { expect } from 'chai'
import * as fc from 'fast-check'
import { Sealing } from '../../src/actors/shard/sealing.js'
import { NoSpaceError, QuotaError, StreamUnavailableError } from '../../src/base/errors.js'
import { SealReason } from '../../src/chain/index.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import type { Reply } from '../../src/actors/runtime/actor.js'
import type { ParkedAppend, SealingOptions } from '../../src/actors/shard/sealing.js'
import type { Settings, Shard } from '../../src/chain/index.js'

/** A full segment of a stream that has used up its room; what is kept for less fits from segment 5 on. */
describe("a segment whose successor exceeds the stream's quota", () => {
  let clock: ManualClock
  let sealing: Sealing<ParkedAppend>
  let seals: SealReason[]
  let told: string[]
  let fits: boolean
  let needed: number
  let roomBytes: number
  let isReachable = true
  /** when it is known whether the stream may have another segment */
  let known: Promise<void> | undefined
  const replyAs = (name: string): Reply<never> => ({
    resolve: () => {
      told.push(`${name} done`)
    },
    reject: err => {
      told.push(`${name} ${err.name}`)
    }
  })
  const keptFrom = (number: number): { settings: Settings } => ({
    settings: { keptFrom: number } as unknown as Settings
  })

  beforeEach(async () => {
    ;[clock, seals, told, fits, needed, roomBytes, known] = [new ManualClock(), [], [], true, 5, 100, undefined]
    sealing = made()
    sealing.start(SealReason.full)
    sealing.park({ reply: replyAs('append') })
    await clock.advance(500)
    expect(seals).to.deep.equal([])
  })

  /** @param added - a node that the next segment adds, and that drains once the votes have been asked for */
  function made (added?: string): Sealing<ParkedAppend> {
    let draining: string | undefined
    const next = ['this node', ...added == null ? [] : [added]]

    return new Sealing({
      clock,
      compareClocks: () => undefined,
      log: memoryLog(),
      stream: 'a stream',
      self: 'this node',
      descriptor: { number: 9, settings: {}, shards: [{ peerId: 'this node' }] },
      store: {
        usedBytes: 100,
        roomBytes: 100,
        end: 10,
        header: { segment: 'the ninth', descriptor: { number: 9, baseHeight: 0, capacity: 65_536 } }
      },
      placement: {
        canSpreadBetter: () => false,
        reserve: async () => {
          if (!isReachable) {
            throw new StreamUnavailableError('a stream')
          }
          if (roomBytes === 0) {
            throw new NoSpaceError(100, roomBytes)
          }
          return { shards: next.map(peerId => ({ peerId })), promised: next }
        },
        release: async () => {},
        shardsOn: () => undefined,
        inNextCells: (shards: readonly unknown[]) => [...shards],
        isOnThisNode: () => false,
        mayHave: (shards: readonly Shard[]) => shards.every(({ peerId }) => peerId !== draining)
      },
      lost: () => new Set(),
      assigned: () => undefined,
      master: () => 'this node',
      isMaster: () => true,
      isSealAppended: () => seals.length > 0,
      hasRoomFor: () => fits,
      keptAfter: (_: SealReason, settings?: { keptFrom?: number }) =>
        settings?.keptFrom == null ? undefined : { number: settings.keptFrom },
      mayGrow: async (kept = 0) => {
        await known
        if (kept < needed) {
          throw new QuotaError('disk space', 1, 'somebody', '*')
        }
      },
      fenced: (settings: Settings) => settings,
      collectVotes: () => {
        draining = added
      },
      appendSeal: ({ reason }: { reason: SealReason }) => {
        seals.push(reason)
      },
      onError: (err: Error) => {
        throw err
      }
    } as unknown as SealingOptions)
  }

  it("isn't sealed for a move to a node that has begun to drain since the votes", async () => {
    needed = 0
    sealing.stop(new Error('Another segment takes its place'))
    told = []
    made('the leaving node').start(SealReason.moved, replyAs('move') as Reply<undefined>)
    await pass(500)

    expect(seals).to.deep.equal([])
    expect(told).to.deep.equal(['move BusyError'])
  })

  it('is sealed once there is storage, whatever other seals were requested, and all callers get an answer', async () => {
    const wishes = fc.oneof(
      fc.constantFrom(SealReason.full, SealReason.moved).map(reason => ({
        reason,
        kept: undefined,
        fits: true,
        waitMs: 0
      })),
      fc.record({
        reason: fc.constant(SealReason.settings),
        kept: fc.integer({ min: 0, max: 9 }),
        fits: fc.boolean(),
        waitMs: fc.constant(0)
      }),
      fc.constantFrom(0, 250, 4_000).map(waitMs => ({ reason: undefined, kept: undefined, fits: true, waitMs }))
    )
    await fc.assert(
      fc.property(fc.array(wishes, { minLength: 1, maxLength: 6 }), async list => {
        ;[clock, seals, told, fits, needed] = [new ManualClock(), [], [], true, 5]
        const one = made()
        let wanted = 0
        for (const { reason, kept, waitMs, ...wish } of list) {
          fits = wish.fits
          if (reason == null) {
            await pass(waitMs)
          } else if (seals.length === 0) {
            one.start(reason, replyAs(`${wanted++}`) as Reply<undefined>, kept == null ? {} : keptFrom(kept))
          }
        }
        needed = 0
        await pass(2_000)
        one.done()
        expect(seals).to.have.length(one.isOn ? 1 : 0)
        expect(told).to.have.length(wanted)
      }),
      { numRuns: 300 }
    )
  })

  async function pass (ms: number): Promise<void> {
    for (let passed = 0; passed <= ms; passed += 250) {
      await clock.advance(250)
    }
  }

  it('can still be locked, and waiting appends get an error', async () => {
    sealing.start(SealReason.locked, replyAs('lock') as Reply<undefined>)
    sealing.done()
    expect(seals).to.deep.equal([SealReason.locked])
    expect(told).to.deep.equal(['append StreamLockedError', 'lock done'])
  })

  it('can be locked during the quota check, whose result is then ignored', async () => {
    await pass(4_000)
    const asked = Promise.withResolvers<void>()
    known = asked.promise
    await clock.advance(250)
    sealing.start(SealReason.locked, replyAs('lock') as Reply<undefined>)
    asked.resolve()
    await clock.advance(0)
    sealing.done()
    expect(seals).to.deep.equal([SealReason.locked])
    expect(told).to.deep.equal(['append QuotaError', 'lock done'])
  })

  it('can be trimmed during the quota check, and the next check counts the trimmed storage', async () => {
    await pass(4_000)
    const asked = Promise.withResolvers<void>()
    known = asked.promise
    await clock.advance(250)
    sealing.start(SealReason.trimmed, replyAs('trim') as Reply<undefined>, {
      firstKept: { id: 'the seventh', number: 7, height: 7 }
    })
    asked.resolve()
    await pass(500)
    sealing.done()
    expect(seals).to.deep.equal([SealReason.full])
    expect(told).to.deep.equal(['append QuotaError', 'trim done'])
  })

  it('accepts settings that fit the quota, and rejects others with the reason', async () => {
    sealing.start(SealReason.settings, replyAs('first') as Reply<undefined>, keptFrom(2))
    await clock.advance(0)
    expect(told).to.deep.equal(['first QuotaError'])
    await clock.advance(500)
    sealing.start(SealReason.settings, replyAs('second') as Reply<undefined>, keptFrom(7))
    await clock.advance(500)
    expect(seals).to.deep.equal([SealReason.settings])
  })

  it('continues to wait when the requested settings do not fit into its seal', async () => {
    fits = false
    sealing.start(SealReason.settings, replyAs('settings') as Reply<undefined>, keptFrom(7))
    await clock.advance(500)
    expect(seals).to.deep.equal([])
    needed = 0
    await clock.advance(500)
    expect(seals).to.deep.equal([SealReason.full])
  })

  it('is sealed for a reason that was requested before the quota check failed', async () => {
    sealing.start(SealReason.settings, replyAs('settings') as Reply<undefined>, keptFrom(2))
    await clock.advance(0)
    // the segment waits again, and has not asked yet
    sealing.start(SealReason.locked, replyAs('lock') as Reply<undefined>)
    await clock.advance(500)
    expect(seals).to.deep.equal([SealReason.locked])
  })

  it('tells its callers that nodes are unreachable, and is sealed once they are back', async () => {
    ;[isReachable, needed] = [false, 0]
    await pass(4_000)
    isReachable = true
    expect(told).to.deep.equal(['append StreamUnavailableError'])
    await pass(500)
    expect(seals).to.deep.equal([SealReason.full])
  })

  it('returns an error to all callers when the disks have no space either', async () => {
    roomBytes = 0
    needed = 0
    sealing.start(SealReason.trimmed, replyAs('trim') as Reply<undefined>)
    sealing.start(SealReason.moved, replyAs('move') as Reply<undefined>)
    await pass(4_000)
    expect(told).to.deep.equal(['append NoSpaceError', 'trim NoSpaceError', 'move NoSpaceError'])
    roomBytes = 100
    await pass(500)
    expect(seals).to.have.length(1)
  })

  it('can be locked though the disks have no space, since that needs none', async () => {
    ;[roomBytes, needed] = [0, 0]
    sealing = made()
    sealing.start(SealReason.full)
    sealing.park({ reply: replyAs('append') })
    await clock.advance(250)
    sealing.start(SealReason.locked, replyAs('lock') as Reply<undefined>)
    await pass(4_000)
    sealing.done()
    expect(seals).to.deep.equal([SealReason.locked])
    expect(told).to.deep.equal(['append StreamLockedError', 'lock done'])
  })

  it('handles other requests meanwhile, and only a change of settings gets the quota error', async () => {
    sealing.start(SealReason.settings, replyAs('settings') as Reply<undefined>, keptFrom(2))
    sealing.start(SealReason.locked, replyAs('lock') as Reply<undefined>)
    await clock.advance(0)
    sealing.done()
    expect(seals).to.deep.equal([SealReason.locked])
    expect(told).to.deep.equal(['settings QuotaError', 'append StreamLockedError', 'lock done'])
  })
})
