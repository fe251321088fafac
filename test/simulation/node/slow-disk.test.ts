import { mock } from 'node:test'
import { expect } from 'chai'
import { GroupCommit } from '../../../src/actors/shard/group-commit.js'
import { UNSYNCED_BYTES_MAX } from '../../../src/actors/shard/segment-owner.js'
import { CalmCluster } from './calm-cluster.js'

describe('a writer whose master has too many bytes that wait for the disk', () => {
  it('waits, and then writes its block once', async () => {
    const cluster = new CalmCluster(1, 1)
    let unsyncedBytes = UNSYNCED_BYTES_MAX
    mock.getter(GroupCommit.prototype, 'unsyncedBytes', () => unsyncedBytes)
    try {
      await cluster.pass(1_500)
      const stream = await cluster.until(cluster.operator.createStream('orders', { content: 'bytes', replication: 1 }))
      const texts = async (): Promise<string[]> => (await cluster.until(stream.poll())).map(block => block.text())
      await cluster.until(stream.append('at the limit'))
      unsyncedBytes++
      const appending = stream.append('beyond')
      await cluster.pass(2_000)
      expect(await texts()).to.deep.equal(['at the limit'])

      unsyncedBytes = 0
      await cluster.until(appending)
      expect(await texts()).to.deep.equal(['at the limit', 'beyond'])
    } finally {
      mock.restoreAll()
      cluster.end()
    }
  })
})
