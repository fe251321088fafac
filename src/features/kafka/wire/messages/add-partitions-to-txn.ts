import { array, defineApi, int16, int32, int64, string, structs } from '../schema.js'

/** Adds partitions to a producer's transaction. Later versions are only sent by brokers. */
export const AddPartitionsToTxnApi = defineApi({
  name: 'AddPartitionsToTxn',
  key: 24,
  versions: '0-3',
  flexible: '3+',
  request: {
    transactionalId: string(),
    producerId: int64(),
    producerEpoch: int16(),
    topics: structs({ name: string(), partitions: array(int32()) })
  },
  response: {
    throttleTimeMs: int32(),
    results: structs({
      name: string(),
      results: structs({ partitionIndex: int32(), errorCode: int16() })
    })
  }
})
