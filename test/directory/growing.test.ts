import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { Events } from '../../src/base/events.js'
import { SMALL_DHT_INTERVAL_MS } from '../../src/directory/directory.js'
import { CONNECTED_MAX } from '../../src/directory/lookup.js'
import { createDirectory } from '../../src/node/components/create-directory.js'
import { ManualClock } from '../manual-clock.js'
import type { CreateDirectoryOptions } from '../../src/node/components/create-directory.js'

describe('a node of a growing cluster', () => {
  it('announces its sealed segments in the DHT once lookups no longer ask every node, and after a start', async () => {
    const clock = new ManualClock()
    const events = new Events<{ 'members:changed': unknown, 'segments:loaded': unknown }>()
    const members = Array.from({ length: CONNECTED_MAX }, () => ({}))
    const provided: string[] = []
    const content = {
      checkBy: () => {},
      isProvided: async () => false,
      provide: async (segment: string) => provided.push(segment)
    }
    const directory = createDirectory({
      signer: { peerId: 'self' },
      members: { nodes: () => members, cells: () => [...members, ...members] },
      host: { content },
      sealedSegments: { held: { served: ['whole'] } },
      events,
      clock
    } as unknown as CreateDirectoryOptions)
    const join = async (): Promise<void> => {
      members.push({})
      events.emit('members:changed', members)
      await nextTurn()
      await clock.advance(SMALL_DHT_INTERVAL_MS)
    }
    directory.start()

    await join()
    expect(provided).to.deep.equal([])
    await join()
    await join()
    expect(provided).to.deep.equal(['whole'])

    events.emit('segments:loaded', undefined)
    await join()
    expect(provided).to.deep.equal(['whole', 'whole'])
    await directory.stop()
  })
})
