import { bool, defineApi, int16, int32, int8, string, structs } from '../schema.js'

/** Changes single configs of resources. */
export const IncrementalAlterConfigsApi = defineApi({
  name: 'IncrementalAlterConfigs',
  key: 44,
  versions: '0-1',
  flexible: '1+',
  request: {
    resources: structs({
      resourceType: int8(),
      resourceName: string(),
      configs: structs({ name: string(), configOperation: int8(), value: string({ nullable: '0+' }) })
    }),
    validateOnly: bool()
  },
  response: {
    throttleTimeMs: int32(),
    responses: structs({
      errorCode: int16(),
      errorMessage: string({ nullable: '0+' }),
      resourceType: int8(),
      resourceName: string()
    })
  }
})
