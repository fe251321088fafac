/**
 * For a key, a DENY stops an effect, whichever protocol the key uses. This test tries every DENY against every way to
 * have each effect. A new protocol needs a field in `Target`, and its ways in `EFFECTS`.
 */
import { expect } from 'chai'
import { NotAllowedError, StreamNotFoundError } from '../../src/base/errors.js'
import { RESOURCE } from '../../src/features/kafka/topics/config-definitions.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { signerOf } from '../../src/transport/keys.js'
import { eventually } from '../cluster/eventually.js'
import { creationOf, errorsIn, quotaChange, throwIfFailed } from '../features/kafka/acl-client.js'
import { batchOf } from '../features/kafka/raw-client.js'
import { ShareFixture } from '../features/kafka/share-fixture.js'
import { KafkaClient } from '../sequences/kafka-client.js'
import { HttpClient, succeeded } from '../features/http-api/http-client.js'
import type { RequestHeaders } from '../features/http-api/http-client.js'
import type { OperationName } from '../../src/access/acls.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { ApiName } from '../../src/features/kafka/wire/apis.js'

/** the operations that Catenary's or Kafka's requests need, by their resources */
const OPERATIONS_ON = {
  topic: ['READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  group: ['READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  transactionalId: ['WRITE', 'DESCRIBE'],
  cluster: ['CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'IDEMPOTENT_WRITE']
} as const satisfies Record<string, readonly OperationName[]>
type Resource = keyof typeof OPERATIONS_ON

const KAFKA_REFUSALS: readonly number[] = [
  KAFKA.topicAuthorizationFailed,
  KAFKA.groupAuthorizationFailed,
  KAFKA.clusterAuthorizationFailed,
  KAFKA.transactionalIdAuthorizationFailed
]
const TIMEOUT = { timeoutMs: 30_000 }

/** A topic with one record, and a key's connections in all protocols. */
interface Target {
  /** the name of the topic, of its share group, and of a transactional id */
  readonly name: string
  readonly client: Client
  /** opened before the DENY was added, so that the nodes have to refuse each call */
  readonly stream: Stream
  readonly kafka: KafkaClient
  readonly http: HttpClient
  /** the token of the record */
  readonly token: string
}

/** Tries to have an effect. Resolves with false if a permission is missing, and throws any other error. */
type Way = (target: Target) => Promise<boolean>

interface Effect {
  readonly deniedBy: { readonly [Type in Resource]?: ReadonlyArray<typeof OPERATIONS_ON[Type][number]> }
  /** what the topic needs besides its record */
  readonly needs?: 'key' | 'share group' | 'open transaction'
  readonly ways: Readonly<Record<string, Way>>
}

function native (call: (target: Target) => Promise<unknown>): Way {
  return async target =>
    await call(target).then(() => true, (err: unknown) => {
      // A node doesn't reveal that a stream exists to a key that may not describe it.
      const isHidden = [err, (err as Error).cause].some(one => one instanceof StreamNotFoundError)
      if (err instanceof NotAllowedError || isHidden) {
        return false
      }
      throw err
    })
}

function kafka (api: ApiName, version: number, requestFor: (name: string) => object): Way {
  return async target => {
    const response = await target.kafka.askAny(api, version, requestFor(target.name))
    if (errorsIn(response).some(code => KAFKA_REFUSALS.includes(code))) {
      return false
    }
    throwIfFailed(response)
    return true
  }
}

function http (method: string, pathFor: (target: Target) => string, body?: string, headers?: RequestHeaders): Way {
  return async target => {
    const answer = await target.http.send(method, pathFor(target), body, headers)
    if (answer.status === 403 || answer.status === 404) {
      return false
    }
    succeeded(answer)
    return true
  }
}

function setConfig (config: string, value: string, api: ApiName = 'IncrementalAlterConfigs'): Way {
  return kafka(api, 1, name => ({
    resources: [{ resourceType: RESOURCE.topic, resourceName: name, configs: [{ name: config, value }] }]
  }))
}

function createTopic (configs: readonly object[]): Way {
  return kafka('CreateTopics', 4, name => ({
    ...TIMEOUT,
    topics: [{ name: `${name}.new`, numPartitions: 1, replicationFactor: 1, configs }]
  }))
}

const EFFECTS: Readonly<Record<string, Effect>> = {
  'read records': {
    deniedBy: { topic: ['READ', 'DESCRIBE'] },
    ways: {
      poll: native(async ({ stream }) => await stream.poll()),
      GET: http('GET', ({ name }) => `stream/${name}`),
      'a long poll': http('GET', ({ name }) => `records/${name}?offset=-1&live=long-poll`),
      'GET of a token': http('GET', ({ token }) => `record/${token}`),
      'GET of a proof': http('GET', ({ token }) => `proof/${token}`),
      Fetch: kafka('Fetch', 11, topic => ({
        topics: [{ topic, partitions: [{ partition: 0, partitionMaxBytes: 1000 }] }]
      }))
    }
  },
  'read a key': {
    deniedBy: { topic: ['READ', 'DESCRIBE'] },
    needs: 'key',
    ways: {
      get: native(async ({ stream }) => await stream.table().get('ada')),
      GET: http('GET', ({ name }) => `stream/${name}/ada`),
      HEAD: http('HEAD', ({ name }) => `stream/${name}/ada`)
    }
  },
  'change a key': {
    deniedBy: { topic: ['WRITE', 'DESCRIBE'] },
    needs: 'key',
    ways: {
      PUT: http('PUT', ({ name }) => `stream/${name}/bob`),
      POST: http('POST', ({ name }) => `stream/${name}/ada`, undefined, { 'stream-closed': 'true' }),
      DELETE: http('DELETE', ({ name }) => `stream/${name}/ada`)
    }
  },
  'write a record': {
    deniedBy: { topic: ['WRITE', 'DESCRIBE'] },
    ways: {
      append: native(async ({ stream }) => await stream.append({ value: 'new' })),
      transaction: native(async ({ client, stream }) =>
        await client.transaction(tx => tx.append(stream, { value: 'new' }))
      ),
      POST: http('POST', ({ name }) => `stream/${name}`, '1'),
      Produce: kafka('Produce', 9, name => ({
        ...TIMEOUT,
        acks: -1,
        topicData: [{ name, partitionData: [{ index: 0, records: [batchOf(['new'])] }] }]
      }))
    }
  },
  'learn where a stream ends': {
    deniedBy: { topic: ['DESCRIBE'] },
    ways: {
      info: native(async ({ stream }) => await stream.info()),
      HEAD: http('HEAD', ({ name }) => `stream/${name}`),
      ListOffsets: kafka('ListOffsets', 5, name => ({
        replicaId: -1,
        topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
      }))
    }
  },
  'create a stream': {
    deniedBy: { topic: ['CREATE', 'DESCRIBE'], cluster: ['CREATE'] },
    ways: {
      createStream: native(async ({ client, name }) => await client.createStream(`${name}.new`, { content: 'bytes' })),
      PUT: http('PUT', ({ name }) => `stream/${name}.new`),
      CreateTopics: createTopic([])
    }
  },
  'create a stream that is not archived': {
    deniedBy: { topic: ['CREATE', 'ALTER', 'DESCRIBE', 'ALTER_CONFIGS'], cluster: ['CREATE'] },
    ways: {
      configureStream: native(async ({ client, name }) => {
        const { id } = await client.createStream(`${name}.new`, { content: 'bytes' })
        await client.cluster.archive.configureStream(id, { archive: false })
      }),
      CreateTopics: createTopic([{ name: 'remote.storage.enable', value: 'false' }])
    }
  },
  'change a setting': {
    deniedBy: { topic: ['ALTER', 'DESCRIBE', 'ALTER_CONFIGS'] },
    ways: {
      alter: native(async ({ stream }) => await stream.alter({ compression: 'zstd' })),
      IncrementalAlterConfigs: setConfig('compression.type', 'zstd')
    }
  },
  'stop archiving': {
    deniedBy: { topic: ['ALTER', 'DESCRIBE', 'ALTER_CONFIGS'] },
    ways: {
      configureStream: native(async ({ client, stream }) =>
        await client.cluster.archive.configureStream(stream.id, { archive: false })
      ),
      IncrementalAlterConfigs: setConfig('remote.storage.enable', 'false')
    }
  },
  'set a retention': {
    deniedBy: { topic: ['DELETE', 'ALTER', 'DESCRIBE', 'ALTER_CONFIGS'] },
    ways: {
      alter: native(async ({ stream }) => await stream.alter({ retention: { ageMs: 86_400_000 } })),
      'IncrementalAlterConfigs of the age': setConfig('retention.ms', '86400000'),
      'IncrementalAlterConfigs of the size': setConfig('retention.bytes', '1000000000'),
      AlterConfigs: setConfig('retention.ms', '86400000', 'AlterConfigs')
    }
  },
  'turn compaction on': {
    deniedBy: { topic: ['DELETE', 'ALTER', 'DESCRIBE', 'ALTER_CONFIGS'] },
    ways: {
      alter: native(async ({ stream }) => await stream.alter({ compact: true })),
      IncrementalAlterConfigs: setConfig('cleanup.policy', 'compact')
    }
  },
  'delete the oldest records': {
    deniedBy: { topic: ['DELETE', 'DESCRIBE', 'ALTER_CONFIGS'] },
    ways: {
      trim: native(async ({ stream }) => await stream.trim({ before: 1 })),
      DeleteRecords: kafka('DeleteRecords', 2, name => ({
        ...TIMEOUT,
        topics: [{ name, partitions: [{ partitionIndex: 0, offset: 1 }] }]
      }))
    }
  },
  'add a partition': {
    deniedBy: { topic: ['ALTER', 'DESCRIBE', 'ALTER_CONFIGS'] },
    ways: {
      alter: native(async ({ stream }) => await stream.alter({ partitions: 2 })),
      CreatePartitions: kafka('CreatePartitions', 2, name => ({
        ...TIMEOUT,
        topics: [{ name, count: 2, assignments: null }]
      }))
    }
  },
  'change the number of replicas': {
    deniedBy: { topic: ['ALTER', 'DESCRIBE', 'ALTER_CONFIGS'], cluster: ['ALTER'] },
    ways: {
      alter: native(async ({ stream }) => await stream.alter({ replication: 1 })),
      AlterPartitionReassignments: kafka('AlterPartitionReassignments', 0, name => ({
        topics: [{ name, partitions: [{ partitionIndex: 0, replicas: [1] }] }]
      }))
    }
  },
  'lock a stream': {
    deniedBy: { topic: ['ALTER', 'DESCRIBE', 'ALTER_CONFIGS'] },
    ways: {
      lock: native(async ({ stream }) => await stream.lock())
    }
  },
  'remove a stream': {
    deniedBy: { topic: ['DELETE', 'DESCRIBE'], cluster: ['DELETE'] },
    ways: {
      remove: native(async ({ stream }) => await stream.remove()),
      DELETE: http('DELETE', ({ name }) => `stream/${name}`),
      DeleteTopics: kafka('DeleteTopics', 5, name => ({ ...TIMEOUT, topicNames: [name] }))
    }
  },
  "see a share group's position": {
    deniedBy: { topic: ['READ', 'DESCRIBE'], group: ['DESCRIBE'] },
    needs: 'share group',
    ways: {
      info: native(async ({ stream, name }) => await stream.group(`share.${name}`).info()),
      DescribeShareGroupOffsets: kafka('DescribeShareGroupOffsets', 0, name => ({
        groups: [{ groupId: name, topics: [{ topicName: name, partitions: [0] }] }]
      }))
    }
  },
  'move a share group': {
    deniedBy: { topic: ['READ', 'ALTER', 'DESCRIBE', 'ALTER_CONFIGS'], group: ['READ', 'DESCRIBE', 'ALTER_CONFIGS'] },
    needs: 'share group',
    ways: {
      reset: native(async ({ stream, name }) => await stream.group(`share.${name}`).reset('start')),
      AlterShareGroupOffsets: kafka('AlterShareGroupOffsets', 0, name => ({
        groupId: name,
        topics: [{ topicName: name, partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
      }))
    }
  },
  'delete a share group': {
    deniedBy: { topic: ['READ', 'DELETE', 'DESCRIBE'], group: ['DELETE', 'DESCRIBE'], cluster: ['DELETE'] },
    needs: 'share group',
    ways: {
      delete: native(async ({ stream, name }) => await stream.group(`share.${name}`).delete()),
      DeleteGroups: kafka('DeleteGroups', 2, name => ({ groupsNames: [name] })),
      DeleteShareGroupOffsets: kafka('DeleteShareGroupOffsets', 0, name => ({
        groupId: name,
        topics: [{ topicName: name }]
      }))
    }
  },
  'abort a transaction': {
    deniedBy: { transactionalId: ['WRITE'] },
    needs: 'open transaction',
    ways: {
      abort: native(async ({ client, name }) => await client.transactions.abort(name)),
      InitProducerId: kafka('InitProducerId', 4, name => ({ transactionalId: name, transactionTimeoutMs: 60_000 }))
    }
  },
  'give access to a user': {
    deniedBy: { topic: OPERATIONS_ON.topic, cluster: ['ALTER'] },
    ways: {
      grant: native(async ({ client, name }) =>
        await client.access.grant({ subject: 'User:friend', rights: ['read'], streams: name })
      ),
      CreateAcls: kafka('CreateAcls', 1, pattern => ({
        creations: [creationOf({ user: 'friend', operation: 'READ', pattern })]
      }))
    }
  },
  "set a user's quota": {
    deniedBy: { cluster: ['ALTER_CONFIGS'] },
    ways: {
      'users.set': native(async ({ client, name }) => await client.users.set(name, { producerByteRate: 1000 })),
      AlterClientQuotas: kafka('AlterClientQuotas', 0, user => ({
        entries: [quotaChange({ user }, { producer_byte_rate: 1000 })]
      }))
    }
  },
  'list the users': {
    deniedBy: { cluster: ['DESCRIBE'] },
    ways: {
      'users.list': native(async ({ client }) => await client.users.list()),
      DescribeUserScramCredentials: kafka('DescribeUserScramCredentials', 0, () => ({ users: null }))
    }
  }
}

describe('a DENY for a key', () => {
  let site: ShareFixture

  beforeEach(async () => {
    site = await ShareFixture.start(1, { http: true })
    await site.operator.access.grant({ subject: '@nodes', rights: ['admin'], streams: '*' })
  })
  afterEach(async () => {
    await site.cluster.stop()
  })

  async function openTransaction (name: string): Promise<void> {
    await site.admin.askAny('FindCoordinator', 2, { key: name, keyType: 1 })
    const producer = await eventually('the coordinator has loaded', async () => {
      const response = await site.admin.askAny('InitProducerId', 4, {
        transactionalId: name,
        transactionTimeoutMs: 3_600_000
      })
      return response.errorCode === KAFKA.none ? response : undefined
    })
    const { producerId, producerEpoch } = producer
    const topics = [{ name, partitions: [0] }]
    throwIfFailed(
      await site.admin.askAny('AddPartitionsToTxn', 3, { transactionalId: name, producerId, producerEpoch, topics })
    )
  }

  /** Returns the ways that a key with all permissions is refused after a DENY. Each way gets its own topic. */
  async function refusedWays (type: Resource, operation: OperationName): Promise<string[]> {
    const privateKey = site.cluster.newKey()
    const client = await site.cluster.connect(undefined, { privateKey })
    const kafka = new KafkaClient(site.cluster, signerOf(privateKey))
    const http = HttpClient.of(site.cluster, 0, signerOf(privateKey))
    const rights = ['admin', 'create', 'join', 'observe'] as const
    await site.operator.access.grant({ subject: client.peerId, rights, streams: '*' })
    const attempts = new Map<string, () => Promise<boolean>>()
    for (const [effect, { needs, ways }] of Object.entries(EFFECTS)) {
      for (const [label, way] of Object.entries(ways)) {
        const name = `jobs-${attempts.size}`
        const created = await site.operator.createStream(name, { keyIndex: needs === 'key' })
        const { token } = await created.append({ value: 'first' })
        if (needs === 'key') {
          succeeded(await http.put(`stream/${name}/ada`))
        } else if (needs === 'share group') {
          await site.worker.createShareGroup(name, name)
        } else if (needs === 'open transaction') {
          await openTransaction(name)
        }
        const stream = await client.openStream(name)
        attempts.set(`${effect} with ${label}`, async () => await way({ name, client, stream, kafka, http, token }))
      }
    }
    const denial = creationOf({
      user: client.peerId,
      type,
      operation,
      pattern: type === 'cluster' ? '*' : 'jobs*',
      isDenial: true
    })
    throwIfFailed(await site.admin.askAny('CreateAcls', 1, { creations: [denial] }))

    const refused = []
    for (const [label, attempt] of attempts) {
      const isAllowed = await attempt().catch((cause: unknown) => {
        throw new Error(`Could not ${label}: ${String(cause)}`, { cause })
      })
      if (!isAllowed) {
        refused.push(label)
      }
    }

    return refused
  }

  for (const type of Object.keys(OPERATIONS_ON) as Resource[]) {
    for (const operation of OPERATIONS_ON[type]) {
      it(`of ${operation} on the ${type} stops the same effects in all protocols`, async () => {
        const expected = Object.entries(EFFECTS)
          .filter(([, { deniedBy }]) => deniedBy[type]?.some(denied => denied === operation))
          .flatMap(([effect, { ways }]) => Object.keys(ways).map(label => `${effect} with ${label}`))

        expect(await refusedWays(type, operation)).to.deep.equal(expected)
      })
    }
  }
})
