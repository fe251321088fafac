import { array, defineApi, int16, int32, int64, string, structs } from '../schema.js'

/** Reports the state of transactional ids. */
export const DescribeTransactionsApi = defineApi({
  name: 'DescribeTransactions',
  key: 65,
  versions: '0',
  flexible: '0+',
  request: { transactionalIds: array(string()) },
  response: {
    throttleTimeMs: int32(),
    transactionStates: structs({
      errorCode: int16(),
      transactionalId: string(),
      transactionState: string(),
      transactionTimeoutMs: int32(),
      transactionStartTimeMs: int64(),
      producerId: int64(),
      producerEpoch: int16(),
      topics: structs({ topic: string(), partitions: array(int32()) })
    })
  }
})
