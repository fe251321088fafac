import { spawnSync } from 'node:child_process'
import { expect } from 'chai'
import { DELAY_MS_MAX, systemClock } from '../../src/base/clock.js'
import { arm, YOUNG_MS } from '../../src/base/system-timers.js'

describe("the system's clock", () => {
  const { setTimeout: realTimeout } = globalThis
  let timers: Array<{ call: () => void, ms: number }>

  beforeEach(() => {
    timers = []
    globalThis.setTimeout = ((call: () => void, ms: number) => {
      timers.push({ call, ms })
      return realTimeout(() => {}, 0)
    }) as typeof setTimeout
  })
  afterEach(() => {
    globalThis.setTimeout = realTimeout
  })

  it('waits longer than a system timer can, with several timers in sequence', () => {
    let calls = 0
    arm(2 * DELAY_MS_MAX + 5, () => {
      calls++
    })
    for (const ms of [DELAY_MS_MAX, DELAY_MS_MAX, 5]) {
      expect(calls).to.equal(0)
      expect(timers.at(-1)!.ms).to.equal(ms)
      timers.at(-1)!.call()
    }

    expect(calls).to.equal(1)
    expect(timers.length).to.equal(3)
  })

  it('sets a timer without delay for a time that has passed', () => {
    systemClock.after(-0.01, () => {})

    expect(timers.map(({ ms }) => ms)).to.deep.equal([0])
  })

  it("follows the machine's clock when that is set", () => {
    const { now } = Date
    const hourMs = 3_600_000
    try {
      for (const setBy of [0, hourMs, -hourMs, 0]) {
        Date.now = () => now() + setBy
        const beforeMs = now()
        expect(systemClock.nowMicros() / 1000 - setBy).to.be.within(beforeMs - 100, now() + 100)
      }
    } finally {
      Date.now = now
    }
    const steps = Array.from({ length: 1_000 }, () => systemClock.nowMicros())
    expect(new Set(steps).size, 'finer than a millisecond').to.be.above(10)
  })

  it('never fires immediately because a delay is too long', async () => {
    const stop = new AbortController()
    for (const ms of [2 ** 31, 2 ** 53 - 1, Infinity]) {
      systemClock.after(ms, () => {})
      systemClock.delay(ms, stop.signal).catch(() => {})
      expect(systemClock.timeout(ms).aborted).to.equal(false)
    }
    stop.abort()
    await new Promise(resolve => realTimeout(resolve, 2 * YOUNG_MS))

    expect(timers.filter(({ ms }) => ms > DELAY_MS_MAX / 2)).to.have.length(6)
    expect(timers.every(({ ms }) => ms <= DELAY_MS_MAX)).to.equal(true)
  })

  it('runs deferred calls of one turn together, before anything that they cause', async () => {
    const done: string[] = []
    systemClock.defer(() => {
      done.push('first')
      queueMicrotask(() => {
        done.push('after all')
      })
    })
    const takeBack = systemClock.defer(() => {
      done.push('taken back')
    })
    systemClock.defer(() => {
      done.push('last')
    })
    takeBack()
    await new Promise<void>(resolve => {
      systemClock.defer(resolve)
    })

    expect(done).to.deep.equal(['first', 'last', 'after all'])
  })

  it('runs the other deferred calls if one of them throws', () => {
    const program = `
      import { systemClock } from ${JSON.stringify(new URL('../../src/base/clock.js', import.meta.url).href)}
      process.on('uncaughtException', err => { console.log(err.message) })
      systemClock.defer(() => { throw new Error('thrown') })
      systemClock.defer(() => { console.log('done') })`

    expect(spawnSync(process.execPath, ['--input-type=module', '--eval', program], { encoding: 'utf8' }).stdout).to
      .equal('thrown\ndone\n')
  })
})
