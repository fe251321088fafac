import { expect } from 'chai'
import { OverloadedError } from '../../src/base/errors.js'
import { Pressure } from '../../src/base/pressure.js'
import { Admission, Lane } from '../../src/protocols/wire/admission.js'
import { ManualClock } from '../manual-clock.js'
import type { Demand } from '../../src/protocols/wire/admission.js'

/** A clock whose timers are as late as the test says. */
class LateClock extends ManualClock {
  lateMs = 0

  override after (ms: number, call: () => void): () => void {
    return super.after(ms + this.lateMs, call)
  }
}

describe('a node under pressure', () => {
  let clock: LateClock
  let pressure: Pressure
  let admission: Admission
  let begun: string[]
  let dropped: string[]
  let ends: Array<() => void>

  beforeEach(() => {
    clock = new LateClock()
    pressure = new Pressure(clock)
    admission = new Admission({ clock, pressure })
    ;[begun, dropped, ends] = [[], [], []]
    pressure.start()
  })

  function ask (lane: Lane | undefined, name: string, count = 1, demand: Demand = {}): void {
    for (let index = 0; index < count; index++) {
      admission.run(lane, demand, async () => {
        begun.push(name)
        await new Promise<void>(resolve => ends.push(resolve))
      }).catch((err: unknown) => dropped.push(err instanceof OverloadedError ? name : String(err)))
    }
  }

  async function finish (count: number): Promise<void> {
    ends.splice(0, count).forEach(end => end())
    await clock.advance(0)
  }

  /** Makes the node late, and uses up its limit. */
  async function fill (): Promise<void> {
    clock.lateMs = 80
    await clock.advance(2_000)
    ask(new Lane(), 'first', 16)
    expect(begun.splice(0)).to.have.length(16)
    await clock.advance(0)
  }

  it('is not overloaded by a single stall', async () => {
    clock.lateMs = 5_000
    await clock.advance(450)
    clock.lateMs = 0
    await clock.advance(5_450)

    expect([pressure.delayMs, pressure.isOverloaded]).to.deep.equal([15, false])
  })

  it('begins no request while connections arrive, up to a limit', async () => {
    await fill()
    await finish(16)
    const turns: Array<() => void> = []
    clock.defer = call => {
      turns.push(call)
      return () => {}
    }
    let accepted = 0
    for (; begun.length === 0; accepted++) {
      admission.accepted()
      ask(new Lane(), 'waiting', accepted === 0 ? 1 : 0)
      turns.splice(0).forEach(call => call())
    }

    expect(accepted).to.equal(65)
  })

  it('reports overload once it has lasted, and no longer soon after its end', async () => {
    await fill()
    expect([pressure.isOverloaded, pressure.overloadedMs]).to.deep.equal([true, undefined])
    await clock.advance(3_000)
    expect(pressure.overloadedMs).to.equal(3_820)
    clock.lateMs = 0
    await clock.advance(1_400)

    expect([pressure.isOverloaded, pressure.overloadedMs]).to.deep.equal([false, undefined])
  })

  it('begins any number of requests while it is calm, some in each turn', async () => {
    ask(new Lane(), 'a', 50)
    expect(begun).to.have.length(32)
    await clock.advance(0)

    expect(begun).to.have.length(50)
  })

  it('has no limit again once it has calmed down', async () => {
    await fill()
    await finish(16)
    clock.lateMs = 0
    await clock.advance(2_000)
    ask(new Lane(), 'a', 50)
    await clock.advance(0)

    expect(begun).to.have.length(50)
  })

  it('takes its samples on time, however often work is announced', async () => {
    let samples = 0
    pressure.onSample(() => samples++)
    for (let ms = 0; ms < 100; ms += 10) {
      pressure.expectWork()
      await clock.advance(10)
    }

    expect(samples).to.equal(5)
  })

  it('lets clients take turns, and begins a request for each that ends', async () => {
    await fill()
    const [a, b] = [new Lane(), new Lane()]
    ask(a, 'a', 100)
    ask(b, 'b', 100)
    expect(begun.splice(0).join('')).to.equal('aaaabbbb')
    await finish(12)

    expect([begun.join(''), admission.waiting]).to.deep.equal(['abab', 188])
  })

  it('keeps neither a quiet client nor another node waiting', async () => {
    await fill()
    ask(new Lane(), 'large', 1, { bytes: 1024 * 1024 })
    ask(new Lane(), 'quiet')
    ask(undefined, 'node', 1, { bytes: 1024 * 1024 })

    expect(begun).to.deep.equal(['quiet', 'node'])
  })

  it('begins small appends to one stream together, without reordering them', async () => {
    await fill()
    const [a, b] = [new Lane(), new Lane()]
    a.cost = b.cost = 4
    ask(a, 'a to x', 1, { stream: 'x' })
    ask(b, 'b to y', 1, { stream: 'y' })
    ask(b, 'b to x', 1, { stream: 'x' })
    ask(b, 'large', 1, { stream: 'x', bytes: 100_000 })
    ask(b, 'after the large one', 1, { stream: 'x' })
    await finish(1)

    expect(begun).to.deep.equal(['a to x', 'b to x'])
  })

  it('drops requests that are too late, or whose caller has left, without beginning them', async () => {
    await fill()
    const lane = new Lane()
    lane.cost = 4
    ask(lane, 'left', 1, { isAbandoned: () => true })
    ask(lane, 'late', 1, { timeoutMs: 100 })
    ask(lane, 'patient', 1, { timeoutMs: 10_000 })
    await clock.advance(300)
    expect(dropped, 'although no request has ended').to.deep.equal(['left', 'late'])
    await finish(1)

    expect([dropped, begun]).to.deep.equal([['left', 'late'], ['patient']])
  })

  it('is not blocked by requests that never end', async () => {
    await fill()
    ask(new Lane(), 'a', 10)
    await clock.advance(10_200)

    expect(begun).to.have.length(10)
  })
})
