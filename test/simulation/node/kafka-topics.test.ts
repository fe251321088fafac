import { expect } from 'chai'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { RaceCluster } from './race-cluster.js'

describe('CreateTopics on a virtual clock', () => {
  // franz-go 1.22 doesn't repeat the request after REQUEST_TIMED_OUT
  it('succeeds although the other nodes are silent for a while', async () => {
    const cluster = new RaceCluster(0)
    const create = async (): Promise<number | undefined> => {
      const connection = await cluster.connect(1)
      cluster.isolate(cluster.machines[1]!)
      cluster.healIn(2_500)
      const request = { topics: [{ name: 'orders', numPartitions: 1, replicationFactor: 3 }] }
      return (await connection.ask('CreateTopics', 5, request)).topics![0]!.errorCode
    }

    try {
      await cluster.pass(1_500)
      expect(await cluster.until(create())).to.equal(KAFKA.none)
    } finally {
      cluster.end()
    }
  })
})
