import { createHook } from 'node:async_hooks'
import { expect } from 'chai'
import { callAfter, YOUNG_MS } from '../../src/base/system-timers.js'

async function after (ms: number): Promise<void> {
  await new Promise<void>(resolve => {
    callAfter(ms, resolve)
  })
}

describe('the timers of the system', () => {
  it('shares one timer of Node.js among a thousand time limits that are cancelled early', () => {
    let created = 0
    const hook = createHook({
      init (_id, type) {
        created += Number(type === 'Timeout')
      }
    }).enable()
    for (let count = 0; count < 1000; count++) {
      callAfter(2 * YOUNG_MS + count, () => expect.fail('it was cancelled'))()
    }
    hook.disable()

    expect(created).to.be.at.most(1)
  })

  it('calls neither a timer that was cancelled while young, nor one that was cancelled later', async () => {
    const called: string[] = []
    callAfter(10 * YOUNG_MS, () => called.push('young'))()
    const disarm = callAfter(10 * YOUNG_MS, () => called.push('old'))
    callAfter(10 * YOUNG_MS, () => called.push('kept'))
    await after(2 * YOUNG_MS)
    disarm()
    await after(10 * YOUNG_MS)

    expect(called).to.deep.equal(['kept'])
  })

  it('calls overdue timers in the order of their times after a stall', async () => {
    const called: number[] = []
    for (const ms of [50, 40, 45]) {
      callAfter(ms, () => called.push(ms))
    }
    const last = after(55)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60)
    await last

    expect(called).to.deep.equal([40, 45, 50])
  })

  it("doesn't call a young timer before its time", async () => {
    const beganMs = performance.now()
    await after(5 * YOUNG_MS)

    // The timers of Node.js count from the beginning of the event loop's turn.
    expect(performance.now() - beganMs).to.be.above(4 * YOUNG_MS)
  })
})
