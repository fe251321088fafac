import { expect } from 'chai'
import { CATCH_UP_MS, CatchUpGate, PAUSE_MS } from '../../src/node/components/catch-up-gate.js'
import { ManualClock } from '../manual-clock.js'

describe('the gate before data that may have been erased', () => {
  let clock: ManualClock
  let wallAheadMs: number
  let sample: () => void
  let attempts: Array<PromiseWithResolvers<void>>
  let catalogStream: { isRead: boolean, catchUp: () => Promise<void> }
  let gate: CatchUpGate

  beforeEach(() => {
    clock = new ManualClock()
    wallAheadMs = 0
    attempts = []
    catalogStream = {
      isRead: true,
      catchUp: async () => {
        attempts.push(Promise.withResolvers())
        await attempts.at(-1)!.promise
      }
    }
    const onSample = (listener: () => void): () => void => {
      sample = listener
      return () => {}
    }
    const nowMicros = clock.nowMicros.bind(clock)
    const machineClock = Object.assign(clock, { nowMicros: () => nowMicros() + 1000 * wallAheadMs })
    gate = new CatchUpGate({
      cluster: 'cluster',
      catalogStream,
      heads: { confirm: async () => true, isInformed: () => true },
      pressure: { onSample },
      machineClock
    })
    gate.start()
    sample()
  })
  afterEach(() => {
    gate.stop()
  })

  /** Lets time pass while the node runs. */
  async function run (ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      await clock.advance(100)
      sample()
    }
  }

  it('is open while the node runs, and after a shorter pause than its limit', async () => {
    await run(5_000)
    await clock.advance(PAUSE_MS - 1)

    expect([gate.pending(), attempts.length]).to.deep.equal([undefined, 0])
  })

  it('is closed after a pause until the node has caught up, even before any timer has fired', async () => {
    await clock.advance(PAUSE_MS)
    const pending = gate.pending()
    attempts[0]!.reject(new Error('not connected yet'))
    await run(2_000)
    expect(gate.pending()).to.equal(pending).and.be.instanceOf(Promise)

    attempts[1]!.resolve()
    await pending
    expect(gate.pending()).to.equal(undefined)
  })

  it('is closed after a suspend, during which only the wall clock has moved', () => {
    wallAheadMs = PAUSE_MS

    expect(gate.pending()).to.be.instanceOf(Promise)
  })

  it('stays closed if the node is paused again while it catches up', async () => {
    await clock.advance(PAUSE_MS)
    const first = gate.pending()
    await clock.advance(PAUSE_MS)
    sample()
    attempts[0]!.resolve()
    await first

    expect(gate.pending()).to.be.instanceOf(Promise)
  })

  it("opens after ten seconds if the catalog can't be read since the start", async () => {
    catalogStream.isRead = false
    const passing = gate.passed()
    await run(CATCH_UP_MS - 100)
    expect(gate.pending()).to.be.instanceOf(Promise)

    await run(100)
    await passing
    expect(gate.pending()).to.equal(undefined)
  })
})
