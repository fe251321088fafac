import { array, bool, defineApi, int16, int32, string, structs } from '../schema.js'

/** Moves partitions to other nodes, or cancels such moves. */
export const AlterPartitionReassignmentsApi = defineApi({
  name: 'AlterPartitionReassignments',
  key: 45,
  versions: '0-1',
  flexible: '0+',
  request: {
    timeoutMs: int32({ default: 60_000 }),
    allowReplicationFactorChange: bool({ versions: '1+', default: true }),
    topics: structs({
      name: string(),
      partitions: structs({ partitionIndex: int32(), replicas: array(int32(), { nullable: '0+' }) })
    })
  },
  response: {
    throttleTimeMs: int32(),
    allowReplicationFactorChange: bool({ versions: '1+', default: true }),
    errorCode: int16(),
    errorMessage: string({ nullable: '0+' }),
    responses: structs({
      name: string(),
      partitions: structs({ partitionIndex: int32(), errorCode: int16(), errorMessage: string({ nullable: '0+' }) })
    })
  }
})
