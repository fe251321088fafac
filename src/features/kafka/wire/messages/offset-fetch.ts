import { array, bool, defineApi, int16, int32, int64, string, structs, uuid } from '../schema.js'

/** Reads the stored offsets of groups. */
export const OffsetFetchApi = defineApi({
  name: 'OffsetFetch',
  key: 9,
  versions: '1-10',
  flexible: '6+',
  request: {
    groupId: string({ versions: '1-7' }),
    topics: structs({ name: string(), partitionIndexes: array(int32()) }, { versions: '1-7', nullable: '2+' }),
    groups: structs(
      {
        groupId: string(),
        memberId: string({ versions: '9+', nullable: '9+' }),
        memberEpoch: int32({ versions: '9+', default: -1 }),
        topics: structs(
          { name: string({ versions: '0-9' }), topicId: uuid({ versions: '10+' }), partitionIndexes: array(int32()) },
          { nullable: '0+' }
        )
      },
      { versions: '8+' }
    ),
    requireStable: bool({ versions: '7+' })
  },
  response: {
    throttleTimeMs: int32({ versions: '3+' }),
    topics: structs(
      {
        name: string(),
        partitions: structs({
          partitionIndex: int32(),
          committedOffset: int64(),
          committedLeaderEpoch: int32({ versions: '5-7', default: -1 }),
          metadata: string({ nullable: '0+' }),
          errorCode: int16()
        })
      },
      { versions: '1-7' }
    ),
    errorCode: int16({ versions: '2-7' }),
    groups: structs(
      {
        groupId: string(),
        topics: structs({
          name: string({ versions: '0-9' }),
          topicId: uuid({ versions: '10+' }),
          partitions: structs({
            partitionIndex: int32(),
            committedOffset: int64(),
            committedLeaderEpoch: int32({ default: -1 }),
            metadata: string({ nullable: '0+' }),
            errorCode: int16()
          })
        }),
        errorCode: int16()
      },
      { versions: '8+' }
    )
  }
})
