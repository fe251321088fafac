import { array, defineApi, int16, int32, string, struct, structs, uuid } from '../schema.js'

const PARTITIONS = { topicId: uuid(), partitions: array(int32()) }

/** Joins a group of the consumer protocol, stays in it or leaves it. A field that hasn't changed is null. */
export const ConsumerGroupHeartbeatApi = defineApi({
  name: 'ConsumerGroupHeartbeat',
  key: 68,
  versions: '0-1',
  flexible: '0+',
  request: {
    groupId: string(),
    memberId: string(),
    memberEpoch: int32(),
    instanceId: string({ nullable: '0+' }),
    rackId: string({ nullable: '0+' }),
    rebalanceTimeoutMs: int32({ default: -1 }),
    subscribedTopicNames: array(string(), { nullable: '0+' }),
    subscribedTopicRegex: string({ versions: '1+', nullable: '1+' }),
    serverAssignor: string({ nullable: '0+' }),
    topicPartitions: structs(PARTITIONS, { nullable: '0+' })
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: '0+' }),
    memberId: string({ nullable: '0+' }),
    memberEpoch: int32(),
    heartbeatIntervalMs: int32(),
    assignment: struct({ topicPartitions: structs(PARTITIONS) }, { nullable: '0+' })
  }
})
