import { defineApi, int16, int32, string, structs } from '../schema.js'

/** Deletes a group's offsets in some partitions. */
export const OffsetDeleteApi = defineApi({
  name: 'OffsetDelete',
  key: 47,
  versions: '0',
  request: {
    groupId: string(),
    topics: structs({
      name: string(),
      partitions: structs({ partitionIndex: int32() })
    })
  },
  response: {
    errorCode: int16(),
    throttleTimeMs: int32(),
    topics: structs({
      name: string(),
      partitions: structs({ partitionIndex: int32(), errorCode: int16() })
    })
  }
})
