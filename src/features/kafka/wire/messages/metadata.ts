import { array, bool, defineApi, int16, int32, string, structs, uuid } from '../schema.js'

/** Lists the nodes, the topics and the leaders of their partitions. */
export const MetadataApi = defineApi({
  name: 'Metadata',
  key: 3,
  versions: '0-13',
  flexible: '9+',
  request: {
    topics: structs({ topicId: uuid({ versions: '10+' }), name: string({ nullable: '10+' }) }, { nullable: '1+' }),
    allowAutoTopicCreation: bool({ versions: '4+', default: true }),
    includeClusterAuthorizedOperations: bool({ versions: '8-10' }),
    includeTopicAuthorizedOperations: bool({ versions: '8+' })
  },
  response: {
    throttleTimeMs: int32({ versions: '3+' }),
    brokers: structs({
      nodeId: int32(),
      host: string(),
      port: int32(),
      rack: string({ versions: '1+', nullable: '1+' })
    }),
    clusterId: string({ versions: '2+', nullable: '2+' }),
    controllerId: int32({ versions: '1+', default: -1 }),
    topics: structs({
      errorCode: int16(),
      name: string({ nullable: '12+' }),
      topicId: uuid({ versions: '10+' }),
      isInternal: bool({ versions: '1+' }),
      partitions: structs({
        errorCode: int16(),
        partitionIndex: int32(),
        leaderId: int32(),
        leaderEpoch: int32({ versions: '7+', default: -1 }),
        replicaNodes: array(int32()),
        isrNodes: array(int32()),
        offlineReplicas: array(int32(), { versions: '5+' })
      }),
      topicAuthorizedOperations: int32({ versions: '8+', default: -(2 ** 31) })
    }),
    clusterAuthorizedOperations: int32({ versions: '8-10', default: -(2 ** 31) }),
    errorCode: int16({ versions: '13+' })
  }
})
