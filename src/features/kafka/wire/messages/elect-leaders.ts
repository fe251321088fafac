import { array, defineApi, int16, int32, int8, string, structs } from '../schema.js'

/** Asks for elections in partitions. */
export const ElectLeadersApi = defineApi({
  name: 'ElectLeaders',
  key: 43,
  versions: '0-2',
  flexible: '2+',
  request: {
    electionType: int8({ versions: '1+' }),
    topicPartitions: structs({ topic: string(), partitions: array(int32()) }, { nullable: '0+' }),
    timeoutMs: int32({ default: 60_000 })
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16({ versions: '1+' }),
    replicaElectionResults: structs({
      topic: string(),
      partitionResult: structs({ partitionId: int32(), errorCode: int16(), errorMessage: string({ nullable: '0+' }) })
    })
  }
})
