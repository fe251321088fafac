import { bool, defineApi, float64, int16, int32, int8, string, structs } from '../schema.js'

/** Lists the quotas of clients. */
export const DescribeClientQuotasApi = defineApi({
  name: 'DescribeClientQuotas',
  key: 48,
  versions: '0-1',
  flexible: '1+',
  request: {
    components: structs({ entityType: string(), matchType: int8(), match: string({ nullable: '0+' }) }),
    strict: bool()
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: '0+' }),
    entries: structs(
      {
        entity: structs({ entityType: string(), entityName: string({ nullable: '0+' }) }),
        values: structs({ key: string(), value: float64() })
      },
      { nullable: '0+' }
    )
  }
})
