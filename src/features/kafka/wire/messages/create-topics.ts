import { array, bool, defineApi, int16, int32, int8, string, structs, uuid } from '../schema.js'

/** Creates topics. */
export const CreateTopicsApi = defineApi({
  name: 'CreateTopics',
  key: 19,
  versions: '0-7',
  flexible: '5+',
  request: {
    topics: structs({
      name: string(),
      numPartitions: int32(),
      replicationFactor: int16(),
      assignments: structs({ partitionIndex: int32(), brokerIds: array(int32()) }),
      configs: structs({ name: string(), value: string({ nullable: '0+' }) })
    }),
    timeoutMs: int32({ default: 60_000 }),
    validateOnly: bool({ versions: '1+' })
  },
  response: {
    throttleTimeMs: int32({ versions: '2+' }),
    topics: structs({
      name: string(),
      topicId: uuid({ versions: '7+' }),
      errorCode: int16(),
      errorMessage: string({ versions: '1+', nullable: '1+' }),
      topicConfigErrorCode: int16({ versions: '5+', tag: 0 }),
      numPartitions: int32({ versions: '5+', default: -1 }),
      replicationFactor: int16({ versions: '5+', default: -1 }),
      configs: structs(
        {
          name: string(),
          value: string({ nullable: '0+' }),
          readOnly: bool(),
          configSource: int8({ default: -1 }),
          isSensitive: bool()
        },
        { versions: '5+', nullable: '5+' }
      )
    })
  }
})
