import { array, defineApi, int16, int32, int64, string, structs } from '../schema.js'

/** Lists the transactional ids that a node coordinates. */
export const ListTransactionsApi = defineApi({
  name: 'ListTransactions',
  key: 66,
  versions: '0-2',
  flexible: '0+',
  request: {
    stateFilters: array(string()),
    producerIdFilters: array(int64()),
    durationFilter: int64({ versions: '1+', default: -1 }),
    transactionalIdPattern: string({ versions: '2+', nullable: '2+' })
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    unknownStateFilters: array(string()),
    transactionStates: structs({ transactionalId: string(), producerId: int64(), transactionState: string() })
  }
})
