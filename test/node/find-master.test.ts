import { expect } from 'chai'
import { StreamNotFoundError, StreamUnavailableError } from '../../src/base/errors.js'
import { StreamExistenceCache } from '../../src/directory/stream-existence-cache.js'
import { findMaster } from '../../src/node/services/find-master.js'
import { failureOf } from '../cluster/eventually.js'
import { ManualClock } from '../manual-clock.js'
import { someId } from '../protocols/world.js'
import type { Directory } from '../../src/directory/directory.js'

describe('the search for a master that no other node knows', () => {
  async function search (isNamed: boolean, firstMaster?: string): Promise<unknown> {
    const clock = new ManualClock()
    const catalogStream = { catchUp: async () => {} }
    const existence = new StreamExistenceCache({ clock, catalog: { isNamed: () => isNamed }, catalogStream })
    const directory = {
      masterOf: () => undefined,
      lookup: async () => await Promise.reject(new StreamNotFoundError(someId(1)))
    } as unknown as Directory
    const shards = { firstMasterOf: () => firstMaster }
    const addressesOf = (peer: string): string[] => [`address of ${peer}`]

    return await findMaster(someId(1), 'a peer', { directory, existence, shards, addressesOf, clock })
  }

  it('returns the first master of a partition whose shard is still being created', async () => {
    expect(await search(true, 'first')).to.deep.equal({ peerId: 'first', addresses: ['address of first'] })
  })

  it('denies a stream only if the catalog lacks it', async () => {
    expect(await failureOf(search(false))).to.be.instanceOf(StreamNotFoundError)
    expect(await failureOf(search(true))).to.be.instanceOf(StreamUnavailableError)
  })
})
