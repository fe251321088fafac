import { expect } from 'chai'
import { nextTurn } from '../../src/base/clock.js'
import { OverloadedError } from '../../src/base/errors.js'
import { Pressure } from '../../src/base/pressure.js'
import { Admission, Lane } from '../../src/protocols/wire/admission.js'
import { CREDIT_MS } from '../../src/protocols/wire/fair-queue.js'
import { ManualClock } from '../manual-clock.js'
import type { Demand } from '../../src/protocols/wire/admission.js'

/** A clock whose timers are as late as the test says. */
class LateClock extends ManualClock {
  lateMs = 0
  /** the time that work has taken, during which no timer could fire */
  workedMs = 0

  override nowMs (): number {
    return super.nowMs() + this.workedMs
  }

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
    const test = { begun, dropped, ends } // Requests that remain must not disturb the next test.
    for (let index = 0; index < count; index++) {
      admission.run(lane, demand, async () => {
        test.begun.push(name)
        await new Promise<void>(resolve => test.ends.push(resolve))
      }).catch((err: unknown) => test.dropped.push(err instanceof OverloadedError ? name : String(err)))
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
    ask(new Lane('first'), 'first', 16)
    expect(begun.splice(0)).to.have.length(16)
    await clock.advance(0)
  }

  it('is busy if its timers are at least 2 ms late', async () => {
    const states = []
    for (const lateMs of [1, 3]) {
      clock.lateMs = lateMs
      await clock.advance(5_000)
      states.push([pressure.isBusy, pressure.isOverloaded])
    }

    expect(states).to.deep.equal([[false, false], [true, false]])
  })

  it('is only starved if its timers are at least 60 ms late', async () => {
    const states = []
    for (const lateMs of [50, 70]) {
      clock.lateMs = lateMs
      await clock.advance(5_000)
      states.push([pressure.isOverloaded, pressure.isStarved])
    }

    expect(states).to.deep.equal([[true, false], [true, true]])
  })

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
      ask(new Lane('waiting'), 'waiting', accepted === 0 ? 1 : 0)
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

  it('doubles the requests in progress with each round that finishes quickly', async () => {
    ask(new Lane('a'), 'a', 1_000)
    const rounds = []
    for (let round = 0; round < 4; round++) {
      await turns(10)
      rounds.push(ends.length)
      await finish(ends.length)
    }

    expect(rounds).to.deep.equal([16, 25, 50, 100])
  })

  it('begins ever more requests that are slow although it is calm', async () => {
    ask(new Lane('a'), 'a', 1_000)
    await clock.advance(0)
    expect(begun).to.have.length(16)
    await clock.advance(1_200)

    expect(begun).to.have.length(1_000)
  })

  it('forgets how many requests it could take once it is late', async () => {
    ask(new Lane('a'), 'a', 100)
    await clock.advance(1_000)
    await finish(100)
    await clock.advance(5_000)
    begun.length = 0
    await fill()
    ask(new Lane('b'), 'b', 1, { weight: 5 })

    expect([begun, admission.waiting]).to.deep.equal([[], 1])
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
    const [a, b] = [new Lane('a'), new Lane('b')]
    ask(a, 'a', 100)
    ask(b, 'b', 100)
    expect(begun.splice(0).join('')).to.equal('aaaabbbb')
    await finish(12)

    expect([begun.join(''), admission.waiting]).to.deep.equal(['abab', 188])
  })

  it('keeps neither a quiet client nor another node waiting', async () => {
    await fill()
    ask(new Lane('large'), 'large', 1, { bytes: 1024 * 1024 })
    ask(new Lane('quiet'), 'quiet')
    ask(undefined, 'node', 1, { bytes: 1024 * 1024 })

    expect(begun).to.deep.equal(['quiet', 'node'])
  })

  it('begins up to 1 MiB of appends to one stream together, without reordering them', async () => {
    await fill()
    const [a, b] = [new Lane('a'), new Lane('b')]
    a.cost = b.cost = 4
    ask(a, 'a to x', 1, { stream: 'x' })
    ask(b, 'b to y', 1, { stream: 'y' })
    ask(b, 'b to x', 1, { stream: 'x' })
    ask(b, 'large', 3, { stream: 'x', bytes: 400_000 })
    ask(b, 'after the large ones', 1, { stream: 'x' })
    await finish(1)

    expect(begun).to.deep.equal(['a to x', 'b to x', 'large', 'large'])
  })

  it('drops requests that are too late, or whose caller has left, without beginning them', async () => {
    await fill()
    const lane = new Lane('a')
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
    ask(new Lane('a'), 'a', 10)
    await clock.advance(10_200)

    expect(begun).to.have.length(10)
  })

  /** Queues slices that take this long each. They are all in `begun` once they have run. */
  function work (lane: Lane, name: string, count: number, ms: number, demand: Demand = {}): void {
    const test = { begun, clock } // Slices that remain must not disturb the next test.
    for (let index = 0; index < count; index++) {
      void admission.slice(lane, demand, () => {
        test.begun.push(name)
        test.clock.workedMs += ms
      })
    }
  }

  async function turns (count: number): Promise<void> {
    for (let turn = 0; turn < count; turn++) {
      await nextTurn(clock)
    }
  }

  const countOf = (name: string): number => begun.filter(each => each === name).length

  it('ends a turn of the event loop once requests have taken a few milliseconds', async () => {
    work(new Lane('a'), 'a', 10, 3, { weight: 5 })
    expect(begun).to.have.length(2)
    await turns(1)

    expect(begun).to.have.length(4)
  })

  it('gives clients equal time, not equal numbers of requests', async () => {
    work(new Lane('slow'), 'slow', 100, 8, { weight: 5 })
    work(new Lane('fast'), 'fast', 400, 2, { weight: 5 })
    await turns(40)

    expect(8 * countOf('slow')).to.be.closeTo(2 * countOf('fast'), CREDIT_MS).and.above(100)
  })

  it('gives a client no more time for having more connections', async () => {
    for (let connection = 0; connection < 10; connection++) {
      work(new Lane('many'), 'many', 20, 4, { weight: 5 })
    }
    work(new Lane('one'), 'one', 200, 4, { weight: 5 })
    await turns(99)

    expect([countOf('many'), countOf('one')]).to.deep.equal([50, 50])
  })

  it('lets a client that was idle go first, but only for a limited time', async () => {
    work(new Lane('busy'), 'b', 100, 4, { weight: 5 })
    await turns(50)
    begun.length = 0
    work(new Lane('idle'), 'i', 100, 4, { weight: 5 })
    await turns(12)

    expect(begun.join('')).to.equal('iiiiiibibibi')
  })

  it("doesn't hold a pause of the process against the quiet client whose request it has hit", async () => {
    const quiet = new Lane('quiet')
    work(new Lane('busy'), 'b', 100, 4, { weight: 5 })
    await turns(20)
    work(quiet, 'q', 1, 90)
    begun.length = 0
    work(quiet, 'q', 1, 0)
    await turns(1)

    expect(begun.join('')).to.equal('qb')
  })

  it('holds back a lane for its quota, in order, while the other lanes continue', async () => {
    const [held, other] = [new Lane('a'), new Lane('a')]
    let holdMs = 250
    ask(held, 'held', 1, { stream: 'x', holdMs: () => holdMs })
    ask(held, 'behind', 1, { stream: 'x' })
    ask(other, 'other', 5, { stream: 'x' })
    await clock.advance(200)
    expect(begun.splice(0)).to.deep.equal(Array(5).fill('other'))

    holdMs = 0
    await clock.advance(100)
    expect(begun).to.deep.equal(['held', 'behind'])
  })

  describe('with long work', () => {
    const LONG = { isLong: () => true }
    const write = (): void => ask(new Lane('writer'), 'append', 1, { stream: 'x' })

    it("doesn't rest while it is calm and has no writers", async () => {
      ask(new Lane('a'), 'large', 2, LONG)
      work(new Lane('b'), 'slice', 3, 2, LONG)
      await turns(3)

      expect([countOf('large'), countOf('slice')]).to.deep.equal([2, 3])
    })

    /** Returns how many pieces of 512 KiB are sent in this time, alongside an append every 4 ms. */
    async function piecesBesideWriter (pieceMs: number, ms: number): Promise<number> {
      const endMs = clock.nowMs() + ms
      write()
      work(new Lane('reader'), 'piece', 1_000, pieceMs, { ...LONG, bytes: 512 * 1024 })
      while (clock.nowMs() < endMs) {
        await finish(1)
        await clock.advance(4)
        write()
      }

      return countOf('piece')
    }

    it('rests after a slice for fifteen times as long as the slice has taken, while it has writers', async () => {
      write()
      work(new Lane('a'), 'a', 1, 1, LONG)
      work(new Lane('b'), 'b', 2, 1, LONG)
      await clock.advance(7)
      write()
      await clock.advance(7)
      write()
      expect(begun.splice(0)).to.deep.equal(['append', 'a', 'append', 'append'])

      await clock.advance(1)
      expect(begun.splice(0)).to.deep.equal(['b'])
    })

    for (const [pieceMs, pieces] of [[2, 20], [0.5, 80], [0.125, 320]] as const) {
      it(`gives a reader a sixteenth of the time alongside a writer, if a piece takes ${pieceMs} ms`, async () => {
        expect(await piecesBesideWriter(pieceMs, 640)).to.be.closeTo(pieces, pieces / 8)
      })
    }

    for (const role of ['master', 'follower']) {
      it(`sends a backlog faster than a bulk writer fills it, as a ${role}`, async () => {
        const bytes = 512 * 1024
        work(new Lane('reader'), 'piece', 1_000, 1, { ...LONG, bytes })
        for (let count = 0; count < 100; count++) {
          write()
          if (role === 'master') {
            ask(new Lane('bulk'), 'bulk', 1, { stream: 'y', bytes })
          } else {
            admission.noteWritten(bytes)
          }
          await finish(2)
          await clock.advance(2)
        }

        expect(countOf('piece')).to.be.within(150, 300)
      })
    }

    it('cuts the rest of slices short if no append has ended for 12 ms, but not that of large blocks', async () => {
      ask(new Lane('a'), 'large', 1, LONG)
      write()
      await clock.advance(100)
      await finish(2)
      ask(new Lane('a'), 'large', 1, LONG)
      work(new Lane('b'), 'slice', 2, 5, LONG)
      await turns(1)
      await clock.advance(11)
      expect(begun.splice(0)).to.deep.equal(['large', 'append', 'slice'])

      await clock.advance(1)
      expect(begun).to.deep.equal(['slice'])
    })

    it('sends one piece of a backlog in each turn, and still begins a quiet append', async () => {
      work(new Lane('reader'), 'piece', 3, 0, { ...LONG, bytes: 500_000 })
      write()
      expect(begun.splice(0)).to.deep.equal(['piece', 'append'])

      await turns(1)
      expect(begun).to.deep.equal(['piece'])
    })

    it('begins a large block after a rest that is as long as the block before has taken', async () => {
      write()
      await finish(1)
      ask(new Lane('a'), 'a', 1, LONG)
      ask(new Lane('b'), 'b', 1, LONG)
      await clock.advance(100)
      await finish(1)
      await clock.advance(99)
      expect(begun).to.deep.equal(['append', 'a'])

      await clock.advance(1)
      expect(begun).to.deep.equal(['append', 'a', 'b'])
    })

    it('lets a large block that never ends hold back other large blocks for two seconds, and no reader', async () => {
      await fill()
      await finish(16)
      ask(new Lane('a'), 'a', 1, LONG)
      ask(new Lane('b'), 'b', 1, LONG)
      work(new Lane('c'), 'slice', 1, 0, LONG)
      await clock.advance(2_079)
      expect(begun).to.deep.equal(['a', 'slice'])

      await clock.advance(1)
      expect(begun).to.deep.equal(['a', 'slice', 'b'])
    })
  })
})
