import { expect } from 'chai'
import { StreamNotFoundError, StreamUnavailableError } from '../../src/base/errors.js'
import { StreamExistenceCache } from '../../src/directory/stream-existence-cache.js'
import { findMaster } from '../../src/node/services/find-master.js'
import { failureOf } from '../cluster/eventually.js'
import { ManualClock } from '../manual-clock.js'
import { someId } from '../protocols/world.js'
import type { Directory } from '../../src/directory/directory.js'

describe('the search for a master that no other node knows', () => {
  async function failureIf (isNamed: boolean): Promise<unknown> {
    const clock = new ManualClock()
    const catalogStream = { catchUp: async () => {} }
    const existence = new StreamExistenceCache({ clock, catalog: { isNamed: () => isNamed }, catalogStream })
    const directory = {
      masterOf: () => undefined,
      lookup: async () => await Promise.reject(new StreamNotFoundError(someId(1)))
    } as unknown as Directory

    return await failureOf(findMaster(someId(1), 'a peer', { directory, existence, clock }))
  }

  it('denies a stream only if the catalog lacks it', async () => {
    expect(await failureIf(false)).to.be.instanceOf(StreamNotFoundError)
    expect(await failureIf(true)).to.be.instanceOf(StreamUnavailableError)
  })
})
