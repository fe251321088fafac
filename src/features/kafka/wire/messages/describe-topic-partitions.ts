import { array, bool, defineApi, int16, int32, string, struct, structs, uuid } from '../schema.js'

/** Describes the partitions of topics, one page at a time. */
export const DescribeTopicPartitionsApi = defineApi({
  name: 'DescribeTopicPartitions',
  key: 75,
  versions: '0',
  flexible: '0+',
  request: {
    topics: structs({ name: string() }),
    responsePartitionLimit: int32({ default: 2000 }),
    cursor: struct({ topicName: string(), partitionIndex: int32() }, { nullable: '0+' })
  },
  response: {
    throttleTimeMs: int32(),
    topics: structs({
      errorCode: int16(),
      name: string({ nullable: '0+' }),
      topicId: uuid(),
      isInternal: bool(),
      partitions: structs({
        errorCode: int16(),
        partitionIndex: int32(),
        leaderId: int32(),
        leaderEpoch: int32({ default: -1 }),
        replicaNodes: array(int32()),
        isrNodes: array(int32()),
        eligibleLeaderReplicas: array(int32(), { nullable: '0+' }),
        lastKnownElr: array(int32(), { nullable: '0+' }),
        offlineReplicas: array(int32())
      }),
      topicAuthorizedOperations: int32({ default: -(2 ** 31) })
    }),
    nextCursor: struct({ topicName: string(), partitionIndex: int32() }, { nullable: '0+' })
  }
})
