import { defineApi, int16, int32, int8, string, structs } from '../schema.js'
import { ACL_FILTER } from './acl-filter.js'

/** Deletes the access control entries that match filters. */
export const DeleteAclsApi = defineApi({
  name: 'DeleteAcls',
  key: 31,
  versions: '0-3',
  flexible: '2+',
  request: { filters: structs(ACL_FILTER) },
  response: {
    throttleTimeMs: int32(),
    filterResults: structs({
      errorCode: int16(),
      errorMessage: string({ nullable: '0+' }),
      matchingAcls: structs({
        errorCode: int16(),
        errorMessage: string({ nullable: '0+' }),
        resourceType: int8(),
        resourceName: string(),
        patternType: int8({ versions: '1+', default: 3 }),
        principal: string(),
        host: string(),
        operation: int8(),
        permissionType: int8()
      })
    })
  }
})
