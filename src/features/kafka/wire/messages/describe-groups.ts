import { array, bool, bytes, defineApi, int16, int32, string, structs } from '../schema.js'

/** Reports the state and the members of groups. */
export const DescribeGroupsApi = defineApi({
  name: 'DescribeGroups',
  key: 15,
  versions: '0-6',
  flexible: '5+',
  request: {
    groups: array(string()),
    includeAuthorizedOperations: bool({ versions: '3+' })
  },
  response: {
    throttleTimeMs: int32({ versions: '1+' }),
    groups: structs({
      errorCode: int16(),
      errorMessage: string({ versions: '6+', nullable: '6+' }),
      groupId: string(),
      groupState: string(),
      protocolType: string(),
      protocolData: string(),
      members: structs({
        memberId: string(),
        groupInstanceId: string({ versions: '4+', nullable: '4+' }),
        clientId: string(),
        clientHost: string(),
        memberMetadata: bytes(),
        memberAssignment: bytes()
      }),
      authorizedOperations: int32({ versions: '3+', default: -(2 ** 31) })
    })
  }
})
