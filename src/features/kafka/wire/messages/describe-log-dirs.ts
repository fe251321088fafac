import { array, bool, defineApi, int16, int32, int64, string, structs } from '../schema.js'

/** Reports a node's disk space, and the sizes of its replicas. */
export const DescribeLogDirsApi = defineApi({
  name: 'DescribeLogDirs',
  key: 35,
  versions: '0-5',
  flexible: '2+',
  request: {
    topics: structs({ topic: string(), partitions: array(int32()) }, { nullable: '0+' })
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16({ versions: '3+' }),
    results: structs({
      errorCode: int16(),
      logDir: string(),
      topics: structs({
        name: string(),
        partitions: structs({
          partitionIndex: int32(),
          partitionSize: int64(),
          offsetLag: int64(),
          isFutureKey: bool()
        })
      }),
      totalBytes: int64({ versions: '4+', default: -1 }),
      usableBytes: int64({ versions: '4+', default: -1 }),
      isCordoned: bool({ versions: '5+' })
    })
  }
})
