import { bool, defineApi, float64, int16, int32, string, structs } from '../schema.js'

/** Changes the quotas of clients. */
export const AlterClientQuotasApi = defineApi({
  name: 'AlterClientQuotas',
  key: 49,
  versions: '0-1',
  flexible: '1+',
  request: {
    entries: structs({
      entity: structs({ entityType: string(), entityName: string({ nullable: '0+' }) }),
      ops: structs({ key: string(), value: float64(), remove: bool() })
    }),
    validateOnly: bool()
  },
  response: {
    throttleTimeMs: int32(),
    entries: structs({
      errorCode: int16(),
      errorMessage: string({ nullable: '0+' }),
      entity: structs({ entityType: string(), entityName: string({ nullable: '0+' }) })
    })
  }
})
