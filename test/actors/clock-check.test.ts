import { expect } from 'chai'
import { ClockCheck } from '../../src/actors/maintenance/clock-check.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import type { ShardPeers } from '../../src/actors/ports.js'

const DAY_MS = 86_400_000

describe("a node's time", () => {
  /** by how much the wall's clock of this node, and those of the others, are wrong, ms; undefined: it doesn't answer */
  let wrongMs: number
  let others: Array<number | undefined>
  let clock: ManualClock
  let check: ClockCheck
  let asked: number
  let log: ReturnType<typeof memoryLog>

  beforeEach(() => {
    wrongMs = 0
    asked = 0
    log = memoryLog()
    others = [0, 0]
    clock = new ManualClock()
    const right = clock.nowMicros.bind(clock)
    clock.nowMicros = () => right() + 1000 * wrongMs
    const peers = {
      cells: () => ['self', ...others.keys()].map(peerId => ({ peerId: String(peerId) })),
      isUp: () => true,
      room: async (peer: string) => {
        asked++
        const otherMs = others[Number(peer)]
        if (otherMs == null) {
          throw new Error('away')
        }
        return { clockMs: clock.nowMs() + otherMs }
      }
    } as unknown as ShardPeers
    check = new ClockCheck({ self: 'self', peers, machineClock: clock, log })
  })

  /** by how much the node's time is wrong now, ms */
  const off = (): number => check.clock.nowMicros() / 1000 - clock.nowMs()

  it('is that of most nodes while its own clock is far off, and its own again once that is right', async () => {
    await check.compare()
    wrongMs = 30 * DAY_MS
    expect(off(), 'not compared yet').to.equal(0)
    await check.compare()
    expect(off(), 'found to be wrong').to.equal(0)

    wrongMs = 20
    expect(off(), 'corrected').to.equal(20)
  })

  it('follows most nodes from the first comparison on, if its clock was already wrong', async () => {
    wrongMs = 30 * DAY_MS
    others = [7, 7]
    expect(off()).to.equal(wrongMs)
    await check.compare()

    expect(off()).to.equal(7)
  })

  it('lets no caller overtake those that wait for the first comparisons', async () => {
    const order: number[] = []
    const pass = async (number: number): Promise<void> => {
      await check.compareIfUnknown()
      order.push(number)
    }
    const first = pass(1)
    const second = pass(2)
    await first
    await Promise.all([second, pass(3)])

    expect(order).to.deep.equal([1, 2, 3])
    expect(check.compareIfUnknown()).to.equal(undefined)
  })

  it('starts a comparison when it is read: at first, after a jump, and every two minutes', async () => {
    const compared = async (): Promise<number> => {
      off()
      await new Promise(setImmediate)
      return asked
    }
    expect([await compared(), await compared()]).to.deep.equal([2, 2])
    wrongMs = DAY_MS
    await clock.advance(1_000)
    expect([await compared(), await compared()], 'jumped').to.deep.equal([4, 4])
    wrongMs = 0
    await check.compare()
    await clock.advance(60_000)
    expect(await compared(), 'known to be right').to.equal(6)
    await clock.advance(60_000)
    expect(await compared()).to.equal(8)
  })

  it('is right five seconds after the other clocks, if its own was the first to be corrected', async () => {
    const offLater = async (): Promise<number> => {
      await clock.advance(5_000)
      off()
      await new Promise(setImmediate)
      return off()
    }
    others = [DAY_MS, DAY_MS]
    await check.compare()
    expect(await offLater()).to.equal(DAY_MS)

    others = [0, 0]
    expect(await offLater()).to.equal(0)
    expect(log.errors).to.have.length(1)
  })

  it('is that of its clock again if most nodes agree, as after all were suspended', async () => {
    await check.compare()
    wrongMs = DAY_MS
    others = [DAY_MS, undefined]
    await check.compare()

    expect(off()).to.equal(DAY_MS)
  })

  it('continues from before a jump as long as too few nodes answer', async () => {
    await check.compare()
    wrongMs = DAY_MS
    others = [undefined, undefined]
    await check.compare()

    expect(off()).to.equal(0)
  })
})
