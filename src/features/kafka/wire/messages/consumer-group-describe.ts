import { array, bool, defineApi, int16, int32, int8, string, struct, structs, uuid } from '../schema.js'

const ASSIGNMENT = { topicPartitions: structs({ topicId: uuid(), topicName: string(), partitions: array(int32()) }) }

/** Reports the state and the members of groups of the consumer protocol. */
export const ConsumerGroupDescribeApi = defineApi({
  name: 'ConsumerGroupDescribe',
  key: 69,
  versions: '0-1',
  flexible: '0+',
  request: {
    groupIds: array(string()),
    includeAuthorizedOperations: bool()
  },
  response: {
    throttleTimeMs: int32(),
    groups: structs({
      errorCode: int16(),
      errorMessage: string({ nullable: '0+' }),
      groupId: string(),
      groupState: string(),
      groupEpoch: int32(),
      assignmentEpoch: int32(),
      assignorName: string(),
      members: structs({
        memberId: string(),
        instanceId: string({ nullable: '0+' }),
        rackId: string({ nullable: '0+' }),
        memberEpoch: int32(),
        clientId: string(),
        clientHost: string(),
        subscribedTopicNames: array(string()),
        subscribedTopicRegex: string({ nullable: '0+' }),
        assignment: struct(ASSIGNMENT),
        targetAssignment: struct(ASSIGNMENT),
        memberType: int8({ versions: '1+', default: -1 })
      }),
      authorizedOperations: int32({ default: -(2 ** 31) })
    })
  }
})
