import { expect } from 'chai'
import { KAFKA, KafkaError } from '../../../src/features/kafka/errors.js'
import { Producers } from '../../../src/features/kafka/producers.js'
import { ManualClock } from '../../manual-clock.js'
import { someId } from '../../protocols/world.js'
import type { SegmentOwner } from '../../../src/actors/shard/segment-owner.js'

describe("Kafka's idempotent producers", () => {
  it('are refused if their ids are too large to be told apart', () => {
    const owner = { stream: someId(1), lastSequenceOf: () => 0 } as unknown as SegmentOwner
    const place = { peer: 'client', topic: 'orders', partition: 0 }
    const numbersOf = (id: number): unknown =>
      new Producers(new ManualClock(), { recall: () => ({}) }).numbersOf({ id, epoch: 0, sequence: 0 }, 0, owner, place)

    expect(numbersOf(2 ** 53 - 1)).to.include({ sequence: 1 })
    expect(() => numbersOf(2 ** 53)).to.throw(KafkaError).with.property('code', KAFKA.invalidRecord)
  })
})
