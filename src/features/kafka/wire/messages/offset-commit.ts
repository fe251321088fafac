import { defineApi, int16, int32, int64, string, structs, uuid } from '../schema.js'

/** Stores a group's offsets. */
export const OffsetCommitApi = defineApi({
  name: 'OffsetCommit',
  key: 8,
  versions: '1-10',
  flexible: '8+',
  request: {
    groupId: string(),
    generationIdOrMemberEpoch: int32({ default: -1 }),
    memberId: string(),
    groupInstanceId: string({ versions: '7+', nullable: '7+' }),
    retentionTimeMs: int64({ versions: '2-4', default: -1 }),
    topics: structs({
      name: string({ versions: '0-9' }),
      topicId: uuid({ versions: '10+' }),
      partitions: structs({
        partitionIndex: int32(),
        committedOffset: int64(),
        committedLeaderEpoch: int32({ versions: '6+', default: -1 }),
        commitTimestamp: int64({ versions: '1', default: -1 }),
        committedMetadata: string({ nullable: '0+' })
      })
    })
  },
  response: {
    throttleTimeMs: int32({ versions: '3+' }),
    topics: structs({
      name: string({ versions: '0-9' }),
      topicId: uuid({ versions: '10+' }),
      partitions: structs({ partitionIndex: int32(), errorCode: int16() })
    })
  }
})
