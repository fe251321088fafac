/** Tries every change on every kind of internal stream. It is refused, or what the stream serves keeps working. */
import { expect } from 'chai'
import { CHANGE_WORDS } from '../../src/chain/admin-changes.js'
import { idToHash, kindOf, TRANSACTION_STREAM_PREFIX } from '../../src/chain/index.js'
import { streamNameOfGroup } from '../../src/features/kafka/group-streams.js'
import { topicId } from '../../src/features/kafka/topics/topics.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { eventually } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { errorsIn, throwIfFailed } from '../features/kafka/acl-client.js'
import { offsetsOf, ShareFixture } from '../features/kafka/share-fixture.js'
import type { ChangeableSettings, Stream } from '../../src/api/surface.js'
import type { AdminChange, StreamKind } from '../../src/chain/index.js'
import type { NamedStream } from '../../src/cluster/catalog.js'

/** The streams of share groups and of Kafka's consumer groups have the kind `group` too. */
type Kind = Exclude<StreamKind['name'], 'user'> | 'share' | 'kafka'

/** For each change, whether each kind accepts it. A new change or kind doesn't compile without its answers. */
const IS_ACCEPTED: Record<AdminChange, Record<Kind, 0 | 1>> = {
  lock: { catalog: 0, companion: 0, ids: 0, group: 0, share: 0, pipeline: 0, coordinator: 0, kafka: 0 },
  trim: { catalog: 0, companion: 0, ids: 0, group: 0, share: 0, pipeline: 0, coordinator: 0, kafka: 0 },
  retention: { catalog: 0, companion: 0, ids: 0, group: 0, share: 0, pipeline: 0, coordinator: 0, kafka: 0 },
  interval: { catalog: 0, companion: 0, ids: 0, group: 0, share: 0, pipeline: 0, coordinator: 0, kafka: 0 },
  compaction: { catalog: 0, companion: 0, ids: 0, group: 0, share: 0, pipeline: 0, coordinator: 0, kafka: 0 },
  erasure: { catalog: 0, companion: 0, ids: 0, group: 0, share: 0, pipeline: 0, coordinator: 0, kafka: 0 },
  partitions: { catalog: 0, companion: 0, ids: 0, group: 0, share: 0, pipeline: 0, coordinator: 0, kafka: 0 },
  assignment: { catalog: 0, companion: 0, ids: 0, group: 0, share: 0, pipeline: 0, coordinator: 0, kafka: 0 },
  archive: { catalog: 0, companion: 0, ids: 0, group: 0, share: 0, pipeline: 0, coordinator: 0, kafka: 0 },
  lists: { catalog: 0, companion: 0, ids: 0, group: 0, share: 0, pipeline: 1, coordinator: 0, kafka: 0 },
  tuning: { catalog: 0, companion: 0, ids: 1, group: 1, share: 1, pipeline: 1, coordinator: 1, kafka: 1 },
  replication: { catalog: 0, companion: 0, ids: 1, group: 1, share: 1, pipeline: 1, coordinator: 1, kafka: 1 },
  removal: { catalog: 0, companion: 0, ids: 1, group: 1, share: 1, pipeline: 1, coordinator: 0, kafka: 0 }
}

interface Subject {
  /** the name of the internal stream */
  readonly name: string
  /** Uses what the stream serves once more, and checks the result. `isRemoved` is true once the stream was removed. */
  readonly use: (isRemoved: boolean) => Promise<void>
}

type Attempt = (stream: Stream) => Promise<unknown>

describe('an internal stream', () => {
  let site: ShareFixture
  let uses = 0

  before(async () => {
    site = await ShareFixture.start(3)
    await site.operator.access.grant({ subject: '@nodes', rights: ['admin'], streams: '*' })
  })
  after(async () => {
    await site.cluster.stop()
  })

  const create = async (name: string, settings = {}): Promise<Stream> =>
    await site.operator.createStream(name, { content: 'records', ...settings })
  const valuesOf = async (stream: Stream): Promise<string[]> =>
    (await collect(stream.stream({ fresh: true }))).map(block => block.text())

  const SUBJECTS: Record<Kind, () => Promise<Subject>> = {
    catalog: async () => ({
      name: 'catalog',
      async use () {
        const { id } = await create(`named-${++uses}`)
        expect(await site.operator.removeStream(id, { graceMs: 0 })).to.equal(id)
      }
    }),

    async companion () {
      const prices = await create('prices', { compact: true })
      await prices.table().put('tea', 'first')
      return {
        name: 'prices/compacted',
        async use () {
          const value = `${++uses}`
          await prices.table().put('coffee', value)
          await prices.compact()
          expect(await valuesOf(prices)).to.deep.equal(['first', value])
        }
      }
    },

    async ids () {
      const hooks = await create('hooks')
      const ids: string[] = []
      return {
        name: 'hooks/groups/~ids',
        async use () {
          ids.push(`id-${++uses}`)
          for (const id of ids) {
            await hooks.append({ value: id }, { id })
          }
          await site.cluster.sleep(11_000) // The master saves the ids.
          expect(await valuesOf(hooks)).to.deep.equal(ids)
        }
      }
    },

    async group () {
      const orders = await create('orders')
      return {
        name: 'orders/groups/billing',
        async use (isRemoved) {
          const { height } = await orders.append({ value: 'order' })
          const group = orders.group('billing', { from: 'start' })
          const delivery = await group.next()
          expect(delivery!.record.height).to.equal(isRemoved ? 0 : height)
          await delivery!.ack()
          await group.close()
        }
      }
    },

    async share () {
      const { name, stream } = await site.queue(0)
      return {
        name: `${name}/groups/share.${name}`,
        async use (isRemoved) {
          const { height } = await stream.append({ value: 'job' })
          const member = await site.consumer(name)
          const offsets = await eventually('it gets a record', async () => {
            const fetched = offsetsOf(await member.fetch())
            return fetched.length > 0 ? fetched : undefined
          })
          expect(offsets[0]).to.equal(isRemoved ? 0 : height)
          expect(await member.acknowledge('accept', offsets)).to.equal(KAFKA.none)
          await site.cluster.sleep(65_000) // The leader leaves the idle group.
        }
      }
    },

    async pipeline () {
      const source = await create('source')
      const target = await create('target')
      return {
        name: 'target/pipelines/copy',
        async use () {
          const value = `${++uses}`
          await source.append({ value })
          const stop = new AbortController()
          const piping = source.pipe(target, { name: 'copy', signal: stop.signal })
          await Promise.race([piping, eventually('it is copied', async () => (await valuesOf(target)).includes(value))])
          stop.abort()
          await piping
          expect(await valuesOf(target)).to.deep.equal(await valuesOf(source))
        }
      }
    },

    async coordinator () {
      const ledger = await create('ledger')
      const use = async (): Promise<void> => {
        const value = `${++uses}`
        await site.operator.transaction(tx => tx.append(ledger, { value }))
        expect((await valuesOf(ledger)).at(-1)).to.equal(value)
      }
      await use()
      const listed = await site.operator.listStreams()

      return { name: listed.find(({ name }) => name.startsWith(TRANSACTION_STREAM_PREFIX))!.name, use }
    },

    async kafka () {
      await create('events')
      let committed = -1
      return {
        name: streamNameOfGroup('readers'),
        async use () {
          const committedOffset = ++uses
          const topics = [{ name: 'events', partitions: [{ partitionIndex: 0, committedOffset }] }]
          const { kafka, before } = await eventually('the coordinator answers', async () => {
            const kafka = await site.coordinator('readers')
            const asked = { groupId: 'readers', topics: [{ name: 'events', partitionIndexes: [0] }] }
            const before = await kafka.ask('OffsetFetch', 5, asked)
            return errorsIn(before).length === 0 ? { kafka, before } : undefined
          })
          expect(Number(before.topics![0]!.partitions![0]!.committedOffset)).to.equal(committed)
          throwIfFailed(await kafka.ask('OffsetCommit', 8, { groupId: 'readers', topics }))
          committed = committedOffset
          kafka.close()
        }
      }
    }
  }

  const alter = (settings: ChangeableSettings): Attempt => async stream => await stream.alter(settings)
  const THROUGH_LIBRARY: Record<AdminChange, readonly Attempt[]> = {
    lock: [
      async stream => await stream.lock(),
      async stream => await stream.parts.first.orderLock()
    ],
    trim: [async stream => await stream.trim({ before: 'end' })],
    retention: [alter({ retention: { bytes: 1 } })],
    interval: [alter({ durability: 'interval' })],
    compaction: [alter({ keyIndex: true }), alter({ compact: true }), async stream => await stream.compact()],
    erasure: [
      alter({ erasable: true }),
      async stream => await stream.erase([(await stream.poll()).at(-1)!.height], { delayMs: 0 })
    ],
    partitions: [alter({ partitions: 2 })],
    assignment: [async ({ id, parts }) => {
      const peers = [site.cluster.node(0).peerId]
      await parts.first.context.command({ shardsAssigned: { streamId: idToHash(id), peers } }, undefined)
    }],
    archive: [async ({ id }) => await site.operator.cluster.archive.configureStream(id, { archive: true })],
    lists: [alter({ readers: ['*'] })],
    tuning: [alter({ segmentBytes: 16 * 1024 * 1024, compression: 'zstd', durability: 'sync' })],
    replication: [alter({ replication: 1 })],
    removal: [async stream => await stream.remove({ graceMs: 0 })]
  }

  const configure = (name: string, value: string): Attempt => async stream => {
    const resources = [{ resourceType: 2, resourceName: stream.name, configs: [{ name, configOperation: 0, value }] }]
    return await site.admin.askAny('IncrementalAlterConfigs', 1, { resources })
  }
  const reassign = (replicas: readonly number[]): Attempt => async ({ name }) => {
    const topics = [{ name, partitions: [{ partitionIndex: 0, replicas }] }]
    return await site.admin.askAny('AlterPartitionReassignments', 1, { allowReplicationFactorChange: true, topics })
  }
  const timeoutMs = 10_000
  /** Kafka has no request for the changes with an empty list. */
  const THROUGH_KAFKA: Record<AdminChange, readonly Attempt[]> = {
    lock: [],
    trim: [async ({ name }) => {
      const topics = [{ name, partitions: [{ partitionIndex: 0, offset: -1 }] }]
      return await site.admin.askAny('DeleteRecords', 2, { topics, timeoutMs })
    }],
    retention: [configure('retention.ms', '1000')],
    interval: [],
    compaction: [configure('cleanup.policy', 'compact')],
    erasure: [],
    partitions: [
      async ({ name }) => await site.admin.askAny('CreatePartitions', 3, { topics: [{ name, count: 2 }], timeoutMs })
    ],
    assignment: [reassign([3, 2, 1])],
    archive: [configure('remote.storage.enable', 'true')],
    lists: [],
    tuning: [configure('segment.bytes', '16777216')],
    replication: [reassign([1])],
    removal: [
      async ({ name }) => await site.admin.askAny('DeleteTopics', 4, { topicNames: [name], timeoutMs }),
      async ({ id }) => {
        const topics = [{ name: null, topicId: topicId([{ stream: id } as NamedStream]) }]
        return await site.admin.askAny('DeleteTopics', 6, { topics, timeoutMs })
      }
    ]
  }

  it('has an expectation for every change', () => {
    expect(Object.keys(IS_ACCEPTED)).to.have.members(Object.keys(CHANGE_WORDS))
  })

  for (const kind of Object.keys(SUBJECTS) as Kind[]) {
    describe(`of the kind ${kind}`, () => {
      let subject: Subject
      let stream: Stream

      before(async () => {
        subject = await SUBJECTS[kind]()
        await subject.use(false)
        stream = await site.operator.openStream(subject.name)
        expect(kindOf(subject.name).name).to.equal(kind === 'share' || kind === 'kafka' ? 'group' : kind)
      })

      it('is no topic, so Kafka clients change nothing', async () => {
        for (const [change, attempts] of Object.entries(THROUGH_KAFKA)) {
          for (const attempt of attempts) {
            const [code] = errorsIn(await attempt(stream))
            expect(code, change).to.be.oneOf([KAFKA.unknownTopicOrPartition, KAFKA.unknownTopicId, KAFKA.invalidTopic])
          }
        }
        await subject.use(false)
      })

      for (const [change, { [kind]: isAccepted }] of Object.entries(IS_ACCEPTED)) {
        it(`${isAccepted === 1 ? 'accepts' : 'refuses'} the change ${change}, and still works`, async () => {
          for (const attempt of THROUGH_LIBRARY[change as AdminChange]) {
            const outcome = await attempt(stream).then(() => 'accepted', String)
            if (isAccepted === 1) {
              expect(outcome).to.equal('accepted')
            } else {
              expect(outcome).to.include(`InvalidArgumentError: ${subject.name} can't be`)
              expect(outcome).to.include(`because it is an internal stream. ${kindOf(subject.name).advice}`)
            }
          }
          await subject.use(change === 'removal' && isAccepted === 1)
        })
      }
    })
  }

  it('tells a key that is no admin only that it lacks the permission', async () => {
    const stream = await create('guarded')
    await stream.group('workers').create()
    const reader = await site.cluster.connect()
    await site.operator.access.grant({ subject: reader.peerId, rights: ['read'], streams: 'guarded' })
    const own = await reader.openStream('guarded/groups/workers')

    for (const attempt of [...THROUGH_LIBRARY.lock, ...THROUGH_LIBRARY.trim, ...THROUGH_LIBRARY.removal]) {
      expect(await attempt(own).catch(String)).to.match(/^NotAllowedError/)
    }
  })
})
