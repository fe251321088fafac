import { EventEmitter, on } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { encodeRecord, fromText } from '../../../src/chain/index.js'
import { PartitionFollower } from '../../../src/features/http-api/read/follower.js'
import { ManualClock } from '../../manual-clock.js'

type Arguments = ConstructorParameters<typeof PartitionFollower>

describe('the follower of a partition', () => {
  it('only wakes the reader of a key for that key, and lets it skip the other pages', async () => {
    const source = new EventEmitter()
    async function* batches (): AsyncGenerator<object> {
      for await (const [height, key] of on(source, 'record', { close: ['end'] }) as AsyncIterable<[number, string]>) {
        yield { records: () => [{ height, data: encodeRecord({ key: fromText(key), headers: [] }) }] }
      }
    }
    const runtime = { clock: new ManualClock() } as unknown as Arguments[0]
    const follower = new PartitionFollower(runtime, { batches } as unknown as Arguments[1], 5)
    const woken: string[] = []
    const [ada, eve] = ['ada', 'eve', undefined].map(key => follower.join(() => woken.push(key ?? 'all'), key))
    for (const [index, key] of ['bob', 'ada', 'bob'].entries()) {
      source.emit('record', 5 + index, key)
      await nextTurn()
    }

    expect(woken).to.deep.equal(['all', 'all', 'ada', 'all'])
    expect([ada!.skip(5), ada!.skip(8), eve!.skip(4)]).to.deep.equal([6, 8, 4])
    source.emit('end')
  })
})
