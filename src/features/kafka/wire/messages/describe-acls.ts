import { defineApi, int16, int32, int8, string, structs } from '../schema.js'
import { ACL_FILTER } from './acl-filter.js'

/** Lists the access control entries that match a filter. */
export const DescribeAclsApi = defineApi({
  name: 'DescribeAcls',
  key: 29,
  versions: '0-3',
  flexible: '2+',
  request: ACL_FILTER,
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: '0+' }),
    resources: structs({
      resourceType: int8(),
      resourceName: string(),
      patternType: int8({ versions: '1+', default: 3 }),
      acls: structs({ principal: string(), host: string(), operation: int8(), permissionType: int8() })
    })
  }
})
