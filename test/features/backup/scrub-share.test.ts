import { expect } from 'chai'
import { shareOf, SHARES } from '../../../src/features/backup/scrub/scrub-share.js'

const MiB = 1024 * 1024

function filesOf (count: number, bytes: number): Array<{ key: string, bytes: number }> {
  return Array.from({ length: count }, (_, number) => ({ key: `streams/a/${number}.segment`, bytes }))
}

describe("the share of a backup's files that a run checks", () => {
  it('is everything in a small backup', () => {
    const { chosen, next } = shareOf(filesOf(15, MiB), 7)

    expect([chosen.length, next]).to.deep.equal([15, 7])
  })

  it('is about a thirtieth of a large backup', () => {
    expect(shareOf(filesOf(3_000, 64 * MiB), 0).chosen.length).to.be.within(70, 130)
    expect(shareOf(filesOf(30_000, 10), 0).chosen.length).to.be.within(900, 1_100)
  })

  it('reaches every file within 30 runs, while files come and go', () => {
    for (const [count, bytes] of [[5, 64 * MiB], [100, MiB], [1_000, 64 * MiB]] as const) {
      const lasting = filesOf(count, bytes)
      const unchecked = new Set(lasting)
      for (let [run, first] = [0, 11]; run < SHARES; run++) {
        const { chosen, next } = shareOf([{ key: `streams/b/${run}.frames`, bytes: run * MiB }, ...lasting], first)
        chosen.forEach(file => unchecked.delete(file))
        first = next
      }

      expect(unchecked.size).to.equal(0)
    }
  })
})
