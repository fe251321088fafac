import { defineApi, int16, int32, string, structs } from '../schema.js'

/** Removes members from a group. */
export const LeaveGroupApi = defineApi({
  name: 'LeaveGroup',
  key: 13,
  versions: '0-5',
  flexible: '4+',
  request: {
    groupId: string(),
    memberId: string({ versions: '0-2' }),
    members: structs(
      {
        memberId: string(),
        groupInstanceId: string({ nullable: '0+' }),
        reason: string({ versions: '5+', nullable: '5+' })
      },
      { versions: '3+' }
    )
  },
  response: {
    throttleTimeMs: int32({ versions: '1+' }),
    errorCode: int16(),
    members: structs(
      { memberId: string(), groupInstanceId: string({ nullable: '0+' }), errorCode: int16() },
      { versions: '3+' }
    )
  }
})
