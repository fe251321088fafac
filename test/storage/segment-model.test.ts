import { expect } from 'chai'
import * as fc from 'fast-check'
import { MemoryStorage } from './memory-storage.js'
import { append, segmentHeader, texts } from './frames.js'
import type { SegmentStore } from '../../src/storage/segment-store.js'

/** What a segment should hold, kept as plainly as may be: the blocks of each frame. */
interface Model {
  log: string[][]
  durable: string[][]
}

type Step =
  | { readonly do: 'append', readonly blocks: number, readonly bytes: number }
  | { readonly do: 'cut', readonly frames: number }
  | { readonly do: 'sync' | 'mark' | 'reopen' | 'crash' | 'write another segment' }

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constant('append' as const),
      blocks: fc.integer({ min: 1, max: 4 }),
      bytes: fc.integer({ min: 0, max: 300 })
    })
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('cut' as const), frames: fc.integer({ min: 0, max: 4 }) }) },
  { weight: 2, arbitrary: fc.constant({ do: 'write another segment' as const }) },
  {
    weight: 5,
    arbitrary: fc.record({
      do: fc.constantFrom('sync' as const, 'sync' as const, 'mark' as const, 'reopen' as const, 'crash' as const)
    })
  }
)

describe('a segment against its model', () => {
  const header = segmentHeader()

  it('contains what was appended and not cut, and after a crash at least what was synced', async () => {
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 40 }),
        fc.boolean(),
        fc.boolean(),
        async (steps, hasJournal, isDirect) => {
          let storage = await MemoryStorage.make({
            openFilesMax: 1,
            journal: hasJournal ? { directWrites: 0, halfBytes: 4096 } : undefined,
            tailCache: isDirect ? { writeBytesMin: 500, bytes: 16 * 1024 } : undefined
          })
          let store: SegmentStore = await storage.create(header)
          const model: Model = { log: [], durable: [] }
          let counter = 0

          for (const one of steps) {
            switch (one.do) {
              case 'append': {
                const blocks = Array.from({ length: one.blocks }, () => `${counter++}${'.'.repeat(one.bytes)}`)
                if (store.usedBytes + 200 + one.blocks * (one.bytes + 16) <= store.roomBytes) {
                  append(store, ...blocks)
                  model.log.push(blocks)
                }
                break
              }
              case 'cut': {
                model.log.splice(Math.max(0, model.log.length - one.frames))
                store.cut(model.log.flat().length)
                break
              }
              case 'sync':
                await store.sync()
                model.durable = [...model.log]
                break
              case 'write another segment': {
                // This closes the file of the first segment.
                const other = await storage.create(segmentHeader({ name: 'other' }))
                append(other, 'other')
                await other.sync()
                break
              }
              case 'mark':
                storage.markSynced(header.segment, model.durable.flat().length)
                break
              case 'reopen':
                await store.sync()
                model.durable = [...model.log]
                storage = await storage.reopen()
                store = await storage.open(header.segment)
                break
              case 'crash':
                storage = await storage.crash()
                store = await storage.open(header.segment)
                model.log = [...model.durable]
                break
            }
            expect(texts(store)).to.deep.equal(model.log.flat())
            expect(store.end).to.equal(model.log.flat().length)
          }
          for (const frame of store.frames()) {
            expect(store.frameAt(frame.height)?.end).to.equal(frame.end)
            expect(store.heightOf(frame.lastHash)).to.equal(frame.end - 1)
          }
          await storage.close()
        }
      ),
      { numRuns: 150 }
    )
  })
})
