import { array, defineApi, int16, int32, int8, string, structs } from '../schema.js'

/** Lists the resources that have configs. */
export const ListConfigResourcesApi = defineApi({
  name: 'ListConfigResources',
  key: 74,
  versions: '0-1',
  flexible: '0+',
  request: {
    resourceTypes: array(int8(), { versions: '1+' })
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    configResources: structs({ resourceName: string(), resourceType: int8({ versions: '1+', default: 16 }) })
  }
})
