import { expect } from 'chai'
import { PAGE_BYTES } from '../../../src/features/http-api/read/page.js'
import { PageReader } from '../../../src/features/http-api/read/page-reader.js'
import { RequestMemory } from '../../../src/features/logins/server/request-memory.js'
import { ManualClock } from '../../manual-clock.js'
import type { PageReaderOptions } from '../../../src/features/http-api/read/page-reader.js'

describe('the reader of an HTTP response', () => {
  it('finishes its page when an erasure becomes due, and reads again what it has read ahead', async () => {
    const data = new Uint8Array(PAGE_BYTES / 2)
    const read = {
      holdsErased: false,
      hold () {
        this.holdsErased = false
      }
    }
    let stored = [0, 1, 2, 3, 4, 5]
    async function* batches ({ from }: { readonly from: number }): AsyncGenerator<object> {
      const blocks = stored.filter(height => height >= from).map(height => ({ height, data }))
      yield { records: () => blocks }
    }
    const reader = new PageReader({
      partition: { id: 'orders', batches },
      horizon: 0,
      client: 'ada',
      memory: new RequestMemory(64 * PAGE_BYTES),
      read,
      clock: new ManualClock(),
      signal: new AbortController().signal
    } as unknown as PageReaderOptions)

    const heights = []
    for await (const { pages } of reader.upTo(0, { height: 6, isClosed: false })) {
      heights.push(...pages.flatMap(({ blocks }) => blocks.map(({ height }) => height)))
      stored = [0, 3, 5]
      read.holdsErased = true
    }

    expect(heights).to.deep.equal([0, 1, 3, 5])
  })
})
