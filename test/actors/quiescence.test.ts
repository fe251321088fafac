import { expect } from 'chai'
import { isAnySilent, Quiescence } from '../../src/actors/shard/quiescence.js'
import type { Heartbeat } from '../../src/actors/shard/quiescence.js'

describe('a shard of an idle segment', () => {
  let nowMs: number
  let heartbeats: Map<number, Heartbeat>
  let watchedShards: number[] | undefined
  /** shards that no longer take part although their nodes are alive */
  let lost: Set<number>
  let quiescence: Quiescence

  beforeEach(() => {
    nowMs = 10_000
    heartbeats = new Map()
    watchedShards = [1, 2]
    lost = new Set()
    quiescence = new Quiescence({
      nowMs: () => nowMs,
      heartbeatOf: shard => lost.has(shard) ? undefined : heartbeats.get(shard),
      heardAtMs: shard => heartbeats.get(shard)?.atMs ?? 0,
      watchedShards: () => watchedShards
    })
  })

  /** The time goes on, as the node's timer has it, while these nodes are alive; how many ticks the shard wanted. */
  function live (ms: number, ...alive: number[]): number {
    let ticks = 0
    for (const endMs = nowMs + ms; nowMs < endMs;) {
      nowMs += 50
      alive.forEach(shard => heartbeats.set(shard, { atMs: nowMs, startId: 'start', graceMs: 0 }))
      ticks += quiescence.skips(nowMs) ? 0 : 1
    }
    return ticks
  }

  it('needs no ticks after a while, and all of them again when something happens', () => {
    expect(live(1_900, 1, 2)).to.equal(38)
    expect(live(60_000, 1, 2)).to.be.below(10)
    expect(quiescence.isOn).to.equal(true)

    expect(quiescence.end()).to.have.length(3)
    quiescence.active()
    expect(live(1_000, 1, 2)).to.equal(20)
  })

  it("first gets what it has missed: each node's last heartbeat, the oldest first, then the time", () => {
    live(5_000, 1, 2)
    live(100, 1)

    expect(quiescence.end()).to.deep.equal([
      { type: 'heard', from: 2, atMs: nowMs - 100 },
      { type: 'heard', from: 1, atMs: nowMs },
      { type: 'tick', nowMs }
    ])
    expect(quiescence.end()).to.deep.equal([])
  })

  it('knows the last heartbeat of a shard that was just lost, though it had not checked for long', () => {
    live(5_000, 1, 2)
    for (const endMs = nowMs + 60_000; nowMs < endMs;) {
      nowMs += 100
      heartbeats.set(1, { atMs: nowMs, startId: 'start', graceMs: 0 }).set(2, {
        atMs: nowMs,
        startId: 'start',
        graceMs: 0
      })
    }
    lost.add(1)

    expect(quiescence.end()).to.deep.include.members([{ type: 'heard', from: 1, atMs: nowMs }])
  })

  it('is checked as soon as a node has fallen silent, and not when that was long ago', () => {
    const heartbeatOf = (agoMs: number): Heartbeat => ({ atMs: nowMs - agoMs, startId: 'start', graceMs: 0 })

    expect([100, 399, 400, 1_000, 60_000].map(agoMs => isAnySilent([heartbeatOf(0), heartbeatOf(agoMs)], nowMs))).to
      .deep.equal([false, false, true, true, false])
  })

  it('watches a silent node itself before an election is due', () => {
    live(5_000, 1, 2)

    expect(live(700, 1)).to.be.greaterThan(0)
  })

  it('is not quiesced as long as it has work to do', () => {
    watchedShards = undefined

    expect(live(10_000, 1, 2)).to.equal(200)
  })
})
