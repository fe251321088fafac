import { expect } from 'chai'
import { ShardSelection } from '../../src/actors/runtime/shard-selection.js'
import type { ShardWatcher } from '../../src/actors/runtime/shard-selection.js'

interface FakeShard {
  readonly name: string
  isQuiesced: boolean
  lag: number
}

describe('a selection of shards', () => {
  let calm: FakeShard
  let lagging: FakeShard
  let watcher: ShardWatcher<FakeShard>
  let clusterVersion: string
  let visited: string[]
  let selection: ShardSelection<FakeShard, number>

  beforeEach(() => {
    calm = { name: 'calm', isQuiesced: true, lag: 0 }
    lagging = { name: 'lagging', isQuiesced: true, lag: 7 }
    clusterVersion = 'first'
    visited = []
    const changes = {
      watch: (added: ShardWatcher<FakeShard>) => {
        watcher = added
      },
      clusterVersion: () => clusterVersion
    }
    selection = new ShardSelection({ shards: { owners: [calm, lagging], changes } }, ({ name, lag }) => {
      visited.push(name)
      return lag > 0 && lag
    })
    selection.values()
    visited = []
  })

  it('visits a shard while it is awake, and once more after it is quiesced', () => {
    calm.isQuiesced = false
    watcher.onAwake(calm)
    expect(selection.values()).to.deep.equal([7])
    calm.lag = 1
    calm.isQuiesced = true
    expect(selection.values()).to.deep.equal([7, 1])
    expect(selection.values()).to.deep.equal([7, 1])

    expect(visited).to.deep.equal(['calm', 'calm'])
  })

  it('visits all shards once after the cluster has changed', () => {
    clusterVersion = 'second'
    selection.values()
    selection.values()

    expect(visited).to.deep.equal(['calm', 'lagging'])
  })

  it('checks the selected shards again before it returns them', () => {
    lagging.lag = 0

    expect(selection.owners()).to.deep.equal([])
    expect(visited).to.deep.equal(['lagging'])
  })

  it('forgets a shard that is gone', () => {
    watcher.onAwake(lagging)
    watcher.onGone(lagging)

    expect(selection.values()).to.deep.equal([])
  })
})
