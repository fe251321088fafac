import { randomBytes, randomInt } from 'node:crypto'
import { expect } from 'chai'
import kafkajs from 'kafkajs'
import { shareOf } from '../../src/features/groups/client/member-pool.js'
import { partitionOfKey } from '../../src/chain/records/partitioner.js'
import { formatHeights, parseHeights } from '../../src/client/partitions/position.js'
import { InvalidArgumentError } from '../../src/base/errors.js'

describe('the partition of a key', () => {
  it("is the one that Kafka's Java client chooses", () => {
    const keys = ['a', 'user', 'order-17', '', 'ab', 'abc', 'Grüße', '鍵']

    expect(keys.map(key => partitionOfKey(Buffer.from(key), 100))).to.deep.equal([24, 74, 61, 81, 34, 7, 59, 36])
  })

  it('is the one that kafkajs chooses, for 10,000 random keys', () => {
    const choose = kafkajs.Partitioners.DefaultPartitioner()
    const all = Array.from({ length: 1024 }, (_, partitionId) => ({ partitionId, leader: 1 }))
    for (let left = 10_000; left > 0; left--) {
      const [key, count] = [randomBytes(randomInt(40)), randomInt(1, 1025)]
      const partitionMetadata = all.slice(0, count) as never

      expect(partitionOfKey(key, count), `${key.toString('hex')} of ${count}`)
        .to.equal(choose({ topic: 'orders', partitionMetadata, message: { key, value: null } }))
    }
  })
})

describe('a position in all partitions', () => {
  it('is written as it was read, without the partitions that are at their start', () => {
    expect(formatHeights(parseHeights('3:0,0:120')!)).to.equal('0:120,3:0')
    expect(formatHeights([undefined])).to.equal('start')
    expect(parseHeights('24h')).to.equal(undefined)
  })

  it('rejects a repeated partition, and numbers out of range', () => {
    for (const text of ['1:5,1:6', '1024:0', '0:9999999999999999']) {
      expect(() => parseHeights(text), text).to.throw(InvalidArgumentError)
    }
  })
})

describe("the shares of a group's consumers", () => {
  it('divide the partitions, except for the first one, which all serve', () => {
    const sessions = ['c', 'a', 'b']

    expect(['a', 'b', 'c'].map(session => shareOf(session, sessions, 7))).to.deep.equal([
      [0, 3, 6],
      [0, 1, 4],
      [0, 2, 5]
    ])
  })

  it('spread over the partitions if there are more consumers', () => {
    const sessions = [...'abcde']

    expect(sessions.map(session => shareOf(session, sessions, 3))).to.deep.equal([[0], [0, 1], [0, 2], [0], [0, 1]])
  })

  it('are all partitions for a consumer without a list', () => {
    expect(shareOf('a', [], 3)).to.deep.equal([0, 1, 2])
  })
})
