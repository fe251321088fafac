import { bool, bytes, defineApi, int16, int32, string, structs } from '../schema.js'

/** Adds a member to a group, and waits for the other members. */
export const JoinGroupApi = defineApi({
  name: 'JoinGroup',
  key: 11,
  versions: '0-9',
  flexible: '6+',
  request: {
    groupId: string(),
    sessionTimeoutMs: int32(),
    rebalanceTimeoutMs: int32({ versions: '1+', default: -1 }),
    memberId: string(),
    groupInstanceId: string({ versions: '5+', nullable: '5+' }),
    protocolType: string(),
    protocols: structs({ name: string(), metadata: bytes() }),
    reason: string({ versions: '8+', nullable: '8+' })
  },
  response: {
    throttleTimeMs: int32({ versions: '2+' }),
    errorCode: int16(),
    generationId: int32({ default: -1 }),
    protocolType: string({ versions: '7+', nullable: '7+' }),
    protocolName: string({ nullable: '7+' }),
    leader: string(),
    skipAssignment: bool({ versions: '9+' }),
    memberId: string(),
    members: structs({
      memberId: string(),
      groupInstanceId: string({ versions: '5+', nullable: '5+' }),
      metadata: bytes()
    })
  }
})
