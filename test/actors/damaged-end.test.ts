import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { ShardWorld } from './shard-world.js'
import type { StreamId } from '../../src/chain/index.js'
import type { WorldNode } from './shard-world.js'

const ORDERS = Array.from({ length: 10 }, (_, index) => `order ${index}`)

describe('a shard whose last writes are damaged when its node starts', () => {
  let world: ShardWorld
  let stream: StreamId
  let intact: WorldNode, damaged: WorldNode, away: WorldNode

  /** Returns the offset of the frame that has a block. */
  function frameOf (text: string): number {
    const bytes = damaged.file(stream, 0)

    return bytes.lastIndexOf('CTN2', bytes.indexOf(text))
  }

  function flip (node: WorldNode, at: number): void {
    node.file(stream, 0)[at]! ^= 1
  }

  async function expectAll (nodes: readonly WorldNode[]): Promise<void> {
    await world.append(stream, 'last')
    for (const node of nodes) {
      const texts = async (): Promise<string[]> =>
        (await Promise.all(
          node.runtime.segments.of(stream).map(async ({ segment }) => await world.texts(node, segment))
        ))
          .flat()
      await eventually('the node has all blocks', async () => (await texts().catch(() => [])).length > ORDERS.length)
      expect(await texts()).to.deep.equal([...ORDERS, 'last'])
    }
  }

  beforeEach(async () => {
    world = await ShardWorld.start(3, { markIntervalMs: 3_600_000 })
    ;[intact, damaged, away] = world.nodes as [WorldNode, WorldNode, WorldNode]
    stream = await world.createStream('orders', 3)
    await away.stop()
    for (const text of ORDERS) {
      await world.append(stream, text)
    }
    await Promise.all([damaged, intact].map(async node => await node.stop({ losesPower: true })))
  })

  afterEach(async () => {
    await world.stop()
  })

  const DAMAGE: Record<string, () => Promise<void> | void> = {
    'a bit of a block has flipped': () => flip(damaged, damaged.file(stream, 0).indexOf('order 3')),
    'a bit of the last frame has flipped': () => flip(damaged, frameOf('order 9')),
    'some frames are zeros': () => {
      damaged.file(stream, 0).fill(0, frameOf('order 3'), frameOf('order 6'))
    },
    'the file ends after a frame': async () => {
      const { memory } = damaged.storage
      const file = await memory.open(memory.paths.find(path => path.endsWith('.data'))!, 'write')
      await file.truncate(frameOf('order 3'))
      await file.close()
    }
  }
  for (const [what, damage] of Object.entries(DAMAGE)) {
    it(`makes no majority with one that was away if ${what}`, async () => {
      await damage()
      await damaged.start()
      await damaged.stop({ losesPower: true })
      await damaged.start()
      await away.start()
      expect(damaged.tail(stream)!.status.doubt).to.equal(1)

      await intact.start()
      await expectAll(world.nodes)
    })
  }

  it('elects a master with the others if all of them have a torn write', async () => {
    for (const node of world.nodes) {
      flip(node, 20_000)
      await node.start()
      expect(node.tail(stream)!.status.doubt).to.equal(1)
    }

    await expectAll(world.nodes)
  })

  it("doesn't wait for a node that has a new data directory", async () => {
    flip(damaged, frameOf('order 3'))
    await away.wipe()
    for (const node of world.nodes) {
      await node.start()
    }

    await expectAll([intact, damaged])
  })

  it("doesn't wait for a node that was removed", async () => {
    flip(damaged, frameOf('order 3'))
    await damaged.start()
    await intact.start()
    world.removed.add(away.peerId)
    world.drain(away, true)

    await expectAll([intact, damaged])
  })
})
