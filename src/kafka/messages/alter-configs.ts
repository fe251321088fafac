import { bool, defineApi, int16, int32, int8, string, structs } from '../schema.js'

/** Replaces all configs of resources. */
export const AlterConfigsApi = defineApi({
  name: 'AlterConfigs',
  key: 33,
  versions: '0-2',
  flexible: '2+',
  request: {
    resources: structs({
      resourceType: int8(),
      resourceName: string(),
      configs: structs({ name: string(), value: string({ nullable: '0+' }) })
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
