import { defineApi, int16, int32, string } from '../schema.js'

/** Keeps a member's session alive, and tells the member if its group is rebalancing. */
export const HeartbeatApi = defineApi({
  name: 'Heartbeat',
  key: 12,
  versions: '0-4',
  flexible: '4+',
  request: {
    groupId: string(),
    generationId: int32(),
    memberId: string(),
    groupInstanceId: string({ versions: '3+', nullable: '3+' })
  },
  response: {
    throttleTimeMs: int32({ versions: '1+' }),
    errorCode: int16()
  }
})
