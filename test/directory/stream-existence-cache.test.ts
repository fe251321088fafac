import { expect } from 'chai'
import { BusyError, StreamNotFoundError } from '../../src/base/errors.js'
import { SingleFlight } from '../../src/base/single-flight.js'
import {
  ABSENT_MS,
  StreamExistenceCache,
  LOOKUPS_WAITING_MAX as WAITING_MAX
} from '../../src/directory/stream-existence-cache.js'
import { ManualClock } from '../manual-clock.js'
import { rejection } from '../protocols/world.js'

describe('the check whether a stream exists', () => {
  let clock: ManualClock
  let named: Set<string>
  let catchUps: number
  let existence: StreamExistenceCache

  beforeEach(() => {
    clock = new ManualClock()
    named = new Set()
    catchUps = 0
    const reading = new SingleFlight(async () => {
      catchUps++
      await clock.delay(5)
    })
    existence = new StreamExistenceCache({
      clock,
      catalog: { isNamed: stream => named.has(stream) },
      catalogStream: {
        catchUp: async () => {
          await reading.run()
        }
      }
    })
  })

  it('reads the catalog once for all concurrent requests, however many streams do not exist', async () => {
    const asked = Array.from({ length: 500 }, async (_, index) => await rejection(existence.demand(`stream ${index}`)))
    await clock.advance(20)

    expect((await Promise.all(asked)).every(err => err instanceof StreamNotFoundError)).to.equal(true)
    expect(catchUps).to.equal(2)
  })

  it('answers a writer from memory for a while', async () => {
    const first = rejection(existence.demandForWriting('nothing'))
    await clock.advance(5)
    expect(await first).to.be.instanceOf(StreamNotFoundError)
    expect(await rejection(existence.demandForWriting('nothing'))).to.be.instanceOf(StreamNotFoundError)
    expect(catchUps).to.equal(1)

    await clock.advance(ABSENT_MS)
    named.add('nothing')
    await existence.demandForWriting('nothing')
    expect(catchUps).to.equal(1)
  })

  it("assumes that the stream may exist if the catalog can't be read", async () => {
    const blind = new StreamExistenceCache({
      clock,
      catalog: { isNamed: () => false },
      catalogStream: {
        catchUp: async () => {
          throw new Error('no node has it')
        }
      }
    })
    await blind.demand('something')
  })

  it('runs a few lookups at a time for each peer, and gives a retry time to a peer with too many', async () => {
    let atOnce = 0
    let most = 0
    const done = Promise.withResolvers<void>()
    const look = async (): Promise<void> => {
      most = Math.max(most, ++atOnce)
      await done.promise
      atOnce--
    }
    const looking = Array.from({ length: WAITING_MAX + 16 }, async () => {
      await existence.lookFor('a peer', look)
    })
    const err = await rejection(existence.lookFor('a peer', look))

    expect(err).to.be.instanceOf(BusyError).with.property('retryAfterMs').that.is.above(0)
    expect(err.message).to.match(/ \d+ ms$/)
    expect(await existence.lookFor('another one', async () => 'found')).to.equal('found')
    done.resolve()
    await Promise.all(looking)
    expect(most).to.equal(16)
  })
})
