import { array, defineApi, int16, int32, string, structs } from '../schema.js'

/** Deletes empty groups with their offsets. */
export const DeleteGroupsApi = defineApi({
  name: 'DeleteGroups',
  key: 42,
  versions: '0-3',
  flexible: '2+',
  request: {
    groupsNames: array(string())
  },
  response: {
    throttleTimeMs: int32(),
    results: structs({
      groupId: string(),
      errorCode: int16(),
      errorMessage: string({ versions: '3+', nullable: '3+' })
    })
  }
})
