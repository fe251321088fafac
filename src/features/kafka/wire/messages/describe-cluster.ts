import { bool, defineApi, int16, int32, int8, string, structs } from '../schema.js'

/** Lists the cluster's nodes. */
export const DescribeClusterApi = defineApi({
  name: 'DescribeCluster',
  key: 60,
  versions: '0-2',
  flexible: '0+',
  request: {
    includeClusterAuthorizedOperations: bool(),
    endpointType: int8({ versions: '1+', default: 1 }),
    includeFencedBrokers: bool({ versions: '2+' })
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: '0+' }),
    endpointType: int8({ versions: '1+', default: 1 }),
    clusterId: string(),
    controllerId: int32({ default: -1 }),
    brokers: structs({
      brokerId: int32(),
      host: string(),
      port: int32(),
      rack: string({ nullable: '0+' }),
      isFenced: bool({ versions: '2+' })
    }),
    clusterAuthorizedOperations: int32({ default: -(2 ** 31) })
  }
})
