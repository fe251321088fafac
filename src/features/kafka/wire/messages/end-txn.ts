import { bool, defineApi, int16, int32, int64, string } from '../schema.js'

/** Commits or aborts a producer's transaction. */
export const EndTxnApi = defineApi({
  name: 'EndTxn',
  key: 26,
  versions: '0-4',
  flexible: '3+',
  request: { transactionalId: string(), producerId: int64(), producerEpoch: int16(), committed: bool() },
  response: { throttleTimeMs: int32(), errorCode: int16() }
})
