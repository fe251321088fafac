import { expect } from 'chai'
import { producerIdOf, toHex } from '../../../src/chain/index.js'
import { KAFKA, KafkaError } from '../../../src/features/kafka/wire/errors.js'
import { Producers, PRODUCERS_NOTED_MAX } from '../../../src/features/kafka/produce/producers.js'
import { ConnectionRule, IDS_HEARD_MAX } from '../../../src/features/kafka/transactions/connection-rule.js'
import { ManualClock } from '../../manual-clock.js'
import { someId } from '../../protocols/world.js'
import type { SegmentOwner } from '../../../src/actors/shard/segment-owner.js'
import type { Numbers } from '../../../src/features/kafka/produce/producers.js'
import type { Session } from '../../../src/features/kafka/session.js'

describe("Kafka's idempotent producers", () => {
  const place = { peer: 'client', topic: 'orders', partition: 0 }
  /** the last sequences in the partition, by producer */
  let sequences: Map<string, number>
  let producers: Producers

  const lastSequenceOf = (producer: Uint8Array): number => sequences.get(toHex(producer)) ?? 0
  const owner = { stream: someId(1), lastSequenceOf } as unknown as SegmentOwner
  const numbersOf = (id: number, sequence: number): Numbers =>
    producers.numbersOf({ id, epoch: 0, sequence }, 0, owner, place)

  beforeEach(() => {
    sequences = new Map()
    producers = new Producers(new ManualClock(), {
      recall: (_, producer) => {
        const sequence = lastSequenceOf(producer)
        return sequence === 0 ? {} : { last: { sequence, height: 0 } }
      }
    })
  })

  it('are refused if their ids are too large to be told apart', () => {
    expect(numbersOf(2 ** 53 - 1, 0)).to.include({ sequence: 1 })
    expect(() => numbersOf(2 ** 53, 0)).to.throw(KafkaError).with.property('code', KAFKA.invalidRecord)
  })

  it('continue when their sequences start at 0 again, and can still repeat their last batch', () => {
    sequences.set(toHex(producerIdOf('client', ['kafka', 1, 0].join('\0'))), 2 ** 31)

    expect([numbersOf(1, 2 ** 31 - 1).sequence, numbersOf(1, 0).sequence]).to.deep.equal([2 ** 31, 2 ** 31 + 1])
  })

  it('are refused once more if the node has forgotten that it has refused their batch', () => {
    for (let id = 0; id <= PRODUCERS_NOTED_MAX; id++) {
      producers.refused({ id, epoch: 0, sequence: 7 }, place)
    }

    expect([numbersOf(0, 7).mayIntroduce, numbersOf(1, 7).mayIntroduce]).to.deep.equal([false, true])
  })
})

describe("Kafka's transactional producers", () => {
  it('need a new connection if their coordinator has forgotten their last one', async () => {
    const clock = new ManualClock()
    const rule = new ConnectionRule(clock, -Infinity)
    const producer = { id: 1, epoch: 0 }
    const open = (): Session => ({ connection: { openedMs: clock.nowMs(), closeAfterResponse: () => {} } }) as Session
    const first = open()
    for (let id = 0; id <= IDS_HEARD_MAX; id++) {
      rule.note(`${id}`, producer, first)
    }
    await clock.advance(1)

    rule.check('1', producer, first)
    expect(() => rule.check('0', producer, first)).to.throw(KafkaError)
      .with.property('code', KAFKA.coordinatorLoadInProgress)
    rule.check('0', producer, open())
  })
})
