import { array, defineApi, int16, int32, string, structs, uuid } from '../schema.js'

/** Deletes topics. */
export const DeleteTopicsApi = defineApi({
  name: 'DeleteTopics',
  key: 20,
  versions: '0-6',
  flexible: '4+',
  request: {
    topics: structs({ name: string({ nullable: '0+' }), topicId: uuid() }, { versions: '6+' }),
    topicNames: array(string(), { versions: '0-5' }),
    timeoutMs: int32({ default: 60_000 })
  },
  response: {
    throttleTimeMs: int32({ versions: '1+' }),
    responses: structs({
      name: string({ nullable: '6+' }),
      topicId: uuid({ versions: '6+' }),
      errorCode: int16(),
      errorMessage: string({ versions: '5+', nullable: '5+' })
    })
  }
})
