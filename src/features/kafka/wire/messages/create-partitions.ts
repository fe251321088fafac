import { array, bool, defineApi, int16, int32, string, structs } from '../schema.js'

/** Adds partitions to topics. */
export const CreatePartitionsApi = defineApi({
  name: 'CreatePartitions',
  key: 37,
  versions: '0-3',
  flexible: '2+',
  request: {
    topics: structs({
      name: string(),
      count: int32(),
      assignments: structs({ brokerIds: array(int32()) }, { nullable: '0+' })
    }),
    timeoutMs: int32({ default: 60_000 }),
    validateOnly: bool()
  },
  response: {
    throttleTimeMs: int32(),
    results: structs({ name: string(), errorCode: int16(), errorMessage: string({ nullable: '0+' }) })
  }
})
