/** A packed stream on whole nodes, whose machines lose power while they write, pack, seal and erase. */
import { expect } from 'chai'
import { canPack, toText } from '../../../src/chain/index.js'
import { random } from '../../../src/replication/random.js'
import { collect } from '../../client/support.js'
import { contains } from '../../cluster/data-files.js'
import { lacks } from '../../needs.js'
import { CalmCluster } from './calm-cluster.js'
import type { Machine } from './machine.js'

const ROUNDS = 6
/** The records of a round fill a segment, and a pack before that. */
const RECORDS = 40
const RECORD_BYTES = 10_000

describe('a packed stream on simulated nodes', () => {
  const filesOf = ({ disk }: Machine, extension: string): string[] =>
    [...disk.files.keys()].filter(path => path.startsWith('streams/') && path.endsWith(extension))

  for (const seed of [1, 2]) {
    it(`keeps its records, and none of the erased ones, while machines lose power (seed ${seed})`, async function () {
      if (!canPack) {
        lacks(this, 'the addon')
      }
      const cluster = new CalmCluster(seed, 3, { moves: false })
      try {
        await cluster.pass(3_000)
        const settings = { compression: 'zstd', segmentBytes: 384 * 1024 } as const
        const stream = await cluster.until(cluster.operator.createStream('orders', { content: 'bytes', ...settings }))
        const kept: string[] = []
        for (let round = 0; round < ROUNDS; round++) {
          const texts = Array.from(
            { length: RECORDS },
            (_, index) => `${index === 7 ? 'secret' : 'kept'} ${round} ${index}`
          )
          const writing = (async () => {
            for (const text of texts) {
              const result = await stream.append(text.padEnd(RECORD_BYTES))
              if (text.startsWith('secret')) {
                await stream.erase([result], { delayMs: 0 })
              } else {
                kept.push(text)
              }
            }
          })()
          await cluster.pass(random(cluster.random) * 600)
          const machine = cluster.machines[round % 3]!
          machine.die(false)
          await cluster.pass(100)
          machine.start(cluster.cluster)
          await cluster.until(writing)
        }
        await cluster.until(stream.erasures.gone())

        const blocks = await cluster.until(collect(stream.stream({ fresh: true })))
        expect(blocks.map(({ data }) => toText(data).trimEnd())).to.deep.equal(kept)
        for (const machine of cluster.machines) {
          const withSecret = [...machine.disk.files].filter(([, { memory, size }]) =>
            contains(memory.subarray(0, size), 'secret')
          )
          expect(withSecret.map(([path]) => path)).to.deep.equal([])
          expect(filesOf(machine, '.packed').length).to.be.at.least(ROUNDS)
          expect(filesOf(machine, '.index').filter(path => path.includes(stream.id))).to.deep.equal([])
        }
      } finally {
        cluster.end()
      }
    })
  }
})
