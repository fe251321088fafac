import { defineApi, int16, int32, int64, string } from '../schema.js'

/** Adds a group to a producer's transaction. */
export const AddOffsetsToTxnApi = defineApi({
  name: 'AddOffsetsToTxn',
  key: 25,
  versions: '0-4',
  flexible: '3+',
  request: { transactionalId: string(), producerId: int64(), producerEpoch: int16(), groupId: string() },
  response: { throttleTimeMs: int32(), errorCode: int16() }
})
