/** Lets a share group of Kafka clients work through a stream, and compares its deliveries with the model. */
import { expect } from 'chai'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { eventually } from '../cluster/eventually.js'
import { errorsIn } from '../features/kafka/acl-client.js'
import { groupConfigsRequest, ShareConsumer } from '../features/kafka/share-consumer.js'
import type { Accepted, StreamModel } from './model.js'
import type { Site } from './site.js'

const GROUP = 'queue'
/** The first delivery of every so many offsets is released. */
const RELEASE_EVERY = 5
/** the errors after which a member looks for the leader again */
const RETRIED = [KAFKA.notLeader, KAFKA.kafkaStorageError]

/**
 * Accepts all records that the group hasn't accepted yet. Each must arrive, and no other record may.
 *
 * @param isPartial - accepts only one response for each partition, so that the leader keeps leases for the rest
 */
export async function workAsShareGroup (
  site: Site,
  model: StreamModel,
  isPartial = false
): Promise<void> {
  await site.operator.access.grant({ subject: site.tenant.peerId, rights: ['join'], streams: GROUP })
  const request = groupConfigsRequest(GROUP, { 'share.auto.offset.reset': 'earliest' })
  const errors = errorsIn(await site.kafka.askAny('IncrementalAlterConfigs', 1, request))
  expect(errors).to.deep.equal([])
  expect(await site.kafka.createShareGroup(GROUP, model.name)).to.equal(KAFKA.none)
  model.accepted ??= { certain: new Set(), possible: new Set() }
  const { certain, possible } = model.accepted
  const stream = await site.operator.openStream(model.name)
  for (const partition of stream.partitions.keys()) {
    const group = stream.group(`share.${GROUP}`)
    await eventually(`the share group has caught up with partition ${partition} of ${model.name}`, async () => {
      const { kafka } = await site.kafka.connectToLeader(model.name, partition)
      try {
        const consumer = await ShareConsumer.on(kafka, GROUP, model.name, partition)
        if (!await consume(consumer, model, { certain, possible }, isPartial)) {
          return false
        }
      } finally {
        kafka.close()
      }
      const info = await group.info().catch(() => undefined) // The group may still be being created.
      return info != null && (isPartial || (info.partitions?.[partition] ?? info).lagRecords === 0)
    })
  }
  if (!isPartial) {
    const missing = model.live.filter(({ token }) => !certain.has(token) && !possible.has(token))
    expect(missing, `the records of ${model.name} that its share group never got`).to.deep.equal([])
  }
}

/** Fetches until a response is empty. Returns false if the member has to connect again. */
async function consume (
  consumer: ShareConsumer,
  model: StreamModel,
  accepted: Accepted,
  isPartial: boolean
): Promise<boolean> {
  const own = model.live.filter(({ partition }) => partition === consumer.partitionIndex)
  const live = new Map(own.map(seen => [seen.height, seen]))
  for (;;) {
    const mode = { maxRecords: isPartial ? 3 : 11, shareAcquireMode: Number(consumer.epoch % 2 === 0) }
    const { errorCode, records } = await consumer.fetch({ ...mode, maxWaitMs: 200 })
    expect(errorCode).to.be.oneOf([KAFKA.none, ...RETRIED])
    if (records.length === 0) {
      return errorCode === KAFKA.none
    }
    for (const { offset, value = 'no record' } of records) {
      expect(value, `the share group's record at ${offset}`).to.equal(live.get(offset)?.value)
      expect(accepted.certain.has(live.get(offset)!.token), `offset ${offset} was accepted before`).to.equal(false)
    }
    const released = records.filter(({ offset, count }) => count === 1 && offset % RELEASE_EVERY === 0)
    const offsets = records.filter(record => !released.includes(record)).map(({ offset }) => offset)
    await consumer.acknowledge('release', released.map(({ offset }) => offset))
    const tokens = await consumer.acknowledge('accept', offsets) === KAFKA.none ? accepted.certain : accepted.possible
    offsets.forEach(offset => tokens.add(live.get(offset)!.token))
    if (isPartial) {
      return true
    }
  }
}
