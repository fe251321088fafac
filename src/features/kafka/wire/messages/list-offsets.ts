import { defineApi, int16, int32, int64, int8, string, structs } from '../schema.js'

/** Finds the first or last offset of partitions, or the offset for a time. */
export const ListOffsetsApi = defineApi({
  name: 'ListOffsets',
  key: 2,
  versions: '1-11',
  flexible: '6+',
  request: {
    replicaId: int32(),
    isolationLevel: int8({ versions: '2+' }),
    topics: structs({
      name: string(),
      partitions: structs({
        partitionIndex: int32(),
        currentLeaderEpoch: int32({ versions: '4+', default: -1 }),
        timestamp: int64()
      })
    }),
    timeoutMs: int32({ versions: '10+' })
  },
  response: {
    throttleTimeMs: int32({ versions: '2+' }),
    topics: structs({
      name: string(),
      partitions: structs({
        partitionIndex: int32(),
        errorCode: int16(),
        timestamp: int64({ default: -1 }),
        offset: int64({ default: -1 }),
        leaderEpoch: int32({ versions: '4+', default: -1 })
      })
    })
  }
})
