import { bytes, defineApi, int16, int32, string, structs } from '../schema.js'

/** Distributes the leader's assignment to the members of a group. */
export const SyncGroupApi = defineApi({
  name: 'SyncGroup',
  key: 14,
  versions: '0-5',
  flexible: '4+',
  request: {
    groupId: string(),
    generationId: int32(),
    memberId: string(),
    groupInstanceId: string({ versions: '3+', nullable: '3+' }),
    protocolType: string({ versions: '5+', nullable: '5+' }),
    protocolName: string({ versions: '5+', nullable: '5+' }),
    assignments: structs({ memberId: string(), assignment: bytes() })
  },
  response: {
    throttleTimeMs: int32({ versions: '1+' }),
    errorCode: int16(),
    protocolType: string({ versions: '5+', nullable: '5+' }),
    protocolName: string({ versions: '5+', nullable: '5+' }),
    assignment: bytes()
  }
})
