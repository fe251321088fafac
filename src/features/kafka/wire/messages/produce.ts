import { defineApi, int16, int32, int64, records, string, struct, structs, uuid } from '../schema.js'

/** Appends record batches to partitions. */
export const ProduceApi = defineApi({
  name: 'Produce',
  key: 0,
  versions: '0-13',
  flexible: '9+',
  request: {
    transactionalId: string({ versions: '3+', nullable: '3+' }),
    acks: int16(),
    timeoutMs: int32(),
    topicData: structs({
      name: string({ versions: '0-12' }),
      topicId: uuid({ versions: '13+' }),
      partitionData: structs({ index: int32(), records: records({ nullable: '0+' }) })
    })
  },
  response: {
    responses: structs({
      name: string({ versions: '0-12' }),
      topicId: uuid({ versions: '13+' }),
      partitionResponses: structs({
        index: int32(),
        errorCode: int16(),
        baseOffset: int64(),
        logAppendTimeMs: int64({ versions: '2+', default: -1 }),
        logStartOffset: int64({ versions: '5+', default: -1 }),
        recordErrors: structs(
          { batchIndex: int32(), batchIndexErrorMessage: string({ nullable: '0+' }) },
          { versions: '8+' }
        ),
        errorMessage: string({ versions: '8+', nullable: '8+' }),
        currentLeader: struct(
          { leaderId: int32({ default: -1 }), leaderEpoch: int32({ default: -1 }) },
          { versions: '10+', tag: 0 }
        )
      })
    }),
    throttleTimeMs: int32({ versions: '1+' }),
    nodeEndpoints: structs(
      { nodeId: int32(), host: string(), port: int32(), rack: string({ nullable: '10+' }) },
      { versions: '10+', tag: 0 }
    )
  }
})
