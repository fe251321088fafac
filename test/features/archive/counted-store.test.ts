import { expect } from 'chai'
import { countedStore } from '../../../src/features/archive/store/counted-store.js'
import { systemClock } from '../../../src/base/clock.js'
import { NO_METER } from '../../../src/base/meter.js'
import { collect } from '../../client/support.js'
import { failureOf } from '../../cluster/eventually.js'
import { MemoryStore } from './memory-store.js'
import type { Reading } from '../../../src/base/meter.js'

describe('a counted store', () => {
  it('reports requests, failures and bytes by kind', async () => {
    const totals = new Map<string, () => Reading>()
    const memory = new MemoryStore(systemClock)
    const store = countedStore(memory, { ...NO_METER, total: (name, _, read) => totals.set(name, read) })
    await store.put('a', new Uint8Array(10))
    await store.get('a', { range: { from: 2, to: 5 } })
    await store.get('missing')
    memory.isDown = true
    await Promise.all([failureOf(collect(store.list(''))), failureOf(store.put('b', new Uint8Array(7)))])

    expect(Array.from(totals, ([name, read]) => [name, Object.fromEntries(read() as Map<string, number>)]))
      .to.deep.equal([
        ['catenary_archive_requests_total', { put: 2, get: 2, list: 1, remove: 0 }],
        ['catenary_archive_failures_total', { put: 1, get: 0, list: 1, remove: 0 }],
        ['catenary_archive_bytes_total', { put: 10, get: 3, list: 0, remove: 0 }]
      ])
  })
})
