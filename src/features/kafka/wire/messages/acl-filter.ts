import { int8, string } from '../schema.js'
/** Selects access control entries. */
export const ACL_FILTER = {
  resourceTypeFilter: int8(),
  resourceNameFilter: string({ nullable: '0+' }),
  patternTypeFilter: int8({ versions: '1+', default: 3 }),
  principalFilter: string({ nullable: '0+' }),
  hostFilter: string({ nullable: '0+' }),
  operation: int8(),
  permissionType: int8()
}
