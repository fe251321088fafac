import { expect } from 'chai'
import { RequestMemory, RESERVED_BYTES_PER_PEER } from '../../../src/features/logins/server/request-memory.js'

const MIB = 1024 * 1024

describe('the memory for Kafka requests', () => {
  let memory: RequestMemory

  beforeEach(() => {
    memory = new RequestMemory(256 * MIB)
  })

  /** Begins as many requests as a peer may, and returns the functions that release them. */
  function fill (peer: string, bytes: number): Array<() => void> {
    const releases: Array<() => void> = []
    while (memory.admits(peer, bytes)) {
      releases.push(memory.take(peer, bytes))
    }

    return releases
  }

  it('admits the largest request of a third peer while two take all that they can', () => {
    expect(['first', 'second'].map(peer => fill(peer, 16 * MIB).length)).to.deep.equal([4, 2])
    expect(memory.admits('third', 16 * MIB)).to.equal(true)
  })

  it('admits ordinary requests while fifty peers take all that they can, and stays within its limit', () => {
    const takenBy = (peer: number): number =>
      [16 * MIB, RESERVED_BYTES_PER_PEER].reduce((sum, bytes) => sum + fill(`${peer}`, bytes).length * bytes, 0)
    const taken = Array.from({ length: 50 }, (_, peer) => takenBy(peer))
    expect(memory.admits('other', MIB)).to.equal(true)

    taken.push(...Array.from({ length: 1_000 }, (_, peer) => takenBy(50 + peer)))
    expect(taken.reduce((sum, bytes) => sum + bytes)).to.equal(256 * MIB)
  })

  it("wakes a peer's requests in their order, and only those that are admitted", () => {
    const woken: string[] = []
    const [release] = fill('first', 16 * MIB)
    fill('second', 16 * MIB)
    for (const [peer, request] of [['first', 'a'], ['second', 'b'], ['second', 'c']] as const) {
      memory.onAdmitted(peer, 16 * MIB, () => {
        woken.push(request)
        memory.take(peer, 16 * MIB)
      })
    }
    release!()
    expect(woken).to.deep.equal(['b'])
  })
})
