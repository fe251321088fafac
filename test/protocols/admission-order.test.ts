/** Any mix of requests passes `Admission` in order, as those of native clients and of Kafka's clients do. */
import { expect } from 'chai'
import * as fc from 'fast-check'
import { OverloadedError } from '../../src/base/errors.js'
import { Pressure } from '../../src/base/pressure.js'
import { Admission, Lane } from '../../src/protocols/wire/admission.js'
import { ManualClock } from '../manual-clock.js'

const LANES = 4
const LARGE_BYTES = 8 * 1024 * 1024

const requests = fc.record({
  lane: fc.nat(LANES - 1),
  stream: fc.constantFrom('orders', 'invoices', undefined),
  bytes: fc.constantFrom(100, 100, 100, 100_000, LARGE_BYTES),
  /** how long the request is in progress */
  takesMs: fc.constantFrom(0, 5, 300),
  /** how long its client's quota is used up when it arrives */
  heldMs: fc.constantFrom(0, 0, 0, 0, 150),
  timeoutMs: fc.constantFrom(undefined, undefined, 200),
  pauseAfterMs: fc.constantFrom(0, 0, 0, 1, 50)
})
const scenarios = fc.record({
  isLate: fc.boolean(),
  requests: fc.array(requests, { minLength: 1, maxLength: 60, size: 'max' }),
  /** when each lane's connection closes */
  closesMs: fc.array(fc.option(fc.nat(500), { nil: Infinity, freq: 2 }), { minLength: LANES, maxLength: LANES })
})

describe('requests of mixed sizes, under overload and quotas', () => {
  it('begin in their order, and each is carried out or refused, whenever its connection closes', async () => {
    await fc.assert(fc.property(scenarios, async ({ isLate, requests, closesMs }) => {
      const clock = new ManualClock()
      const startMs = clock.nowMs()
      const pressure = Object.defineProperty(new Pressure(clock), 'isLate', { value: isLate })
      const admission = new Admission({ clock, pressure })
      const lanes = closesMs.map((_, index) => new Lane(`client ${index % 2}`))
      const begun: number[] = []
      const outcomes = new Map<number, unknown>()
      pressure.start()

      for (const [index, { lane, stream, bytes, takesMs, heldMs, timeoutMs, pauseAfterMs }] of requests.entries()) {
        const freeMs = clock.nowMs() + heldMs
        const demand = {
          ...stream == null ? {} : { stream },
          bytes,
          timeoutMs,
          isLong: () => bytes === LARGE_BYTES,
          holdMs: () => Math.max(0, freeMs - clock.nowMs()),
          isAbandoned: () => clock.nowMs() - startMs >= closesMs[lane]!
        }
        admission.run(lanes[lane], demand, async () => {
          begun.push(index)
          expect(clock.nowMs(), 'the end of its quota').to.be.at.least(freeMs)
          await new Promise<void>(resolve => clock.after(takesMs, resolve))
        }).then(() => outcomes.set(index, 'done'), (err: unknown) => outcomes.set(index, err))
        if (pauseAfterMs > 0) {
          await clock.advance(pauseAfterMs)
        }
      }
      for (let seconds = 0; seconds < 60 && outcomes.size < requests.length; seconds++) {
        await clock.advance(1_000)
      }

      requests.forEach(({ lane, stream, timeoutMs }, index) => {
        if (begun.includes(index) || (timeoutMs == null && closesMs[lane] === Infinity)) {
          expect(outcomes.get(index)).to.equal('done')
        } else {
          expect(outcomes.get(index)).to.be.instanceOf(OverloadedError)
        }
        const alike = begun.filter(other => requests[other]!.lane === lane && requests[other]!.stream === stream)
        expect(alike).to.deep.equal([...new Set(alike)].sort((a, b) => a - b))
      })
      expect([admission.waiting, ...lanes.map(({ cost }) => cost)]).to.deep.equal([0, 0, 0, 0, 0])
    }))
  })
})
