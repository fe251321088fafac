import { defineApi, int16, int32, int8, string, structs } from '../schema.js'

/** Adds access control entries. */
export const CreateAclsApi = defineApi({
  name: 'CreateAcls',
  key: 30,
  versions: '0-3',
  flexible: '2+',
  request: {
    creations: structs({
      resourceType: int8(),
      resourceName: string(),
      resourcePatternType: int8({ versions: '1+', default: 3 }),
      principal: string(),
      host: string(),
      operation: int8(),
      permissionType: int8()
    })
  },
  response: {
    throttleTimeMs: int32(),
    results: structs({ errorCode: int16(), errorMessage: string({ nullable: '0+' }) })
  }
})
